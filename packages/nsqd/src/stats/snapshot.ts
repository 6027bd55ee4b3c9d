import {
  type Broker,
  type ConsumerChannel,
  formatFilter,
  protectorOf,
  type Steps,
  systemMsOf,
  type Topic,
} from '@tsq/broker'
import {
  type Coordinator,
  missingPartitions,
  replicationSnapshot,
  type ReplicationView,
} from '@tsq/cluster'
import type {
  ClientSnapshot,
  FailingSchedule,
  FlowSnapshot,
  GossipView,
  LagSnapshot,
  NodeSnapshot,
  StatsSnapshot,
  TopicSnapshot,
} from '@tsq/admin/stats'
import { logLosses, processStats, type RecentWarnings } from '@tsq/daemon'
import { VERSION } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { isRestoring, partitionSnapshots, resizeSnapshot, staleDepths } from './cluster-view.ts'
import type { Lag, Lags } from './lag.ts'
import { countSchedules, hasOnlyScheduled } from '../unfinished.ts'
import type { FlowMonitor } from '../flow/monitor.ts'
import type { HttpConsumer } from '../receive/consumer.ts'
import type { SharedNames } from '../shared-topics/shared-names.ts'
import type { Session } from '../session/session.ts'
import type { DiskSpace } from './disk-space.ts'
import { httpClientSnapshot } from './http-clients.ts'
import { latencySnapshot } from './latency.ts'
import { levelOf } from './level.ts'
import { memoryStats } from './memory.ts'

/** How many unreadable segments, and how many unsaved files, `/stats` lists. */
const MAX_UNREADABLE = 10
/** The free space is read every two seconds, so a volume that works has answered within this time. */
const ANSWERING_MS = 5_000
const MAX_LARGEST = 10
/** A read or sync that takes less is not reported. */
const MIN_STALL_MS = 1_000

/** What `/stats` should leave out. */
interface StatsFilter {
  /** Only this topic, or all. */
  readonly topic: string | undefined
  /** Only channels of this name. */
  readonly channel: string | undefined
  readonly includeClients: boolean
  /** True by default. */
  readonly includeChannels?: boolean
  readonly includeMemory: boolean
  /** The texts may name any topic, user, file or server. */
  readonly includeLogTexts?: boolean
}

/** What the statistics are made from. */
export interface StatsSource {
  readonly version: string
  readonly health: string
  /** Unix seconds. */
  readonly startTime: number
  readonly broker: Broker
  readonly topics: readonly Topic[]
  readonly upMs: number
  readonly schedules: {
    readonly current: { readonly failing: readonly FailingSchedule[] } | undefined
    readonly failingQueues: readonly Omit<FailingSchedule, 'name'>[]
  }
  /** Which percentiles of end-to-end latency are reported. */
  readonly percentiles: readonly number[]
  readonly sessions: Iterable<Session>
  /** Both are absent in an embedded broker. */
  readonly httpConsumers?: Iterable<HttpConsumer>
  readonly flow?: FlowMonitor
  readonly warnings?: RecentWarnings
  readonly lags: Lags
  readonly disk: DiskSpace
  /** Undefined without auth servers. */
  readonly isAuthUnavailable?: boolean | undefined
  /** Returns the folder with the files of a restore that did not finish. */
  readonly unfinishedRestore?: () => string | undefined
  /** Absent in an embedded broker. */
  readonly sharedNames?: SharedNames
  readonly nsqFileBytes?: () => number
  readonly certificates?: NodeSnapshot['certificates']
  /** Undefined without `--replicate-to`. */
  readonly replication:
    | (ReplicationView & { readonly coordinator?: Coordinator | undefined })
    | undefined
  /** Undefined without `--gossip-address`. */
  readonly gossip: { readonly view: GossipView } | undefined
  readonly lookupds?: {
    readonly reconnectedCount: number
    readonly foreignChannels?: ReadonlySet<string> | undefined
  }
}

const MAX_FAILING = 100
const SUBSCRIBED_STATES = { init: 0, subscribed: 3, closing: 4 } as const

/**
 * `/stats?format=json`, with its keys in nsqd's order. The lists of topics and clients are read while they are
 * iterated, which may be done in steps, but only once.
 *
 * @param removedFiles the result of {@link findRemovedFiles}.
 */
