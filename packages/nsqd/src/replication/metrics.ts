import { Histogram } from '@tsq/broker'

import type { ReplicationTotals } from './stats.ts'

/** Replication counters since the start of the process. */
export class ReplicationMetrics implements ReplicationTotals {
  records = 0
  bytes = 0
  readonly ackTimes = new Histogram()
  refused = 0
  copiedForwardBytes = 0
  adoptions = 0
  lostRecords = 0
}
