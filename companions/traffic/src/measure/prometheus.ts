import { HttpServer, Metrics, silentLogger } from '@tsq/daemon'

import { safe } from '../show/safe-text.ts'
import type { Totals } from '../show/view.ts'
import type { Routes } from './routes.ts'
import type { ChannelStats, TopicStats } from './stats.ts'
import type { Traffic } from './traffic.ts'

/**
 * Serves `GET /metrics` with the totals since the capture began.
 *
 * @throws {ListenError}
 */
export function serveMetrics(
  address: string,
  metrics: Metrics,
  totals: () => Totals,
): Promise<HttpServer> {
  metrics.counter({
    name: 'nsq_sniffed_lost_packets_total',
    help: 'packets dropped by the capture; the other metrics undercount if this grows',
    read: () => totals().lost,
  })
  metrics.addProcess()
  const routes = [metrics.route()]
  return HttpServer.start({ address, routes, logger: silentLogger() })
}

export function trafficMetrics({ topics, channels }: Traffic): Metrics {
  const metrics = new Metrics()
  const ofTopics = { labelNames: ['topic'] }
  const ofChannels = { labelNames: ['topic', 'channel'] }
  const byTopic =
    <T>(read: (stats: TopicStats) => T) =>
    () =>
      [...topics.values()].map((one) => [[safe(one.topic)], read(one)] as const)
  const byChannel =
    <T>(read: (stats: ChannelStats) => T) =>
    () =>
      [...channels.values()].map(
        (one) => [[safe(one.topic), safe(one.channel)], read(one)] as const,
      )
  metrics.counter({
    name: 'nsq_sniffed_published_total',
    help: 'messages that producers published',
    ...ofTopics,
    read: byTopic(({ messages }) => messages),
  })
  metrics.counter({
    name: 'nsq_sniffed_refused_total',
    help: 'publishes that nsqd refused',
    ...ofTopics,
    read: byTopic(({ refused }) => refused),
  })
  metrics.histogram({
    name: 'nsq_sniffed_publish_seconds',
    help: 'time from a publish to its OK',
    ...ofTopics,
    read: byTopic(({ okLatency }) => okLatency),
  })
  metrics.counter({
    name: 'nsq_sniffed_delivered_total',
    help: 'deliveries to consumers, including redeliveries',
    ...ofChannels,
    read: byChannel(({ delivered }) => delivered),
  })
  metrics.counter({
    name: 'nsq_sniffed_requeued_total',
    help: 'messages that consumers requeued',
    ...ofChannels,
    read: byChannel(({ requeued }) => requeued),
  })
  metrics.gauge({
    name: 'nsq_sniffed_in_flight',
    help: 'messages delivered and not yet finished or requeued',
    ...ofChannels,
    read: byChannel(({ inFlight }) => inFlight),
  })
  metrics.histogram({
    name: 'nsq_sniffed_finish_seconds',
    help: 'time from a delivery to its FIN: how long consumers work on a message',
    ...ofChannels,
    read: byChannel(({ finish }) => finish),
  })
  metrics.histogram({
    name: 'nsq_sniffed_age_seconds',
    help: 'time from the publish of a message to its delivery',
    ...ofChannels,
    read: byChannel(({ age }) => age),
  })
  return metrics
}

export function routeMetrics(routes: Routes): Metrics {
  const metrics = new Metrics()
  metrics.counter({
    name: 'nsq_sniffed_http_requests_total',
    help: 'HTTP requests; the status is 0 if no response was captured',
    labelNames: ['route', 'status'],
    read: () =>
      routes
        .busiest()
        .flatMap(({ route, statuses, unanswered }) =>
          [...statuses, [0, unanswered] as const].map(
            ([status, count]) => [[safe(route), String(status)], count] as const,
          ),
        ),
  })
  metrics.histogram({
    name: 'nsq_sniffed_http_latency_seconds',
    help: 'time from the end of an HTTP request to the end of its response',
    labelNames: ['route'],
    read: () => routes.busiest().map(({ route, latency }) => [[safe(route)], latency] as const),
  })
  return metrics
}