export function statsSnapshot(
  source: StatsSource,
  filter: StatsFilter,
  removedFiles: readonly string[] = [],
): StatsInSteps {
  const { version, health, startTime, replication, gossip } = source
  const chosen =
    filter.topic === undefined
      ? source.topics
      : source.topics.filter((topic) => topic.name === filter.topic)
  const failing = filter.topic === undefined ? failingIn(source.schedules) : []
  const reconnected = source.lookupds?.reconnectedCount ?? 0
  const isUnknown = filter.topic !== undefined && chosen.length === 0
  return {
    version,
    health,
    start_time: startTime,
    topics: isUnknown ? null : topicSnapshots(chosen, source, filter),
    ...(filter.includeMemory ? { memory: memoryStats() } : {}),
    producers: filter.includeClients && !isUnknown ? producers(source.sessions, filter) : null,
    ...(filter.includeMemory ? { node: nodeSnapshot(source, filter, removedFiles) } : {}),
    ...(source.flow && { flow: source.flow.snapshots(filter.topic) }),
    ...(replication === undefined ? {} : { replication: replicationSnapshot(replication) }),
    ...(gossip === undefined ? {} : { gossip: gossip.view }),
    ...(reconnected > 0 && { reconnected_lookupds: reconnected }),
    ...(failing.length > 0 && { failing_schedules: failing.slice(0, MAX_FAILING) }),
  }
}

function* topicSnapshots(
  topics: readonly Topic[],
  source: StatsSource,
  filter: StatsFilter,
): Iterable<TopicSnapshot | undefined> {
  const clients = filter.includeClients ? clientsByChannel(source, filter) : undefined
  for (const topic of topics) yield topicSnapshot(topic, clients, source, filter)
}

/** For each channel, the functions that describe its consumers. */
type Clients = Map<ConsumerChannel, (() => ClientSnapshot)[]>

function clientsByChannel(
  { sessions, httpConsumers = [] }: StatsSource,
  { topic }: StatsFilter,
): Clients {
  const found: Clients = new Map()
  const add = (channel: ConsumerChannel, describe: () => ClientSnapshot): void => {
    found.getOrInsert(channel, []).push(describe)
  }
  for (const session of sessions) {
    const { channel } = session.subscriber
    if (channel !== undefined) add(channel, () => clientSnapshot(session, topic))
  }
  for (const consumer of httpConsumers) add(consumer.channel, () => httpClientSnapshot(consumer))
  return found
}

