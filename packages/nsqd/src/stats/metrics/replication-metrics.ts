import type { Metrics } from '@tsq/daemon'

import type { ReplicationView } from '../../replication/stats.ts'

/** Metrics of replica streams and adoption. Registered only with `--replicate-to`. */
export function replicationMetrics(metrics: Metrics, view: ReplicationView): void {
  homeMetrics(metrics, view)
  metrics.gauge({
    name: 'nsqd_replication_silent_homes',
    help: 'dead nodes whose messages nobody has taken over yet, as this node sees it',
    read: () =>
      view.silent.filter(({ why }) => !['quiet', 'stopped', 'damaged'].includes(why)).length,
  })
  metrics.counter({
    name: 'nsqd_replication_adoptions_total',
    help: 'dead nodes whose messages this node has taken over',
    read: () => view.totals.adoptions,
  })
  metrics.gauge({
    name: 'nsqd_replication_adopted_depth',
    help: 'messages of dead nodes that this node still has to deliver',
    read: () => view.adopted.reduce((sum, { depth = 0 }) => sum + depth, 0),
  })
}

function homeMetrics(metrics: Metrics, view: ReplicationView): void {
  metrics.gauge({
    name: 'nsqd_replication_up',
    help: '1 while the quorum takes copies; else publishes to replicated topics are refused',
    read: () => Number(view.state === 'open' || view.state === 'stating'),
  })
  metrics.gauge({
    name: 'nsqd_replication_available_replicas',
    help: "NATS servers that can acknowledge this node's writes: 3 when healthy, 2 if the next failure stops publishing, 0 if unknown",
    read: () => view.replicas?.available ?? 0,
  })
  metrics.counter({
    name: 'nsqd_replication_records_total',
    help: 'records that the quorum acknowledged, each with what came in a turn or more',
    read: () => view.totals.records,
  })
  metrics.counter({
    name: 'nsqd_replication_bytes_total',
    help: 'bytes of these records',
    read: () => view.totals.bytes,
  })
  metrics.histogram({
    name: 'nsqd_replication_ack_seconds',
    help: 'how long the quorum took to acknowledge a record',
    read: () => view.totals.ackTimes,
  })
  metrics.gauge({
    name: 'nsqd_replication_waiting_bytes',
    help: 'bytes written here that the quorum has not acknowledged yet',
    read: () => view.waitingBytes,
  })
  metrics.gauge({
    name: 'nsqd_replication_without_copy_bytes',
    help: 'bytes of older messages that wait for their first copy: they are lost with the disk',
    read: () => view.withoutCopyBytes,
  })
  metrics.counter({
    name: 'nsqd_replication_refused_total',
    help: 'publishes refused because there was no quorum',
    read: () => view.totals.refused,
  })
  metrics.gauge({
    name: 'nsqd_replication_home_bytes',
    help: 'size of the copy',
    read: () => view.streamBytes,
  })
  metrics.counter({
    name: 'nsqd_replication_copied_forward_bytes_total',
    help: 'bytes copied again so that older ones could be deleted',
    read: () => view.totals.copiedForwardBytes,
  })
  metrics.counter({
    name: 'nsqd_replication_lost_records_total',
    help: 'acknowledged records that NATS no longer has: worth an alert',
    read: () => view.totals.lostRecords,
  })
}
