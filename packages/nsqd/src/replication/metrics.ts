import { Histogram } from '@tsq/broker'
import type { Durations } from '@tsq/daemon'

/** Counters since the start of the process. */
export interface ReplicationTotals {
  readonly records: number
  readonly bytes: number
  readonly ackTimes: Durations
  /** Publishes refused because the quorum was missing. */
  readonly refused: number
  readonly copiedForwardBytes: number
  readonly adoptions: number
  /** Records that JetStream acknowledged and no longer has. */
  readonly lostRecords: number
}

export class ReplicationMetrics implements ReplicationTotals {
  records = 0
  bytes = 0
  readonly ackTimes = new Histogram()
  refused = 0
  copiedForwardBytes = 0
  adoptions = 0
  lostRecords = 0
}