function topicSnapshot(
  topic: Topic,
  clients: Clients | undefined,
  { broker, percentiles, lags, replication, sharedNames }: StatsSource,
  filter: StatsFilter,
): TopicSnapshot | undefined {
  const named = [...topic.channels.values()]
    .filter((channel) => filter.channel === undefined || channel.name === filter.channel)
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
  if (filter.channel !== undefined && named.length === 0) return undefined
  const stats = topic.stats()
  const partitions = topic.router && partitionSnapshots(replication?.coordinator, topic, lags)
  const stale = staleDepths(replication?.coordinator, topic)
  const resize = topic.router && resizeSnapshot(replication?.coordinator, topic)
  const missing = missingPartitions(broker, topic)
  const { includeChannels = true } = filter
  const { fingerprint } = topic.settings
  const schedules = countSchedules(topic)
  const missingIds = topic.parts.reduce((sum, { intake }) => sum + intake.missingIdCount, 0)
  return {
    topic_name: topic.name,
    channels: (includeChannels ? named : []).map((channel) => {
      const counts = channel.stats()
      const isDeclared =
        topic.settings.isDeclared && topic.settings.declaredFor(channel.name) !== undefined
      const staleDepth = stale?.channels.get(channel.name) ?? 0
      return {
        channel_name: channel.name,
        depth: counts.depth + staleDepth,
        backend_depth: counts.backendDepth,
        in_flight_count: counts.inFlightCount,
        deferred_count: counts.deferredCount,
        message_count: counts.messageCount,
        ...(counts.zoneLocalCount > 0 ? { zone_local_msg_count: counts.zoneLocalCount } : {}),
        ...(counts.regionLocalCount > 0 ? { region_local_msg_count: counts.regionLocalCount } : {}),
        ...(counts.globalCount > 0 ? { global_msg_count: counts.globalCount } : {}),
        requeue_count: counts.requeueCount,
        timeout_count: counts.timeoutCount,
        ...(counts.leasedCount > 0 ? { leased_count: counts.leasedCount } : {}),
        ...(counts.heldCount > 0 ? { held_count: counts.heldCount } : {}),
        ...(counts.missingKeyCount > 0 ? { missing_key_count: counts.missingKeyCount } : {}),
        ...(channel.settings.filter.length > 0 && {
          filter: formatFilter(channel.settings.filter),
          filtered_count: counts.filteredCount,
        }),
        ...(counts.expiredCount > 0 ? { expired_count: counts.expiredCount } : {}),
        ...(counts.deadCount > 0 ? { dead_count: counts.deadCount } : {}),
        ...(stale && { stale_depth: staleDepth }),
        ...protectionOf(protectorOf(broker, topic, channel)),
        ...(isDeclared && { declared: true }),
        client_count: channel.subscribers.length,
        clients:
          clients === undefined ? null : (clients.get(channel) ?? []).map((describe) => describe()),
        paused: channel.isPaused,
        e2e_processing_latency: latencySnapshot([channel], percentiles),
        lag: lagSnapshot(lags.ofChannel(channel, counts)),
      }
    }),
    depth: stats.depth + (stale?.topic ?? 0),
    backend_depth: stats.backendDepth,
    message_count: stats.messageCount,
    message_bytes: stats.messageBytes,
    ...(stats.refusedCount > 0 ? { refused_count: stats.refusedCount } : {}),
    paused: topic.isPaused,
    ...(stats.duplicateCount > 0 ? { duplicate_count: stats.duplicateCount } : {}),
    ...(stats.unmatchedCount > 0 ? { unmatched_count: stats.unmatchedCount } : {}),
    ...(missingIds > 0 ? { missing_id_count: missingIds } : {}),
    e2e_processing_latency: latencySnapshot(topic.channels.values(), percentiles),
    lag: lagSnapshot(lags.ofTopic(topic, stats.depth)),
    ...levelOf(topic),
    ...(replication === undefined ? {} : { replicated: replication.isReplicated(topic.name) }),
    ...(fingerprint !== undefined && { settings_fingerprint: fingerprint }),
    ...(fingerprint !== undefined && includeChannels && { setting_hashes: topic.settings.hashes }),
    ...(schedules > 0 && { schedule_count: schedules }),
    ...(hasOnlyScheduled(topic) && { only_scheduled: true }),
    ...(topic.isUnlisted && { unlisted: true }),
    ...(sharedNames?.has(topic.name) === true && { for_all_nodes: true }),
    ...(stale && { stale_depth: stale.topic }),
    ...(partitions === undefined ? {} : { partitions }),
    ...(resize && { resize }),
    ...deletedEarlyOf(topic),
    ...(isRestoring(replication?.coordinator, topic) && { restoring: true }),
    ...(missing !== undefined && { missing_partitions: missing }),
    ...protectionOf(protectorOf(broker, topic)),
    ...formerSettingsOf(broker, topic),
  }
}

function protectionOf(protector: string | undefined): Pick<TopicSnapshot, 'protected_by'> {
  return protector === undefined ? {} : { protected_by: protector }
}

function formerSettingsOf(broker: Broker, { name }: Topic): Pick<TopicSnapshot, 'former_settings'> {
  const former = broker.formerSettings.of(name)
  if (former === undefined) return {}
  const ageMs = Math.max(Math.round(broker.clock.wallMs() - former.deletedAtMs), 0)
  const { settings, channels = [] } = former
  return { former_settings: { deleted_age_ms: ageMs, settings, channels } }
}

function deletedEarlyOf({ parts }: Topic): Pick<TopicSnapshot, 'deleted_early'> {
  const deletions = parts.flatMap(({ retention }) => retention.earlyDeletion ?? [])
  if (deletions.length === 0) return {}
  return {
    deleted_early: {
      until_ms: Math.ceil(Math.max(...deletions.map(({ untilMs }) => untilMs))),
      history: deletions.some(({ losesHistory }) => losesHistory),
      ids: deletions.some(({ losesIds }) => losesIds),
    },
  }
}

function lagSnapshot({ oldestMs, perSecond, drainMs }: Lag): LagSnapshot {
  return {
    oldest_ms: oldestMs ?? null,
    depth_per_second: perSecond === undefined ? null : Math.round(perSecond * 100) / 100,
    drains_in_ms: drainMs === undefined || drainMs === Infinity ? null : Math.round(drainMs),
  }
}

