import type { StreamInfo } from '@nats-io/jetstream'
import type { NatsConnection } from '@nats-io/transport-node'
import type { Members } from '@tsq/admin/stats'

import type { Probations } from '../../detection/trust.ts'
import type { NatsAddress } from './nats-server.ts'
import type { StreamList } from './stream-list.ts'

/** The servers themselves, for testing each of them. */
export interface NatsAccess {
  readonly servers: readonly NatsAddress[]
  /** Opens a further connection, which the caller must close. */
  dial(address: NatsAddress, signal: AbortSignal): Promise<NatsConnection>
  /** A subject that nodes may use. */
  subjectOf(name: string): string
  infoOf(shard: string): Promise<StreamInfo>
  /** All streams of this cluster, in one list for each kind. */
  listStreams(): Promise<readonly StreamList[]>
  /** The monitored servers that do not say that they are current. */
  unreadyServers(): Promise<readonly string[]>
  /** Never rejects. Undefined if no monitored server has listed them. */
  members(): Promise<Members | undefined>
  /** The server that led the stream of a shard of this node when that was last listed with a leader. */
  lastLeaderOf(shard: string): string | undefined
  /** The servers that this node does not trust again yet. */
  probations(): Probations
}
