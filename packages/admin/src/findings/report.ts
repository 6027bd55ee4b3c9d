import type { StatsSnapshot, TopicSnapshot } from '../responses/stats/index.ts'

export interface ChannelReport {
  readonly name: string
  readonly paused: boolean
  /** Waiting, in flight or deferred. */
  readonly pending: number
  readonly consumers: number
  readonly isDeclared?: boolean
}

type TopicFields = Pick<
  TopicSnapshot,
  | 'topic_name'
  | 'settings_fingerprint'
  | 'setting_hashes'
  | 'unlisted'
  | 'for_all_nodes'
  | 'partitions'
  | 'resize'
  | 'deleted_early'
  | 'restoring'
  | 'missing_partitions'
  | 'former_settings'
  | 'paused'
  | 'depth'
  | 'message_count'
  | 'replicated'
  | 'durability_gap'
>

export interface TopicReport extends TopicFields {
  readonly channels: readonly ChannelReport[]
}

/** What findings need of a node's `/stats`. It has no clients and few counters, so it is small enough to keep. */
export interface NodeReport extends Pick<
  StatsSnapshot,
  'health' | 'start_time' | 'node' | 'replication' | 'gossip' | 'failing_schedules' | 'flow'
> {
  /** `broadcast_address:http_port` */
  readonly address: string
  readonly upMs: number
  /** How far its wall clock is ahead of the reader's, give or take `errorMs`. Undefined if it does not report its time. */
  readonly clock: { readonly aheadMs: number; readonly errorMs: number } | undefined
  readonly topics: ReadonlyMap<string, TopicReport>
}

/** When a request was sent and answered, on the reader's wall clock. */
export interface RequestTimes {
  readonly sentMs: number
  readonly receivedMs: number
}

export function reportOf(
  address: string,
  stats: StatsSnapshot,
  { sentMs, receivedMs }: RequestTimes,
): NodeReport {
  const { topics, producers: _, memory: __, ...others } = stats
  const timeMs = stats.node?.time_ms
  const errorMs = (receivedMs - sentMs) / 2
  return {
    ...others,
    address,
    // NSQ's nsqd reports only its start time.
    upMs: stats.node?.up_ms ?? Math.max(0, receivedMs - stats.start_time * 1_000),
    clock: timeMs === undefined ? undefined : { aheadMs: timeMs - sentMs - errorMs, errorMs },
    topics: new Map(topics?.map((topic) => [topic.topic_name, topicReportOf(topic)])),
  }
}

function topicReportOf(topic: TopicSnapshot): TopicReport {
  const {
    settings_fingerprint: fingerprint,
    setting_hashes: hashes,
    partitions,
    resize,
    deleted_early: deletedEarly,
    restoring,
    missing_partitions: missing,
  } = topic
  return {
    topic_name: topic.topic_name,
    paused: topic.paused,
    depth: topic.depth,
    message_count: topic.message_count,
    channels: topic.channels.map((one) => ({
      name: one.channel_name,
      paused: one.paused,
      pending: one.depth + one.in_flight_count + one.deferred_count,
      consumers: one.client_count,
      ...(one.declared === true && { isDeclared: true }),
    })),
    ...(topic.replicated !== undefined && { replicated: topic.replicated }),
    ...(fingerprint !== undefined && { settings_fingerprint: fingerprint }),
    ...(hashes && { setting_hashes: hashes }),
    ...(topic.unlisted === true && { unlisted: true }),
    ...(topic.for_all_nodes === true && { for_all_nodes: true }),
    ...(partitions && { partitions }),
    ...(resize && { resize }),
    ...(deletedEarly && { deleted_early: deletedEarly }),
    ...(restoring === true && { restoring }),
    ...(topic.former_settings && { former_settings: topic.former_settings }),
    ...(missing !== undefined && { missing_partitions: missing }),
    ...(topic.durability_gap !== undefined && { durability_gap: topic.durability_gap }),
  }
}
