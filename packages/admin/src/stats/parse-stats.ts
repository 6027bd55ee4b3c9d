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
import type { ChannelStats, ClientStats, DeliveryCounts, TopicStats } from './stats.ts'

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
  const depth = json.depth
  const backendDepth = json.backend_depth
  return {
    node: from.address,
    hostname: from.node.hostname,
    topic_name: name,
    depth,
    memory_depth: depth - backendDepth,
    backend_depth: backendDepth,
    message_count: json.message_count,
    nodes: null,
    channels: json.channels.map((channel) => oneChannel(channel, name, from)),
    ...(json.replicated === undefined ? {} : { replicated: json.replicated }),
    paused: json.paused,
    e2e_processing_latency: latencyOf(json.e2e_processing_latency),
  }
}

function oneChannel(json: ChannelSnapshot, topic: string, from: From): ChannelStats {
  const depth = json.depth
  const backendDepth = json.backend_depth
  return {
    node: from.address,
    hostname: from.node.hostname,
    topic_name: topic,
    channel_name: json.channel_name,
    depth,
    memory_depth: depth - backendDepth,
    backend_depth: backendDepth,
    in_flight_count: json.in_flight_count,
    deferred_count: json.deferred_count,
    requeue_count: json.requeue_count,
    timeout_count: json.timeout_count,
    message_count: json.message_count,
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
  const connectedAt = json.connect_ts
  return {
    node: address,
    remote_address: json.remote_address,
    version: json.version,
    client_id: json.client_id,
    hostname: json.hostname,
    user_agent: json.user_agent,
    connect_ts: connectedAt,
    connected: (now - connectedAt) * NANOS_PER_SECOND,
    in_flight_count: json.in_flight_count,
    ready_count: json.ready_count,
    finish_count: json.finish_count,
    requeue_count: json.requeue_count,
    message_count: json.message_count,
    sample_rate: json.sample_rate,
    deflate: json.deflate,
    snappy: json.snappy,
    authed: json.authed ?? false,
    auth_identity: json.auth_identity ?? '',
    auth_identity_url: json.auth_identity_url ?? '',
    ...named('node_topology_region', node.topology_region),
    ...named('node_topology_zone', node.topology_zone),
    ...named('topology_region', json.topology_region),
    ...named('topology_zone', json.topology_zone),
    tls: json.tls,
    tls_cipher_suite: json.tls_cipher_suite,
    tls_version: json.tls_version,
    tls_negotiated_protocol: json.tls_negotiated_protocol,
    tls_negotiated_protocol_is_mutual: json.tls_negotiated_protocol_is_mutual,
  }
}

function named<N extends string>(
  name: N,
  text: string | undefined,
): { readonly [K in N]?: string } {
  return (text === undefined || text === '' ? {} : { [name]: text }) as {
    readonly [K in N]?: string
  }
}
