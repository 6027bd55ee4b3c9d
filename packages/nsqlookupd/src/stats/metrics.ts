import { type GossipMember, gossipMetrics } from '@tsq/gossip'
import { Metrics, type Route } from '@tsq/daemon'

import type { Registry } from '../registry/registry.ts'
import { NSQ_VERSION } from '../version.ts'
import type { Counters } from './counters.ts'

/** What the metrics are read from. */
export interface MetricsSource {
  readonly registry: Registry
  readonly counters: Counters
  /** Open TCP connections, identified or not. */
  readonly peerCount: number
  /** Undefined without `--gossip-address`. */
  readonly gossip: GossipMember | undefined
}

/** GET /metrics, in Prometheus' text format. */
export function metricsRoute(source: MetricsSource): Route {
  const metrics = new Metrics()
  registerMetrics(metrics, source)
  return metrics.route()
}

/** Reads no value yet. */
export function registerMetrics(metrics: Metrics, source: MetricsSource): void {
  registryMetrics(metrics, source)
  trafficMetrics(metrics, source)
  if (source.gossip !== undefined) gossipMetrics(metrics, 'nsqlookupd', source.gossip)
  metrics.addProcess()
}

function registryMetrics(metrics: Metrics, { registry }: MetricsSource): void {
  metrics.gauge({
    name: 'nsqlookupd_info',
    help: 'always 1; the label has the version',
    labelNames: ['version'],
    read: () => [[[NSQ_VERSION], 1]],
  })
  metrics.gauge({
    name: 'nsqlookupd_nodes',
    help: 'registered nsqd nodes, active or inactive',
    labelNames: ['state'],
    read: () => {
      let active = 0
      for (const node of registry.nodes) active += Number(registry.isActive(node))
      return [
        [['active'], active],
        [['inactive'], registry.nodes.size - active],
      ]
    },
  })
  metrics.gauge({
    name: 'nsqlookupd_topics',
    help: 'registered topics',
    read: () => registry.topicCount,
  })
  metrics.gauge({
    name: 'nsqlookupd_channels',
    help: 'registered channels',
    read: () => registry.channelCount,
  })
  metrics.gauge({
    name: 'nsqlookupd_registrations',
    help: 'registrations of nsqd nodes for topics and channels',
    read: () => registry.registrationCount,
  })
}

function trafficMetrics(metrics: Metrics, source: MetricsSource): void {
  const { counters } = source
  metrics.gauge({
    name: 'nsqlookupd_peers',
    help: 'open TCP connections',
    read: () => source.peerCount,
  })
  metrics.counter({
    name: 'nsqlookupd_connections_total',
    help: 'TCP connections accepted',
    read: () => counters.connections,
  })
  metrics.counter({
    name: 'nsqlookupd_connections_refused_total',
    help: 'TCP connections refused because of --max-peers',
    read: () => counters.refusedConnections,
  })
  metrics.counter({
    name: 'nsqlookupd_timeouts_total',
    help: 'TCP connections closed after a timeout',
    read: () => counters.timeouts,
  })
  metrics.counter({
    name: 'nsqlookupd_commands_total',
    help: 'commands executed',
    labelNames: ['command'],
    read: () => Object.entries(counters.commands).map(([name, count]) => [[name], count]),
  })
  metrics.counter({
    name: 'nsqlookupd_errors_total',
    help: 'error responses sent over TCP',
    labelNames: ['code'],
    read: () => Array.from(counters.errors, ([code, count]) => [[code], count]),
  })
  metrics.counter({
    name: 'nsqlookupd_http_requests_total',
    help: 'HTTP requests to known endpoints',
    labelNames: ['path', 'status'],
    read: () => Array.from(counters.requests, ([key, count]) => [key.split(' '), count]),
  })
}
