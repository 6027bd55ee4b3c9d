import type { Metrics, MetricSample } from '@tsq/daemon'

import { type PartitionSnapshot, partitionSnapshots } from '../../cluster/view.ts'
import type { Nsqd } from '../../nsqd.ts'

/** Only nsqds with `--replicate-to` have them. A topic has at most 12 series in each. */
export function partitionMetrics(
  metrics: Metrics,
  { broker, replication, lags }: Pick<Nsqd, 'broker' | 'replication' | 'lags'>,
): void {
  function gauge(
    name: string,
    help: string,
    read: (partition: PartitionSnapshot) => number | undefined,
  ): void {
    function* samples(): Iterable<MetricSample> {
      for (const topic of broker.list()) {
        const partitions = topic.router && partitionSnapshots(replication?.coordinator, topic, lags)
        for (const one of partitions ?? []) {
          const value = read(one)
          if (value !== undefined) yield [[topic.name, String(one.partition)], value]
        }
      }
    }
    metrics.gauge({ name, help, labelNames: ['topic', 'partition'], read: samples })
  }
  gauge(
    'nsqd_partition_has_leader',
    '1 while this node knows a leader of the partition',
    ({ leader }) => Number(leader !== null),
  )
  gauge('nsqd_partition_leader', '1 while this node leads the partition', ({ depth }) =>
    Number(depth !== undefined),
  )
  gauge(
    'nsqd_partition_depth',
    'messages waiting in a partition that this node leads, counted once per channel',
    ({ depth }) => depth,
  )
  gauge(
    'nsqd_partition_oldest_message_age_seconds',
    'age of the oldest of those messages',
    ({ oldest_ms: ms }) => (typeof ms === 'number' ? ms / 1_000 : undefined),
  )
}