/** Looking at a volume that hangs would block the process. */
function isAnswering({ broker, disk }: StatsSource): boolean {
  return Math.max(disk.ageMs ?? 0, broker.logContext.openFiles.stalledMs) < ANSWERING_MS
}

/** Finds the segments that another program has removed. Each step may list a topic's folder. */
export function* findRemovedFiles(source: StatsSource): Steps<string[]> {
  const found: string[][] = []
  for (const { parts } of source.topics) {
    if (!isAnswering(source)) break
    for (const { log, isExiting } of parts) if (!isExiting) found.push(log.findRemovedFiles())
    yield
  }
  return found.flat()
}

function nodeSnapshot(
  source: StatsSource,
  { includeLogTexts }: StatsFilter,
  removedFiles: readonly string[],
): NodeSnapshot {
  const {
    broker,
    topics,
    disk,
    upMs,
    certificates = [],
    isAuthUnavailable,
    unfinishedRestore,
    nsqFileBytes,
    flow,
  } = source
  const { ageMs } = disk
  const fullInMs = disk.fullInMs(broker.reserve.bytes)
  const denials = flow?.refusals.denials
  const refused = flow?.refusals.connections ?? []
  const { lostMessages } = broker.logContext.metrics
  const { lostLines, problem } = logLosses()
  const stalledMs = Math.round(broker.logContext.openFiles.stalledMs)
  const unreadable = broker.unreadableSegments().slice(0, MAX_UNREADABLE)
  const unsaved = unsavedFiles(broker)
  const errorCode = codeOf(broker.failure())
  const { freeInodes } = disk
  const deletedTopics = broker.autoCreatesTopics ? [] : (source.sharedNames?.deletedTopics ?? [])
  const nsqBytes = isAnswering(source) ? (nsqFileBytes?.() ?? 0) : 0
  const parts = topics.flatMap((topic) => topic.parts)
  const truncated = removedFiles
    .concat(parts.flatMap(({ log }) => log.truncatedFiles))
    .slice(0, MAX_UNREADABLE)
  const logged = source.warnings?.lines.map(({ text, ...line }) =>
    includeLogTexts === true ? { ...line, text } : line,
  )
  const staging = unfinishedRestore?.()
  const foreign = [...(source.lookupds?.foreignChannels ?? [])]
  return {
    tsq_version: VERSION,
    memory_bytes: processStats().residentBytes,
    disk_bytes: parts.reduce((sum, { log }) => sum + log.diskBytes, 0),
    disk_free_bytes: disk.free ?? null,
    disk_size_bytes: disk.size ?? null,
    largest_topics: largestTopics(topics),
    ...(nsqBytes > 0 && { nsq_file_bytes: nsqBytes }),
    ...(broker.deletedChannels.length > 0 && { deleted_channels: [...broker.deletedChannels] }),
    ...(foreign.length > 0 && { foreign_channels: foreign }),
    ...(deletedTopics.length > 0 && { deleted_topics: deletedTopics }),
    disk_reserve_bytes: broker.reserve.bytes,
    disk_full: isFull(broker.failure()),
    ...(errorCode !== '' && { disk_error_code: errorCode }),
    ...(freeInodes !== undefined && { disk_free_inodes: freeInodes }),
    ...(disk.isReadOnly && { disk_read_only: true }),
    ...(ageMs !== undefined && { disk_age_ms: ageMs }),
    ...(fullInMs !== undefined && { disk_full_in_ms: fullInMs }),
    ...(isAuthUnavailable === true && { auth_unavailable: true }),
    ...(lostLines > 0 && { log_lost_line_count: lostLines }),
    ...(problem !== undefined && { log_error: problem }),
    ...(denials && { denied_clients: denials }),
    ...(refused.length > 0 && { refused_connections: refused }),
    ...(logged && { logged }),
    ...(certificates.length > 0 && { certificates }),
    time_ms: Math.round(systemMsOf(broker.clock)),
    up_ms: Math.round(upMs),
    ...(lostMessages > 0 && { lost_message_count: lostMessages }),
    ...(truncated.length > 0 && { truncated_segments: truncated }),
    ...(unreadable.length > 0 && { unreadable_segments: unreadable }),
    ...(unsaved.length > 0 && { unsaved_files: unsaved }),
    ...(staging !== undefined && { unfinished_restore: staging }),
    ...(stalledMs >= MIN_STALL_MS && { disk_stalled_ms: stalledMs }),
    ack_after: broker.logContext.options.ackAfter,
    ...(!broker.autoCreatesTopics && { auto_create_topics: false }),
    ...(broker.isDraining && { draining: true }),
  }
}

