// Converts nsqd's `/stats?format=json` to the form in which nsqadmin's API has it.

import { latencyOf } from './latency.ts'
import { httpAddressOf, type NodeInfo } from '../node-info.ts'
import type { Json } from '../shapes.ts'
import {
  type ChannelSnapshot,
  type ClientSnapshot,
  statsIn,
  type TopicSnapshot,
} from '../responses/stats/index.ts'
import {
  CHANNEL_COUNTS,
  type ChannelStats,
  CLIENT_IDENTITY,
  CLIENT_TLS,
  CLIENT_TRAFFIC,
  type ClientStats,
  type DeliveryCounts,
  type Depths,
  type TopicStats,
} from './stats.ts'

const NANOS_PER_SECOND = 1e9

/** The node that responded, and when. */
interface From {
  readonly node: NodeInfo
  readonly address: string
  /** Seconds since 1970. */
  readonly now: number
}

/**
 * The topics of an nsqd, each as that node has it.
 *
 * @param now milliseconds since 1970, for how long clients have been connected.
 * @throws {ShapeError}
 */
export function topicStatsIn(json: Json, node: NodeInfo, now: number): TopicStats[] {
  const from = { node, address: httpAddressOf(node), now: Math.floor(now / 1_000) }
  return (statsIn(json).topics ?? []).map((topic) => oneTopic(topic, from))
}

function oneTopic(json: TopicSnapshot, from: From): TopicStats {
  const name = json.topic_name
  return {
    node: from.address,
    hostname: from.node.hostname,
    topic_name: name,
    ...depthsOf(json),
    message_count: json.message_count,
    ...(json.unmatched_count ? { unmatched_count: json.unmatched_count } : {}),
    nodes: null,
    channels: json.channels.map((channel) => oneChannel(channel, name, from)),
    ...(json.replicated === undefined ? {} : { replicated: json.replicated }),
    paused: json.paused,
    e2e_processing_latency: latencyOf(json.e2e_processing_latency),
  }
}

function oneChannel(json: ChannelSnapshot, topic: string, from: From): ChannelStats {
  return {
    node: from.address,
    hostname: from.node.hostname,
    topic_name: topic,
    channel_name: json.channel_name,
    ...depthsOf(json),
    ...pick(json, CHANNEL_COUNTS),
    ...deliveryCounts(
      json.zone_local_msg_count ?? 0,
      json.region_local_msg_count ?? 0,
      json.global_msg_count ?? 0,
    ),
    client_count: json.client_count,
    nodes: null,
    clients: json.clients?.map((client) => oneClient(client, from)) ?? null,
    paused: json.paused,
    e2e_processing_latency: latencyOf(json.e2e_processing_latency),
  }
}

/** Leaves out what is 0, as nsqd does. */
export function deliveryCounts(zone: number, region: number, global: number): DeliveryCounts {
  const all = zone + region + global
  return {
    ...(all === 0 ? {} : { delivery_msg_count: all }),
    ...(zone === 0 ? {} : { zone_local_msg_count: zone }),
    ...(region === 0 ? {} : { region_local_msg_count: region }),
    ...(global === 0 ? {} : { global_msg_count: global }),
  }
}

function oneClient(json: ClientSnapshot, { node, address, now }: From): ClientStats {
  return {
    node: address,
    ...pick(json, CLIENT_IDENTITY),
    connected: (now - json.connect_ts) * NANOS_PER_SECOND,
    ...pick(json, CLIENT_TRAFFIC),
    authed: json.authed ?? false,
    auth_identity: json.auth_identity ?? '',
    auth_identity_url: json.auth_identity_url ?? '',
    ...named('node_topology_region', node.topology_region),
    ...named('node_topology_zone', node.topology_zone),
    ...named('topology_region', json.topology_region),
    ...named('topology_zone', json.topology_zone),
    ...pick(json, CLIENT_TLS),
  }
}

function depthsOf({ depth, backend_depth: onDisk }: TopicSnapshot | ChannelSnapshot): Depths {
  return { depth, memory_depth: depth - onDisk, backend_depth: onDisk }
}

/** A snapshot keeps the unknown fields that a node has sent, so only named fields are copied. */
function pick<S, K extends keyof S>(snapshot: S, fields: readonly K[]): Pick<S, K> {
  const picked = {} as Pick<S, K>
  for (const field of fields) picked[field] = snapshot[field]
  return picked
}

function named<N extends string>(
  name: N,
  text: string | undefined,
): { readonly [K in N]?: string } {
  return (text === undefined || text === '' ? {} : { [name]: text }) as {
    readonly [K in N]?: string
  }
}
