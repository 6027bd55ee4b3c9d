import type { Logger } from '@tsq/daemon'

import type { NodeIdentity, RegisteredNode } from '../../registry/records.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Counters } from '../../stats/counters.ts'
import type { SessionLimits } from '../limits.ts'

/** The addresses that nsqlookupd advertises in its IDENTIFY response. */
export interface Self {
  readonly broadcastAddress: string
  readonly tcpPort: number
  readonly httpPort: number
  /** 0 where there is no HTTPS. */
  readonly httpsPort: number
}

/** The part of a session that command handlers use. */
export interface CommandContext {
  readonly peer: string
  readonly node: RegisteredNode | undefined
  readonly registry: Registry
  readonly counters: Counters
  readonly logger: Logger
  readonly limits: SessionLimits
  readonly self: Self
  identified(identity: NodeIdentity): void
  logChange(verb: 'REGISTER' | 'UNREGISTER', topicName: string, channelName?: string): void
}