function largestTopics(topics: readonly Topic[]): NodeSnapshot['largest_topics'] {
  return topics
    .map((topic) => ({
      topic,
      bytes: topic.parts.reduce((sum, { log }) => sum + log.diskBytes, 0),
    }))
    .filter(({ bytes }) => bytes > 0)
    .toSorted((a, b) => b.bytes - a.bytes)
    .slice(0, MAX_LARGEST)
    .map(({ topic: { name, own, parts }, bytes }) => ({
      topic: name,
      bytes,
      kept_bytes: parts.reduce((sum, { cleaner }) => sum + cleaner.keptBytes, 0),
      kept_by: own.retention.isOn ? own.retention.longestSetting : '',
    }))
}

function unsavedFiles(broker: StatsSource['broker']): NonNullable<NodeSnapshot['unsaved_files']> {
  const files = []
  for (const { name: topic, parts } of broker.list()) {
    for (const { saver } of parts) {
      for (const [what, error] of saver.unsaved) {
        files.push({ topic, what, error: error.message, code: codeOf(error) })
        if (files.length === MAX_UNREADABLE) return files
      }
    }
  }
  return files
}

function codeOf(error: NodeJS.ErrnoException | undefined): string {
  return error?.code ?? ''
}

function producers(
  sessions: Iterable<Session>,
  filter: StatsFilter,
): Iterable<ClientSnapshot> | null {
  const found = [...sessions].filter(({ publishTargets }) => publishTargets.counts.length > 0)
  return found.length === 0 ? null : clientSnapshots(found, filter.topic)
}

function* clientSnapshots(
  sessions: readonly Session[],
  topic: string | undefined,
): Iterable<ClientSnapshot> {
  for (const session of sessions) yield clientSnapshot(session, topic)
}

function clientSnapshot(session: Session, topic: string | undefined): ClientSnapshot {
  const { identity, subscriber } = session
  const { tls, compression } = session.layers
  const counts = session.publishTargets.counts
    .filter(([name]) => topic === undefined || name === topic)
    .map(([name, count]) => ({ topic: name, count }))
  return {
    client_id: identity.clientId,
    hostname: identity.hostname,
    version: 'V2',
    remote_address: session.remoteAddress,
    state: SUBSCRIBED_STATES[session.state],
    ready_count: subscriber.readyCount,
    in_flight_count: subscriber.inFlight + subscriber.inFlightElsewhere,
    message_count: subscriber.messageCount,
    finish_count: subscriber.finishCount,
    requeue_count: subscriber.requeueCount,
    connect_ts: Math.floor(session.connectedAtMs / 1000),
    sample_rate: identity.sampleRate,
    deflate: compression === 'deflate',
    snappy: compression === 'snappy',
    user_agent: identity.userAgent,
    ...authSnapshot(session),
    topology_zone: identity.topologyZone,
    topology_region: identity.topologyRegion,
    ...(counts.length > 0 ? { pub_counts: counts } : {}),
    tls: tls !== undefined,
    tls_cipher_suite: tls?.cipherSuite ?? '',
    tls_version: tls?.version ?? '',
    tls_negotiated_protocol: '',
    tls_negotiated_protocol_is_mutual: tls !== undefined,
  }
}

/** Leaves out what is empty. */
function authSnapshot({ auth }: Session): Partial<ClientSnapshot> {
  const grant = auth?.grant
  if (grant === undefined) return {}
  const { identity, identityUrl } = grant
  return {
    authed: true,
    ...(identity === '' ? {} : { auth_identity: identity }),
    ...(identityUrl === '' ? {} : { auth_identity_url: identityUrl }),
  }
}

/** A snapshot whose lists are produced lazily. Topics that the filter excludes are undefined. */
export interface StatsInSteps extends Omit<StatsSnapshot, 'topics' | 'producers' | 'flow'> {
  readonly flow?: Iterable<FlowSnapshot | undefined> | undefined
  readonly topics: Iterable<TopicSnapshot | undefined> | null
  readonly producers: Iterable<ClientSnapshot> | null
}

function failingIn({ current, failingQueues }: StatsSource['schedules']): FailingSchedule[] {
  const ofQueues = failingQueues.map((one) => ({ ...one, name: one.topic, of_queue: true }))
  return [...ofQueues, ...(current?.failing ?? [])]
}
