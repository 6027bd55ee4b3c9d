import type { Topic } from '@tsq/broker'
import { missingPartitions } from '@tsq/cluster'
import type { PartitionSnapshot } from '@tsq/admin/stats'
import type { Metrics, MetricSample } from '@tsq/daemon'

import { countedBacklog, isRestoring, partitionSnapshots, resizeSnapshot } from '../cluster-view.ts'
import type { MetricsHost } from './metrics-host.ts'

/** Registered only with `--replicate-to`. A topic has at most 12 series in each metric. */
export function partitionMetrics(
  metrics: Metrics,
  { broker, replication, lags }: Pick<MetricsHost, 'broker' | 'replication' | 'lags'>,
): void {
  function gauge(
    name: string,
    help: string,
    read: (partition: PartitionSnapshot, topic: Topic) => number | undefined,
  ): void {
    function* samples(): Iterable<MetricSample> {
      for (const topic of broker.list()) {
        const partitions = topic.router && partitionSnapshots(replication?.coordinator, topic, lags)
        for (const one of partitions ?? []) {
          const value = read(one, topic)
          if (value !== undefined) yield [[topic.name, String(one.partition)], value]
        }
      }
    }
    metrics.gauge({ name, help, labelNames: ['topic', 'partition'], read: samples })
  }
  function topicGauge(name: string, help: string, read: (topic: Topic) => number): void {
    const samples = (): MetricSample[] =>
      broker
        .list()
        .filter((topic) => topic.router !== undefined || topic.settings.isPartitioned)
        .map((topic) => [[topic.name], read(topic)])
    metrics.gauge({ name, help, labelNames: ['topic'], read: samples })
  }
  topicGauge(
    'nsqd_partition_resize_paused_seconds',
    "how long a change of a topic's partition count has refused publishes; 0 if no change is in progress",
    (topic) => (resizeSnapshot(replication?.coordinator, topic)?.paused_ms ?? 0) / 1_000,
  )
  topicGauge(
    'nsqd_partitions_restoring',
    '1 while a topic refuses publishes because its restore has not finished',
    (topic) => Number(isRestoring(replication?.coordinator, topic)),
  )
  topicGauge(
    'nsqd_partitions_missing',
    '1 while a topic should be replicated, and the catalog does not provide its partitions to this node',
    (topic) => Number(missingPartitions(broker, topic) !== undefined),
  )
  metrics.counter({
    name: 'nsqd_forwarded_batches_total',
    help: 'batches of publishes sent to the leaders of partitions, by path: direct or nats; nats includes retransmissions',
    labelNames: ['path'],
    read: () =>
      Object.entries(replication?.coordinator?.forwarded ?? {}).map(
        ([path, count]): MetricSample => [[path], count],
      ),
  })
  gauge(
    'nsqd_partition_has_leader',
    '1 while this node knows a leader of the partition',
    ({ leader }) => Number(leader !== null),
  )
  gauge(
    'nsqd_partition_stalled_seconds',
    "how long this node's publishes to a partition that has a leader, or the leader's own writes, have gone unconfirmed; 0 if it is not stalled",
    ({ stalled_ms: ms = 0 }) => ms / 1_000,
  )
  gauge('nsqd_partition_leader', '1 while this node leads the partition', ({ depth }) =>
    Number(depth !== undefined),
  )
  gauge(
    'nsqd_partition_standby_lag_seconds',
    'how long a partition that this node leads has had no standby with a current copy; absent if no node has --replicate-standby',
    ({ standby }) => standby && standby.lag_ms / 1_000,
  )
  gauge(
    'nsqd_partition_depth',
    'messages waiting in a partition, counted once per channel; reported by its leader. Without a leader, one node reports the last known value',
    ({ shard, depth, last_known_depth: last }, topic) =>
      depth ?? (countedBacklog(replication!.coordinator!, topic, shard) && last),
  )
  gauge(
    'nsqd_partition_depth_stale_seconds',
    'age of the last known depth of a partition without a leader; +Inf if none is known',
    ({ stale, last_known_age_ms: ms = Infinity }) => (stale ? ms / 1_000 : undefined),
  )
  gauge(
    'nsqd_partition_oldest_message_age_seconds',
    'age of the oldest message waiting in a partition that this node leads',
    ({ oldest_ms: ms }) => (typeof ms === 'number' ? ms / 1_000 : undefined),
  )
}
