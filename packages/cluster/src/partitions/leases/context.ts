import type { Broker, Channel, Topic } from '@tsq/broker'
import { formatToken, MESSAGE_ID_BYTES, writeMessageId } from '@tsq/protocol'

import type { LeaseCalls } from './lease-calls.ts'

/** What a node needs in order to act for a consumer of one channel. */
export interface HolderContext {
  readonly broker: Broker
  readonly calls: LeaseCalls
  readonly topic: Topic
  readonly channel: Channel
}

export function formatLease(prefix: number, sequence: number, token: number): string {
  const id = Buffer.allocUnsafe(MESSAGE_ID_BYTES)
  writeMessageId(id, 0, prefix, sequence)
  return id.toString('latin1') + formatToken(token)
}
