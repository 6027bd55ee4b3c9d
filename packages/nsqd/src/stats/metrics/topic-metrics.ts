import type { Channel, ChannelStats, Steps, Topic, TopicPart, TopicStats } from '@tsq/broker'
import type { Durations, Metrics, MetricSample } from '@tsq/daemon'

import { countSchedules } from '../../unfinished.ts'
import type { StaleDepths } from '../cluster-view.ts'
import type { Lag, Lags } from '../lag.ts'
import { levelOf } from '../level.ts'
import { BoundedReadings, type Reading } from './bounded.ts'

/**
 * A metric of every topic or channel: name, help, and how it is read. NaN means unknown. If it belongs to a setting, it
 * is shown only where that is on. A counter that can grow without a setting is always shown, because
 * `increase()` misses the first events of a series that does not start at 0.
 */
type MetricDefinition<T, S> = readonly [
  name: string,
  help: string,
  read: (stats: S, item: T, lag: Lag) => number,
  isOn?: (item: T, value: number) => boolean,
]

const MS_PER_SECOND = 1_000
/** Metrics that aggregate by maximum over several topics or channels. */
const AGGREGATED_BY_MAX = /_oldest_message_age_seconds$|_drain_seconds$/

/** Sums over the node's own log and the partitions that it leads. */
function sumOf({ parts }: Topic, read: (part: TopicPart) => number): number {
  return parts.reduce((sum, part) => sum + read(part), 0)
}

const topicGauges: readonly MetricDefinition<Topic, TopicStats>[] = [
  ['nsqd_topic_depth', 'messages not yet passed to any channel', (stats) => stats.depth],
  [
    'nsqd_topic_backend_depth',
    'waiting messages that are not cached in memory',
    (stats) => stats.backendDepth,
  ],
  ['nsqd_topic_paused', '1 while paused', (_, topic) => Number(topic.isPaused)],
  ['nsqd_topic_channels', 'channels of the topic', (_, topic) => topic.channels.size],
  [
    'nsqd_topic_segments',
    'log segment files',
    (_, topic) => sumOf(topic, ({ log }) => log.segmentCount),
  ],
  [
    'nsqd_topic_disk_bytes',
    'bytes of the log on disk',
    (_, topic) => sumOf(topic, ({ log }) => log.diskBytes),
  ],
  [
    'nsqd_topic_tail_bytes',
    'bytes of memory that hold the newest messages',
    (_, topic) => sumOf(topic, ({ log }) => log.tailBytes),
  ],
  [
    'nsqd_topic_oldest_message_age_seconds',
    'age of the oldest message not yet passed to any channel',
    (_, __, lag) => secondsOf(lag.oldestMs),
  ],
  [
    'nsqd_topic_retained_bytes',
    'bytes of history retained on disk for replay',
    (_, topic) => sumOf(topic, ({ cleaner }) => cleaner.bytes),
    (topic) => topic.own.retention.keepsHistory,
  ],
  [
    'nsqd_topic_history_deleted_early',
    '1 while history within retain_for is missing because the disk was full',
    (_, { parts }) => Number(parts.some((one) => one.retention.earlyDeletion?.losesHistory)),
    (topic) => topic.own.retention.keepsHistory,
  ],
  [
    'nsqd_topic_ids_deleted_early',
    '1 while ids within dedupe_for are missing on disk because the disk was full',
    (_, { parts }) => Number(parts.some((one) => one.retention.earlyDeletion?.losesIds)),
    (topic) => topic.intake.deduplicates,
  ],
  [
    'nsqd_topic_schedules',
    'schedules that the queue stores on this node',
    (_, topic) => countSchedules(topic),
    (_, count) => count > 0,
  ],
  [
    'nsqd_topic_settings_damaged',
    '1 while settings.json is damaged and nothing is deleted',
    (_, topic) => Number(topic.settings.isDamaged),
    (topic) => topic.settings.isDamaged,
  ],
  [
    'nsqd_topic_durability_gap',
    '1 while publishes are refused because this node cannot keep the level of durability of the topic',
    (_, topic) => Number(levelOf(topic).durability_gap !== undefined),
    (_, value) => value > 0,
  ],
]

