import type { Broker, TopicPart } from '@tsq/broker'

import type { OperationsContext } from '../operations-context.ts'
import type { EarlierLogs } from '../remote/earlier-logs.ts'

/** What a node needs in order to take part in conversions. */
export interface ParticipantContext extends OperationsContext {
  readonly broker: Broker
  readonly earlierLogs: EarlierLogs
  /** Undefined if the system does not report it. */
  freeDiskBytes(): number | undefined
  /** The replica streams whose logs are open here. */
  servedStreams(): readonly string[]
  /** Makes sure that a shard exists and has a leader. */
  useShard(shard: number): void
  /** Whether this node's own and restored streams have, in time, stored everything done so far. */
  written(): Promise<boolean>
  /** Turns the messages that plain consumers have in flight from these logs into leases. */
  leaseInFlight(parts: readonly TopicPart[]): void
}
