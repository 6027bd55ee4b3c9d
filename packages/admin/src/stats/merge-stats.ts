// Merges the statistics of several nodes. The inputs are not changed.

import { mergeLatencies } from './latency.ts'
import { compareText } from '../node-info.ts'
import { deliveryCounts } from './parse-stats.ts'
import {
  CHANNEL_COUNTS,
  type ChannelStats,
  type ClientStats,
  DEPTHS,
  type TopicStats,
} from './stats.ts'

/** Merges a topic over the nodes that have it; all zeros and nulls when none has. */
export function mergeTopic(name: string, nodes: readonly TopicStats[]): TopicStats {
  const channels = mergeChannels(nodes.flatMap((node) => node.channels ?? []))
  const latencies = nodes.map((node) => node.e2e_processing_latency).filter((one) => one !== null)
  const unmatched = sum(nodes, (node) => node.unmatched_count ?? 0)
  return {
    node: nodes.length === 0 ? '' : '*',
    hostname: '',
    topic_name: name,
    ...sums(nodes, DEPTHS),
    message_count: sum(nodes, (node) => node.message_count),
    ...(unmatched > 0 && { unmatched_count: unmatched }),
    nodes: nodes.length === 0 ? null : byHost(nodes),
    channels: channels.length === 0 ? null : channels,
    paused: nodes.some((node) => node.paused),
    e2e_processing_latency: nodes.length === 0 ? null : mergeLatencies(latencies, name, ''),
  }
}

/** Merges the channels of several nodes by name, sorted. */
export function mergeChannels(channels: readonly ChannelStats[]): ChannelStats[] {
  const byName = Map.groupBy(channels, (channel) => channel.channel_name)
  return [...byName.values()]
    .map((nodes) => mergeChannel(nodes))
    .toSorted((a, b) => compareText(a.channel_name, b.channel_name))
}

/** Merges a channel over the nodes that have it, at least one. */
export function mergeChannel(nodes: readonly ChannelStats[]): ChannelStats {
  const topic = nodes[0]?.topic_name ?? ''
  const name = nodes[0]?.channel_name ?? ''
  const clients = nodes.flatMap((node) => node.clients ?? [])
  return {
    node: '*',
    hostname: '',
    topic_name: topic,
    channel_name: name,
    ...sums(nodes, DEPTHS),
    ...sums(nodes, CHANNEL_COUNTS),
    ...deliveryCounts(
      sum(nodes, (node) => node.zone_local_msg_count ?? 0),
      sum(nodes, (node) => node.region_local_msg_count ?? 0),
      sum(nodes, (node) => node.global_msg_count ?? 0),
    ),
    client_count: sum(nodes, (node) => node.client_count),
    nodes: byHost(nodes),
    clients: clients.length === 0 ? null : clients.toSorted(compareClients),
    paused: nodes.some((node) => node.paused),
    e2e_processing_latency: mergeLatencies(
      nodes.map((node) => node.e2e_processing_latency),
      topic,
      name,
    ),
  }
}

function sum<T>(items: readonly T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0)
}

function sums<K extends string>(
  items: readonly Readonly<Record<NoInfer<K>, number>>[],
  fields: readonly K[],
): Record<K, number> {
  const totals = fields.map((field) => [field, sum(items, (item) => item[field])])
  return Object.fromEntries(totals) as Record<K, number>
}

function byHost<T extends { readonly hostname: string; readonly node: string }>(
  nodes: readonly T[],
): T[] {
  return nodes.toSorted(
    (a, b) => compareText(a.hostname, b.hostname) || compareText(a.node, b.node),
  )
}

/**
 * By node. On each node first the clients of its zone, then those of its region, then the others by region and
 * zone.
 */
function compareClients(left: ClientStats, right: ClientStats): number {
  return (
    compareText(left.node, right.node) ||
    distance(left) - distance(right) ||
    compareText(left.topology_region ?? '', right.topology_region ?? '') ||
    compareText(left.topology_zone ?? '', right.topology_zone ?? '') ||
    compareText(left.remote_address, right.remote_address)
  )
}

function distance(client: ClientStats): number {
  if ((client.topology_region ?? '') !== (client.node_topology_region ?? '')) return 2
  return (client.topology_zone ?? '') === (client.node_topology_zone ?? '') ? 0 : 1
}