const topicCounters: readonly MetricDefinition<Topic, TopicStats>[] = [
  ['nsqd_topic_messages_total', 'messages published', (stats) => stats.messageCount],
  ['nsqd_topic_message_bytes_total', 'message body bytes published', (stats) => stats.messageBytes],
  [
    'nsqd_topic_refused_total',
    'messages refused because max_depth was reached',
    (stats) => stats.refusedCount,
    (topic) => topic.own.hasMaxDepth,
  ],
  [
    'nsqd_topic_duplicates_total',
    'duplicate messages acknowledged but not stored',
    (stats) => stats.duplicateCount,
    (topic) => topic.intake.deduplicates,
  ],
  [
    'nsqd_topic_unmatched_total',
    "messages that no channel's filter accepted",
    (stats) => stats.unmatchedCount,
    (topic, count) => count > 0 || topic.settings.mentions('filter'),
  ],
  [
    'nsqd_topic_missing_id_total',
    'messages not deduplicated because they have no value for dedupe_by',
    (_, topic) => sumOf(topic, ({ intake }) => intake.missingIdCount),
    (topic) => topic.intake.deduplicates,
  ],
]

const channelGauges: readonly MetricDefinition<Channel, ChannelStats>[] = [
  ['nsqd_channel_depth', 'messages waiting for delivery', (stats) => stats.depth],
  [
    'nsqd_channel_backend_depth',
    'waiting messages that are not cached in memory',
    (stats) => stats.backendDepth,
  ],
  [
    'nsqd_channel_in_flight',
    'messages delivered and not yet finished or requeued',
    (stats) => stats.inFlightCount,
  ],
  ['nsqd_channel_deferred', 'messages waiting for a delay to end', (stats) => stats.deferredCount],
  [
    'nsqd_channel_held',
    'messages waiting for an earlier message with the same key',
    (stats) => stats.heldCount,
    (channel) => channel.own.scheduler !== undefined,
  ],
  [
    'nsqd_channel_oldest_message_age_seconds',
    'age of the oldest waiting message',
    (_, __, lag) => secondsOf(lag.oldestMs),
  ],
  [
    'nsqd_channel_drain_seconds',
    'estimated time until the backlog is empty, at the recent rate; +Inf while the depth does not shrink',
    (_, __, lag) => secondsOf(lag.drainMs),
  ],
  [
    'nsqd_channel_clients',
    'consumers subscribed to the channel',
    (_, channel) => channel.subscribers.length,
  ],
  ['nsqd_channel_paused', '1 while paused', (_, channel) => Number(channel.isPaused)],
]

const channelCounters: readonly MetricDefinition<Channel, ChannelStats>[] = [
  ['nsqd_channel_messages_total', 'messages given to the channel', (stats) => stats.messageCount],
  ['nsqd_channel_finished_total', 'messages finished by consumers', (stats) => stats.finishCount],
  ['nsqd_channel_requeues_total', 'messages requeued by consumers', (stats) => stats.requeueCount],
  ['nsqd_channel_timeouts_total', 'deliveries that timed out', (stats) => stats.timeoutCount],
  [
    'nsqd_channel_dropped_total',
    'messages dropped by emptying, sampling or a depth limit',
    (stats) => stats.droppedCount,
  ],
  [
    'nsqd_channel_expired_total',
    'messages not delivered because they were older than their ttl',
    (stats) => stats.expiredCount,
  ],
  [
    'nsqd_channel_filtered_total',
    "messages skipped because they do not match the channel's filter",
    (stats) => stats.filteredCount,
    (channel, count) => channel.own.filter !== undefined || count > 0,
  ],
  [
    'nsqd_channel_missing_key_total',
    'messages without a value for order_by or fair_by',
    (stats) => stats.missingKeyCount,
    (channel) => channel.own.scheduler !== undefined,
  ],
  ['nsqd_channel_dead_total', 'messages that became dead letters', (stats) => stats.deadCount],
]

interface TopicMetricsOptions {
  /** How many topics, and how many channels, have their own series. */
  readonly limit: number
  /** Whether channels keep end-to-end latencies. */
  readonly hasLatencies: boolean
  readonly lags: Lags
  /** What the depths include for partitions without a leader. */
  readonly staleOf?: (topic: Topic) => StaleDepths | undefined
}

