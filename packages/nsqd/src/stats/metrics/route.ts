import type { Steps } from '@tsq/broker'
import { gossipMetrics } from '@tsq/gossip'
import { HttpReply, Metrics, METRICS_TYPE, type Route } from '@tsq/daemon'

import { staleDepths } from '../cluster-view.ts'
import { LongText } from '../long-text.ts'
import { brokerMetrics } from './broker-metrics.ts'
import { flowMetrics } from './flow-metrics.ts'
import type { MetricsHost } from './metrics-host.ts'
import { partitionMetrics } from './partition-metrics.ts'
import { processMetrics } from './process-metrics.ts'
import { replicationMetrics } from './replication-metrics.ts'
import { scheduleMetrics } from './schedule-metrics.ts'
import { TopicMetrics } from './topic-metrics.ts'

/** GET /metrics, in Prometheus' text format. It only reads values that are tracked anyway. */
export function metricsRoute(nsqd: MetricsHost): Route {
  const metrics = new Metrics()
  const refresh = registerMetrics(metrics, nsqd)
  function* scrape(): Steps<HttpReply> {
    yield* refresh()
    const text = new LongText()
    for (const line of metrics.lines()) {
      text.add(line)
      yield
    }
    return new HttpReply({ contentType: METRICS_TYPE, body: yield* text.finish() })
  }
  let inProgress: Promise<HttpReply> | undefined
  return {
    method: 'GET',
    path: '/metrics',
    quiet: true,
    // Requests that arrive during a scrape share its response.
    handle: () =>
      (inProgress ??= nsqd.slicer.run(scrape()).finally(() => {
        inProgress = undefined
      })),
  }
}

/** Reads no value yet. Returns what must run before each scrape. */
export function registerMetrics(metrics: Metrics, nsqd: MetricsHost): () => Steps<void> {
  const { metricsMaxSeries, e2eLatencyPercentiles } = nsqd.options
  brokerMetrics(metrics, nsqd)
  const topics = new TopicMetrics(metrics, {
    limit: metricsMaxSeries,
    hasLatencies: e2eLatencyPercentiles.length > 0,
    lags: nsqd.lags,
    staleOf: (topic) => staleDepths(nsqd.replication?.coordinator, topic),
  })
  if (nsqd.replication !== undefined) replicationMetrics(metrics, nsqd.replication)
  if (nsqd.replication !== undefined) partitionMetrics(metrics, nsqd)
  if (nsqd.gossip !== undefined) gossipMetrics(metrics, 'nsqd', nsqd.gossip)
  metrics.counter({
    name: 'nsqd_http_publish_requests_total',
    help: 'requests to /pub and /mpub, by the parser that read them: fast or standard',
    labelNames: ['parser'],
    read: () => Object.entries(nsqd.httpPublishes).map(([parser, count]) => [[parser], count]),
  })
  const refreshFlow = flowMetrics(metrics, nsqd)
  const refreshSchedules = scheduleMetrics(metrics, nsqd)
  processMetrics(metrics)
  return function* refresh() {
    yield* topics.refresh(nsqd.broker.list())
    yield* refreshFlow()
    yield* refreshSchedules()
  }
}
