import { Histogram } from '@tsq/broker'
import type { ReplicationView } from '@tsq/cluster'
import type { AdoptedStream } from '@tsq/cluster/testing'
import { Metrics } from '@tsq/daemon'

import { replicationMetrics } from '../../src/stats/metrics/replication-metrics.ts'

/** A node that replicates only `orders`, and has adopted the backlog of node b1. */
export function fakeReplication(given: Partial<ReplicationView> = {}): ReplicationView {
  const ackTimes = new Histogram()
  ackTimes.record(3)
  return {
    streamName: '17_k3f9x2ab',
    state: 'open',
    error: '',
    term: 4,
    isSynced: true,
    streamBytes: 5_000,
    waitingBytes: 300,
    unreplicatedBytes: 0,
    sinceOkMs: 12,
    adopted: [adoptedStream()],
    silent: [],
    totals: {
      records: 70,
      bytes: 9_000,
      ackTimes,
      refused: 2,
      copiedForwardBytes: 100,
      lostRecords: 0,
    },
    isReplicated: (topic) => topic === 'orders',
    ...given,
  }
}

export function adoptedStream(given: Partial<AdoptedStream> = {}): AdoptedStream {
  return {
    streamName: '18_abcdefgh',
    from: 'b1:4151',
    state: 'served',
    messageCount: 120_431,
    depth: 400,
    bytes: 8_000,
    readBytes: 8_000,
    ...given,
  }
}

/** What `/metrics` adds for it. */
export function replicationMetricsText(view = fakeReplication()): string {
  const metrics = new Metrics()
  replicationMetrics(metrics, view)
  return [...metrics.lines()].join('')
}