/** The metrics of topics and channels. They show the values of the last `refresh`. */
export class TopicMetrics {
  readonly #topics: BoundedReadings<Topic>
  readonly #channels: BoundedReadings<Channel>
  /** A channel does not know its topic. */
  readonly #topicOf = new WeakMap<Channel, Topic>()
  #topicReadings: readonly Reading<Topic>[] = []
  #channelReadings: readonly Reading<Channel>[] = []

  constructor(metrics: Metrics, { limit, hasLatencies, lags, staleOf }: TopicMetricsOptions) {
    this.#topics = new BoundedReadings(limit, {
      labels: (topic) => [topic.name],
      gauges: (topic) => {
        const stats = topic.stats()
        const depth = stats.depth + (staleOf?.(topic)?.topic ?? 0)
        return readAll(topicGauges, { ...stats, depth }, topic, lags.ofTopic(topic, stats.depth))
      },
      counters: (topic) => readAll(topicCounters, topic.stats(), topic),
      aggregatesByMax: (i) => AGGREGATED_BY_MAX.test(topicGauges[i]![0]),
    })
    this.#channels = new BoundedReadings(limit, {
      labels: (channel) => [this.#topicOf.get(channel)?.name ?? '', channel.name],
      gauges: (channel) => {
        const stats = channel.stats()
        const stale = staleOf?.(this.#topicOf.get(channel)!)?.channels.get(channel.name)
        const depth = stats.depth + (stale ?? 0)
        return readAll(channelGauges, { ...stats, depth }, channel, lags.ofChannel(channel, stats))
      },
      counters: (channel) => readAll(channelCounters, channel.stats(), channel),
      aggregatesByMax: (i) => AGGREGATED_BY_MAX.test(channelGauges[i]![0]),
    })
    register(metrics, ['topic'], topicGauges, topicCounters, () => this.#topicReadings)
    const labelNames = ['topic', 'channel']
    register(metrics, labelNames, channelGauges, channelCounters, () => this.#channelReadings)
    if (!hasLatencies) return
    metrics.histogram({
      name: 'nsqd_channel_e2e_latency_seconds',
      help: 'time from publish to FIN',
      labelNames,
      read: () => this.#latencies(),
    })
  }

  /** Reads every topic and channel once, for all metrics. */
  *refresh(topics: readonly Topic[]): Steps<void> {
    const channels: Channel[] = []
    for (const topic of topics) {
      for (const channel of topic.channels.values()) {
        this.#topicOf.set(channel, topic)
        channels.push(channel)
      }
      yield
    }
    this.#topicReadings = yield* this.#topics.read(topics)
    this.#channelReadings = yield* this.#channels.read(channels)
  }

  *#latencies(): Iterable<MetricSample<Durations>> {
    for (const { labels, item } of this.#channelReadings) {
      const total = item?.latency?.total()
      if (total !== undefined && total.count > 0) yield [labels, total]
    }
  }
}

function register<T, S>(
  metrics: Metrics,
  labelNames: string[],
  gauges: readonly MetricDefinition<T, S>[],
  counters: readonly MetricDefinition<T, S>[],
  readings: () => readonly Reading<T>[],
): void {
  for (const [i, [name, help, , isOn]] of gauges.entries()) {
    const read = (): Iterable<MetricSample> => samples(readings(), (one) => one.gauges[i]!, isOn)
    metrics.gauge({ name, help, labelNames, read })
  }
  for (const [i, [name, help, , isOn]] of counters.entries()) {
    const read = (): Iterable<MetricSample> => samples(readings(), (one) => one.counters[i]!, isOn)
    metrics.counter({ name, help, labelNames, read })
  }
}

const NO_LAG: Lag = { oldestMs: undefined, perSecond: undefined, drainMs: undefined }

function readAll<T, S>(
  definitions: readonly MetricDefinition<T, S>[],
  stats: S,
  item: T,
  lag = NO_LAG,
): readonly number[] {
  return definitions.map(([, , read]) => read(stats, item, lag))
}

function secondsOf(ms: number | undefined): number {
  return ms === undefined ? Number.NaN : ms / MS_PER_SECOND
}

function* samples<T>(
  readings: readonly Reading<T>[],
  value: (reading: Reading<T>) => number,
  isOn: (item: T, value: number) => boolean = () => true,
): Iterable<MetricSample> {
  for (const reading of readings) {
    const known = value(reading)
    const isShown = reading.item === undefined || isOn(reading.item, known)
    if (isShown && !Number.isNaN(known)) yield [reading.labels, known]
  }
}
