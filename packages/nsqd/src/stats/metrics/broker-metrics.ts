import { systemMsOf } from '@tsq/broker'
import type { Metrics, MetricSample } from '@tsq/daemon'
import { isFull } from '@tsq/protocol/system-errors'

import { NSQ_VERSION } from '../../version.ts'
import type { MetricsHost } from './metrics-host.ts'

/** Metrics of the broker as a whole: size, clients, health, and the logs' work on the disk. */
export function brokerMetrics(metrics: Metrics, nsqd: MetricsHost): void {
  metrics.gauge({
    name: 'nsqd_info',
    help: 'always 1; the label has the version',
    labelNames: ['version'],
    read: () => [[[NSQ_VERSION], 1]],
  })
  metrics.gauge({
    name: 'nsqd_healthy',
    help: '1 while the disk is writable',
    read: () => Number(nsqd.health === 'OK'),
  })
  metrics.gauge({
    name: 'nsqd_auth_unavailable',
    help: '1 if the last query to the auth servers was within the last minute, and none of them could decide it',
    read: () => Number(nsqd.statsSource().isAuthUnavailable === true),
  })
  metrics.gauge({
    name: 'nsqd_time_seconds',
    help: "the node's wall clock, as Unix time",
    read: () => systemMsOf(nsqd.broker.clock) / 1_000,
  })
  metrics.gauge({
    name: 'nsqd_disk_free_bytes',
    help: 'free space on the file system of the data path',
    read: () => nsqd.disk.free ?? [],
  })
  metrics.gauge({
    name: 'nsqd_disk_size_bytes',
    help: 'size of the file system of the data path',
    read: () => nsqd.disk.size ?? [],
  })
  metrics.gauge({
    name: 'nsqd_disk_reserve_bytes',
    help: 'free space below which publishes are refused',
    read: () => nsqd.broker.reserve.bytes,
  })
  metrics.gauge({
    name: 'nsqd_disk_full',
    help: '1 while publishes are refused for lack of disk space',
    read: () => Number(isFull(nsqd.broker.failure())),
  })
  forecastMetrics(metrics, nsqd)
  metrics.gauge({ name: 'nsqd_topics', help: 'topics on this node', read: () => nsqd.broker.size })
  metrics.gauge({
    name: 'nsqd_channels',
    help: 'channels of all topics on this node',
    read: () => {
      let count = 0
      for (const topic of nsqd.broker.list()) count += topic.channels.size
      return count
    },
  })
  metrics.gauge({
    name: 'nsqd_clients',
    help: 'open connections, by whether they have subscribed, only published, or done neither; HTTP consumers are included',
    labelNames: ['role'],
    read: () => clientsByRole(nsqd),
  })
  httpConsumerMetrics(metrics, nsqd)
  logMetrics(metrics, nsqd)
}

function httpConsumerMetrics(metrics: Metrics, { httpConsumers }: MetricsHost): void {
  metrics.gauge({
    name: 'nsqd_http_waiting_receives',
    help: 'requests to /receive that wait for messages',
    read: () => httpConsumers.waitingCount,
  })
  metrics.counter({
    name: 'nsqd_http_tokens_total',
    help: 'responses and renewals of HTTP consumers, by outcome: ok, lost, wrong_node or unavailable',
    labelNames: ['outcome'],
    read: () =>
      Object.entries(httpConsumers.responses.counts).map(([outcome, count]) => [[outcome], count]),
  })
}

function clientsByRole(nsqd: MetricsHost): MetricSample[] {
  let consumers = nsqd.httpConsumers.size
  let producers = 0
  let others = 0
  for (const session of nsqd.statsSource().sessions) {
    if (session.subscriber.channel !== undefined) consumers += 1
    else if (session.publishTargets.counts.length > 0) producers += 1
    else others += 1
  }
  return [
    [['consumer'], consumers],
    [['producer'], producers],
    [['none'], others],
  ]
}

function logMetrics(metrics: Metrics, nsqd: MetricsHost): void {
  const totals = nsqd.broker.logContext.metrics
  metrics.counter({
    name: 'nsqd_log_commits_total',
    help: "log writes, each with one topic's messages from one event loop iteration",
    read: () => totals.commits,
  })
  metrics.counter({
    name: 'nsqd_log_syncs_total',
    help: 'syncs of the log to disk',
    read: () => totals.syncTimes.count,
  })
  metrics.counter({
    name: 'nsqd_log_failures_total',
    help: 'failed writes and syncs',
    labelNames: ['operation'],
    read: () => [
      [['write'], totals.writeFailures],
      [['sync'], totals.syncFailures],
    ],
  })
  metrics.counter({
    name: 'nsqd_log_lost_messages_total',
    help: 'messages skipped because they could not be read from disk',
    read: () => totals.lostMessages,
  })
  metrics.gauge({
    name: 'nsqd_log_unreadable_segments',
    help: 'segments that channels are waiting for, because reading them fails',
    read: () => nsqd.broker.unreadableSegments().length,
  })
  metrics.gauge({
    name: 'nsqd_unsaved_files',
    help: 'checkpoints and other files of topics whose last write has failed',
    read: () => {
      let count = 0
      for (const { parts } of nsqd.broker.list()) {
        for (const { saver } of parts) count += saver.unsaved.size
      }
      return count
    },
  })
  metrics.gauge({
    name: 'nsqd_log_stalled_seconds',
    help: 'for how long the oldest read or sync in progress has had no answer',
    read: () => nsqd.broker.logContext.openFiles.stalledMs / 1_000,
  })
  metrics.counter({
    name: 'nsqd_log_compactions_total',
    help: 'segment rewrites by log compaction',
    read: () => totals.compactions,
  })
  metrics.counter({
    name: 'nsqd_log_reclaimed_bytes_total',
    help: 'disk space freed by log compaction',
    read: () => totals.reclaimedBytes,
  })
  metrics.histogram({
    name: 'nsqd_log_write_seconds',
    help: 'duration of log writes',
    read: () => totals.writeTimes,
  })
  metrics.histogram({
    name: 'nsqd_log_sync_seconds',
    help: 'duration of log syncs',
    read: () => totals.syncTimes,
  })
}

/** The time that is left to the disk and the certificates. */
function forecastMetrics(metrics: Metrics, nsqd: MetricsHost): void {
  metrics.gauge({
    name: 'nsqd_disk_full_in_seconds',
    help: 'time until the disk is full at the rate of the last ten minutes; absent unless it is filling',
    read: () => {
      const ms = nsqd.disk.fullInMs(nsqd.broker.reserve.bytes)
      return ms === undefined ? [] : ms / 1_000
    },
  })
  metrics.gauge({
    name: 'nsqd_certificate_expires_in_seconds',
    help: 'time until the certificate that was loaded from a flag expires; negative afterwards',
    labelNames: ['flag'],
    read: () =>
      (nsqd.statsSource().certificates ?? []).map(({ flag, expires_in_ms: ms }): MetricSample => [
        [flag],
        ms / 1_000,
      ]),
  })
}
