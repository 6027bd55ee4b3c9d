// The statistics of topics, channels and clients in nsqadmin's JSON. Most fields are those of nsqd's
// `/stats`. Each is named once here, for the types, the conversion and the merge.

import type { ChannelSnapshot, ClientSnapshot } from '../responses/stats/index.ts'
import type { Latency } from './latency.ts'

export const DEPTHS = ['depth', 'memory_depth', 'backend_depth'] as const
export const CHANNEL_COUNTS = [
  'in_flight_count',
  'deferred_count',
  'requeue_count',
  'timeout_count',
  'message_count',
] as const
export const CLIENT_IDENTITY = [
  'remote_address',
  'version',
  'client_id',
  'hostname',
  'user_agent',
  'connect_ts',
] as const
export const CLIENT_TRAFFIC = [
  'in_flight_count',
  'ready_count',
  'finish_count',
  'requeue_count',
  'message_count',
  'sample_rate',
  'deflate',
  'snappy',
] as const
export const CLIENT_TLS = [
  'tls',
  'tls_cipher_suite',
  'tls_version',
  'tls_negotiated_protocol',
  'tls_negotiated_protocol_is_mutual',
] as const

export type Depths = Readonly<Record<(typeof DEPTHS)[number], number>>
type ClientField = (typeof CLIENT_IDENTITY | typeof CLIENT_TRAFFIC | typeof CLIENT_TLS)[number]
type ChannelField = (typeof CHANNEL_COUNTS)[number] | 'channel_name' | 'client_count'

/** How many messages were delivered within the zone, the region, or further. Zeros are omitted. */
export interface DeliveryCounts {
  readonly delivery_msg_count?: number
  readonly zone_local_msg_count?: number
  readonly region_local_msg_count?: number
  readonly global_msg_count?: number
}

/** One consumer's connection. */
export interface ClientStats extends Pick<ClientSnapshot, ClientField> {
  readonly node: string
  /** How long the client has been connected, in nanoseconds. */
  readonly connected: number
  readonly authed: boolean
  readonly auth_identity: string
  readonly auth_identity_url: string
  readonly node_topology_region?: string
  readonly node_topology_zone?: string
  readonly topology_region?: string
  readonly topology_zone?: string
}

/** The fields that topics and channels have in common. */
interface QueueStats extends Depths {
  /** The node's HTTP address, or `*` if the statistics of several nodes are merged. */
  readonly node: string
  readonly hostname: string
  readonly topic_name: string
  readonly paused: boolean
}

/** A channel on one node, or merged over several. `nodes` then lists what each has. */
export interface ChannelStats
  extends QueueStats, DeliveryCounts, Pick<ChannelSnapshot, ChannelField> {
  readonly nodes: readonly ChannelStats[] | null
  /** Null if clients were not asked for. */
  readonly clients: readonly ClientStats[] | null
  readonly e2e_processing_latency: Latency
}

/** A topic on one node, or merged over several. `nodes` then lists what each has. */
export interface TopicStats extends QueueStats {
  readonly message_count: number
  /** The messages that no channel's filter has accepted. Absent if there are none. */
  readonly unmatched_count?: number
  readonly nodes: readonly TopicStats[] | null
  readonly channels: readonly ChannelStats[] | null
  /** Present only on nsqds that run with `--replicate-to`. */
  readonly replicated?: boolean
  readonly e2e_processing_latency: Latency | null
}
