import type { ReplicationView } from '@tsq/cluster'
import type { Metrics } from '@tsq/daemon'

import { natsMetrics } from './nats-metrics.ts'

/** Metrics of replication. Registered only with `--replicate-to`. */
export function replicationMetrics(metrics: Metrics, view: ReplicationView): void {
  streamMetrics(metrics, view)
  natsMetrics(metrics, view)
  metrics.gauge({
    name: 'nsqd_replication_unmoved',
    help: 'topics that this node has failed to move to their leader, and streams of absent nodes that it cannot restore',
    read: () =>
      (view.unmoved?.length ?? 0) +
      view.silent.filter(({ why }) => !['quiet', 'stopped', 'damaged'].includes(why)).length,
  })
}

function streamMetrics(metrics: Metrics, view: ReplicationView): void {
  metrics.gauge({
    name: 'nsqd_replication_up',
    help: '1 while this node can write to NATS; otherwise publishes to replicated topics are refused',
    read: () => Number(view.state === 'open' || view.state === 'stating'),
  })
  metrics.gauge({
    name: 'nsqd_replication_full',
    help: '1 while this node cannot write because NATS is out of storage',
    read: () => Number(view.state === 'full'),
  })
  metrics.gauge({
    name: 'nsqd_replication_available_replicas',
    help: "NATS servers that can acknowledge this node's writes: 3 when healthy, 2 if the next failure stops publishing, 0 if unknown",
    read: () => view.replicas?.available ?? 0,
  })
  metrics.counter({
    name: 'nsqd_replication_records_total',
    help: 'records acknowledged by the quorum, each with the writes of one or more event loop iterations',
    read: () => view.totals.records,
  })
  metrics.counter({
    name: 'nsqd_replication_bytes_total',
    help: 'bytes of records acknowledged by the quorum',
    read: () => view.totals.bytes,
  })
  metrics.histogram({
    name: 'nsqd_replication_ack_seconds',
    help: 'how long the quorum took to acknowledge a record',
    read: () => view.totals.ackTimes,
  })
  metrics.gauge({
    name: 'nsqd_replication_waiting_bytes',
    help: 'bytes written on this node that the quorum has not acknowledged yet',
    read: () => view.waitingBytes,
  })
  metrics.gauge({
    name: 'nsqd_replication_without_copy_bytes',
    help: 'bytes of replicated topics that have not moved to their leader yet, and exist only on the local disk',
    read: () => view.unreplicatedBytes,
  })
  metrics.counter({
    name: 'nsqd_replication_refused_total',
    help: 'publishes refused because there was no quorum',
    read: () => view.totals.refused,
  })
  metrics.gauge({
    name: 'nsqd_replication_home_bytes',
    help: 'size of the streams that this node writes in NATS',
    read: () => view.streamBytes,
  })
  metrics.counter({
    name: 'nsqd_replication_copied_forward_bytes_total',
    help: 'bytes copied forward by compaction of the streams in NATS',
    read: () => view.totals.copiedForwardBytes,
  })
  metrics.counter({
    name: 'nsqd_replication_lost_records_total',
    help: 'acknowledged records that NATS no longer has, and at least 1 for a lost stream or partition; alert on any increase',
    read: () => view.totals.lostRecords,
  })
  metrics.gauge({
    name: 'nsqd_replication_stranded_copies',
    help: 'folders on this node with the last copy of a shard that NATS has lost',
    read: () => view.cluster?.strandedFolders.length ?? 0,
  })
}
