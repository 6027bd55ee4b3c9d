import path from 'node:path'

import { type ChannelName, isEphemeralName, isRecordTopic, type TopicName } from '@tsq/protocol'

import { isKeptTopic } from './base/dead-letter-names.ts'
import type { Channel } from './channel/channel.ts'
import { Alarms } from './time/alarms.ts'
import { Checkpointer } from './part/checkpointer.ts'
import { type Clock, GuardedClock } from './time/clock.ts'
import { Compactor } from './compaction/compactor.ts'
import { DiskPressure } from './compaction/disk-pressure.ts'
import { DiskReserve, FOR_DEAD_LETTERS } from './compaction/disk-reserve.ts'
import type { Replicator } from './log/replicator.ts'
import type { ChannelLimits } from './channel/host.ts'
import type { HoldingSender, LeaseRoute } from './channel/consumers/lease-route.ts'
import { MemoryLimits } from './publishing/memory-limits.ts'
import { INDEX_SHARE } from './channel/order/index-memory.ts'
import { MAX_HELD } from './channel/order/indexer.ts'
import { recoverDeadLetters } from './dead/recovery.ts'
import { passDeadLimits, sourceOfDeadLetters } from './topic/dead-letter-source.ts'
import type { CatalogHooks, TopicWatcher } from './topic/observers.ts'
import { ReplicatedTopics } from './topic/replicated-topics.ts'
import { Topic, type TopicHost } from './topic/topic.ts'
import type { TopicPart } from './topic/part.ts'
import { logUnsaved, lostChangesOf } from './topic/unsaved-at-close.ts'
import { ChunkPool } from './log/memory/chunk-pool.ts'
import { BlockingSyncs } from './log/disk/blocking-syncs.ts'
import { DiskHealth, probeWith } from './log/disk/disk-health.ts'
import { LogMetrics } from './log/metrics.ts'
import type { LogFiles } from './log/files.ts'
import { DiskRetryQueue } from './log/disk/disk-retry-queue.ts'
import { OpenFiles } from './log/disk/open-files.ts'
import { Limiter } from './log/disk/limiter.ts'
import type { UnreadableSegment } from './log/reading/read-failures.ts'
import {
  FILE_SYNCS_PER_SECOND,
  PacedSyncs,
  SUCCESSOR_SYNCS_PER_SECOND,
} from './log/sync/paced-syncs.ts'
import type { LogContext } from './log/context.ts'
import type { Logger } from './base/logger.ts'
import { BROKER_DEFAULTS, type BrokerOptions } from './settings/options.ts'
import { diskFailure, PublishFailure } from './log/outcomes.ts'
import { FORMER_SETTINGS_FILE, FormerSettings } from './settings/former-settings.ts'
import { TopicRules } from './settings/rules.ts'
import { TopicSettings } from './settings/topic-settings.ts'
import type { TopicFolder } from './storage/topic-folder.ts'
import { startingEpoch } from './storage/id-ranges.ts'
import { TopicFolders } from './storage/topic-folders.ts'
import { Turn } from './time/turn.ts'
import { recoverRecords } from './finished/recovery.ts'

const MAX_DELETED_CHANNELS = 100
const PROBE_FILE = 'topics/.probe'
const DEFECT_INTERVAL_MS = 1_000
const CLOSED_AT_ONCE = 32

/** The topic parts that were restored from one node's stream, or those of a shard. */
interface Mount {
  delete(name: string): void
  close(): Promise<void>
}

/**
 * Owns all topics and their shared resources: memory, files, timers and the turn. The file system, clock and randomness
 * are injected, so a broker runs in a daemon, embedded in a program or in a test.
 */
export class Broker implements TopicHost {
  readonly clock: Clock
  readonly random: () => number
  readonly turn: Turn
  readonly alarms: Alarms
  readonly checkpointer: Checkpointer
  readonly compactor: Compactor
  readonly reserve: DiskReserve
  readonly logContext: LogContext
  readonly channelLimits: ChannelLimits
  readonly memoryLimits: MemoryLimits
  readonly topicRules: TopicRules
  readonly formerSettings: FormerSettings
  /** The last durable channels that this process has deleted, as `topic/channel`. Another node may have missed that. */
  readonly deletedChannels: string[] = []
  readonly autoCreatesTopics: boolean
  readonly nodeId: number
  readonly logger: Logger
  readonly replicator: Replicator | undefined
  readonly replicated: ReplicatedTopics
  /** The logs that are open besides the node's own topics: one entry per restored stream and per shard. */
  readonly mounts = new Set<Mount>()
  watcher: TopicWatcher | undefined
  catalog: CatalogHooks | undefined
  /** Called when a log of a topic has got its `schedules`, or has been opened with them. */
  onSchedules: ((topic: Topic) => void) | undefined
  onSubscribed: TopicHost['onSubscribed']
  /** Opens the route on which one holder's leases reach the logs that other nodes serve. */
  leaseRoute:
    | ((topic: Topic, channel: Channel, sender: HoldingSender) => LeaseRoute | undefined)
    | undefined
  readonly #folders: TopicFolders
  readonly #topics = new Map<TopicName, Topic>()
  /** Kept sorted by name, because sorting thousands of topics for every request is too slow. */
  readonly #sorted: Topic[] = []
  readonly #byTopic = new Map<Topic, TopicFolder>()
  readonly #newTopicChannels: readonly ChannelName[]
  readonly #uncleanStops: number
  #nextDefectMs = 0
  #isOpening = false
  /** While draining, publishes are refused. */
  isDraining = false
  readonly kind = 'own'
  isStopping = false
  isUnreachable = false
  /** After {@link close}: the new channels and settings that could not be saved. */
  lostChanges: readonly string[] = []

  /**
   * Opens the data at `options.dataPath`, which the caller has locked.
   *
   * @param context the injected dependencies. `random` returns numbers in [0, 1). With a `replicator`, replicated topics stay
   * closed until `replicated.open()`. Brokers in one process can share a `pool`.
   * @throws file system errors.
   * @throws {SettingsError} if `options.topics` is invalid.
   * @throws {NewerFormat} if the data was written in a format that this version would misread.
   */
  constructor(
    options: BrokerOptions,
    context: {
      files: LogFiles
      clock: Clock
      random: () => number
      logger: Logger
      replicator?: Replicator | undefined
      pool?: ChunkPool | undefined
      /** The total memory of the machine or container. */
      memoryBytes?: number
      /** Whether a new data path may replace a lost one, whose message ids it must then avoid. */
      avoidsEarlierIds?: boolean
      /** Whether `files` keeps nothing beyond the process, so that syncs would only cost time. */
      isInMemory?: boolean
    },
  ) {
    const { files, memoryBytes = Infinity } = context
    const onDefect = (error: unknown): void => this.onDefect(error)
    const clock = new GuardedClock(context.clock, onDefect)
    this.clock = clock
    this.random = context.random
    this.logger = context.logger
    const { replicator } = context
    this.replicator = replicator
    // The turn catches its members' exceptions itself, so it gets the unguarded clock.
    this.turn = new Turn(context.clock, onDefect)
    this.alarms = new Alarms(clock, onDefect)
    this.compactor = new Compactor(clock, onDefect)
    this.nodeId = options.nodeId
    this.checkpointer = new Checkpointer(clock, onDefect)
    // Checked when the options were read.
    this.#newTopicChannels = options.newTopicChannels as readonly ChannelName[]
    this.channelLimits = {
      maxMsgTimeoutMs: options.maxMsgTimeoutMs,
      maxReqTimeoutMs: options.maxReqTimeoutMs,
      maxChannelConsumers: options.maxChannelConsumers,
      memQueueSize: options.memQueueSize,
      maxHeld: MAX_HELD,
      indexMemory: { bytes: 0, users: 0, maxBytes: memoryBytes * INDEX_SHARE },
      prefersNear: options.prefersNear,
      hasLocalHolders: options.hasLocalHolders,
      latencyWindowMs:
        options.e2eLatencyPercentiles.length > 0 ? options.e2eLatencyWindowMs : undefined,
    }
    this.memoryLimits = new MemoryLimits(options, memoryBytes, this.logger)
    this.topicRules = new TopicRules(
      options.topics,
      options,
      replicator !== undefined,
      options.migrateChannel,
    )
    for (const text of this.topicRules.warnings) this.logger.warn(text)
    this.autoCreatesTopics = options.autoCreateTopics ?? true
    const formerFile = path.join(options.dataPath, FORMER_SETTINGS_FILE)
    this.formerSettings = new FormerSettings(formerFile, { files, clock, logger: this.logger })
    const maxOpenFiles = options.maxOpenFiles || BROKER_DEFAULTS.maxOpenFiles
    const openFiles = new OpenFiles(files, maxOpenFiles, onDefect, clock)
    this.logContext = {
      pool: context.pool ?? new ChunkPool(options.tailBytes),
      openFiles,
      clock,
      metrics: new LogMetrics(),
      disk: new DiskHealth(
        clock,
        probeWith(files, path.join(options.dataPath, PROBE_FILE)),
        onDefect,
      ),
      retryQueue: new DiskRetryQueue(clock),
      fileSyncs: new PacedSyncs(clock, openFiles.backgroundSyncs, FILE_SYNCS_PER_SECOND),
      successorSyncs: new PacedSyncs(clock, new Limiter(1), SUCCESSOR_SYNCS_PER_SECOND),
      blockingSyncs: options.blockingSync ? new BlockingSyncs(this.turn) : undefined,
      options: {
        ackAfter: options.ackAfter,
        maxBytesPerFile: options.maxBytesPerFile,
        syncEvery: options.syncEvery,
        syncTimeoutMs: options.syncTimeoutMs,
        tailBytes: options.tailBytesPerTopic,
        padding: options.padding,
        isInMemory: context.isInMemory === true,
      },
    }
    this.reserve = new DiskReserve(options, this.logContext, this.compactor, this.logger)
    this.#folders = new TopicFolders(
      files,
      options.dataPath,
      // Otherwise, after a power cut, the replica could have newer topic and channel metadata than this disk.
      options.ackAfter === 'fsync' || replicator !== undefined,
      (name, last) =>
        replicator?.isReplicated(name) === true ? replicator.nextEpoch(last) : last + 1,
      this.logContext.fileSyncs,
    )
    this.#uncleanStops = this.#folders.begin((label) => replicator?.keepsRunLabel?.(label) === true)
    if (this.#uncleanStops > 0)
      this.logger.warn('unclean shutdown detected on this data path', { about: 'crash' })
    this.#watchDisk(options.dataPath)
    this.replicated = new ReplicatedTopics(this, this.#folders, {
      folders: this.#byTopic,
      open: (folder) => this.#open(folder, this.#uncleanStops),
      recover: () => this.#recoverDeadLetters(),
      forget: (topic) => this.#forget(topic),
      close: (topic) => this.#close(topic),
    })
    const damaged = (text: string): void => this.logger.error(text)
    const epoch = context.avoidsEarlierIds === true ? startingEpoch(this.random()) : 0
    // Dead letters and records are local if their topic is, so that topic is opened first.
    for (const folder of this.#folders.open(damaged, epoch).toSorted(sourcesFirst)) {
      if (!this.replicated.addIfReplicated(folder)) this.#open(folder, this.#uncleanStops)
    }
    this.#recoverDeadLetters()
    this.reserve.start()
  }

  /**
   * Tells the broker whether clients can connect. No lease expires while they cannot, and each gets
   * a whole period once they can.
   */
  setReachable(isReachable: boolean): void {
    this.isUnreachable = !isReachable
    if (isReachable) for (const { own } of this.#sorted) own.gate.resumeLeases()
  }

  get size(): number {
    return this.#topics.size
  }

  /** Sorted by name. */
  list(): Topic[] {
    return [...this.#sorted]
  }

  /** The index of this topic in the sorted list, or where to insert it. */
  #indexOf(name: string): number {
    let from = 0
    let to = this.#sorted.length
    while (from < to) {
      const middle = (from + to) >>> 1
      if (this.#sorted[middle]!.name < name) from = middle + 1
      else to = middle
    }
    return from
  }

  find(name: string): Topic | undefined {
    return this.#topics.get(name as TopicName)
  }

  /** The settings of a topic, or those that it would be created with. */
  settingsOf(name: string): TopicSettings {
    return this.find(name)?.settings ?? new TopicSettings(name, this.topicRules, undefined)
  }

  /** Whether HTTP publishes to a topic, which need not exist, keep the trace context of their request. */
  keepsTraces(name: TopicName): boolean {
    const topic = this.find(name)
    if (topic !== undefined) return topic.own.keepsTraces
    return this.settingsOf(name).forTopic().traceHeaders
  }

  /** The `max_delay` of a topic that may not exist yet. */
  maxDelayOf(name: string): number {
    const topic = this.find(name)
    if (topic !== undefined) return topic.own.maxDelayMs
    return this.settingsOf(name).forTopic().maxDelayMs
  }

  /**
   * Returns the topic, and creates it if there is none.
   *
   * @param isUnlisted applies to a new topic, unless it is ephemeral or replicated.
   * @throws {PublishFailure} if the topic cannot be created.
   */
  topic(name: TopicName, isUnlisted = false): Topic {
    const known = this.#topics.get(name)
    if (known !== undefined) return known
    return this.#create(name, this.refusal, isUnlisted)
  }

  /** Like {@link topic}, for a publish or a subscription, which may not be allowed to create it. */
  topicForClient(name: TopicName, isUnlisted = false): Topic {
    const known = this.#topics.get(name)
    if (known !== undefined) return known
    this.checkExists(name)
    return this.#create(name, this.refusal, isUnlisted)
  }

  /** Like {@link topicForClient}, for a publisher of events, whose topic is synced or replicated by default. */
  topicForEvents(name: TopicName): Topic {
    const topic = this.topicForClient(name)
    if (topic.own.level.hasEvents) return topic
    topic.own.markEvents()
    this.replicated.raiseIfWanted(topic)
    passDeadLimits(this, topic)
    return topic
  }

  /** @throws {PublishFailure} if the topic has to be created on purpose, and has not been. */
  checkExists(name: TopicName): void {
    if (this.autoCreatesTopics || this.#topics.has(name) || isEphemeralName(name)) return
    // While the replicated topics are closed, it is unknown which exist, and none can be created.
    if (this.#whyClosed(name) !== undefined || this.catalog?.has(name) === true) return
    if (sourceOfDeadLetters(this, name) !== undefined) return
    const { settings, channels = [] } = this.formerSettings.of(name) ?? {}
    const andChannels = channels.length === 0 ? '' : ` and channels: ${channels.join(' ')}`
    const next =
      settings === undefined
        ? `run "tsq topic create ${name}"`
        : `it was deleted, so restore its backup, or stop its producers and create it with "tsq topic set" and its former settings: ${settings.join(' ')}${andChannels}`
    throw new PublishFailure(
      'no_topic',
      `topic ${name} does not exist, and nsqd runs with --auto-create-topics=false: ${next}`,
    )
  }

  /** Like {@link topic}, for a topic that nsqd needs itself. Also works while draining. */
  internalTopic(name: TopicName): Topic {
    return this.#topics.get(name) ?? this.#create(name, this.ownRefusal)
  }

  deadTopic(name: TopicName): TopicPart {
    // A new topic's files must not take the last blocks, which compaction needs.
    if (!this.#topics.has(name)) this.reserve.admit(0, FOR_DEAD_LETTERS)
    return this.internalTopic(name).own
  }

  recordTopic(name: TopicName, _: number, hasResults: boolean): TopicPart | undefined {
    const known = this.#topics.get(name)
    // The topic may be among those that are about to be opened.
    if (known === undefined && this.#isOpening) return undefined
    if (known !== undefined) return known.own
    if (hasResults) this.reserve.admitRecord(0)
    return this.#create(name, hasResults ? this.ownRefusal : this.recordRefusal).own
  }

  partsOf(name: string): readonly TopicPart[] | undefined {
    return this.find(name)?.parts
  }

  sourceOfRecords(name: TopicName): Topic | undefined {
    return sourceOfDeadLetters(this, name)?.topic
  }

  #create(name: TopicName, hostRefusal: PublishFailure | undefined, isUnlisted = false): Topic {
    if (hostRefusal !== undefined) throw hostRefusal
    const refusal = this.#whyClosed(name)
    if (refusal !== undefined) throw new PublishFailure('replication', refusal)
    this.logger.info(`TOPIC(${name}): created`)
    try {
      const topic = isEphemeralName(name)
        ? this.#add(new Topic(name, this, undefined, this.#folders.ephemeralEpoch(), 0))
        : this.#open(this.#makeFolder(name), 0)
      this.replicated.raiseIfWanted(topic)
      topic.settings.isUnlisted = isUnlisted && !topic.isEphemeral && !topic.isReplicated
      if (topic.isUnlisted) topic.own.saver.saveSettings()
      this.watcher?.topicCreated(topic)
      if (topic.isEphemeral) return topic
      this.catalog?.topicCreated(topic)
      if (isRecordTopic(name)) return topic
      if (topic.router === undefined) for (const one of this.#newTopicChannels) topic.channel(one)
      return topic
    } catch (error) {
      this.logger.error(`TOPIC(${name}): failed to create topic - ${(error as Error).message}`, {
        about: 'disk',
      })
      const reason = error instanceof PublishFailure ? error.reason : 'disk'
      throw new PublishFailure(reason, (error as Error).message, { cause: error })
    }
  }

  #whyClosed(name: TopicName): string | undefined {
    return this.replicates(name) ? this.replicator!.closedBecause : undefined
  }

  #makeFolder(name: TopicName): TopicFolder {
    this.logContext.retryQueue.finish(removalOf(name))
    const create = (): TopicFolder => this.#folders.create(name, this.nodeId)
    try {
      return create()
    } catch (error) {
      if (!this.logContext.disk.makeRoomAfter(error as Error)) throw error
      return create()
    }
  }

  #open(folder: TopicFolder, uncleanStops: number): Topic {
    this.#isOpening = true
    try {
      const topic = new Topic(folder.name, this, folder, folder.epoch, uncleanStops)
      this.#byTopic.set(topic, folder)
      return this.#add(topic)
    } finally {
      this.#isOpening = false
    }
  }

  #add(topic: Topic): Topic {
    this.#topics.set(topic.name, topic)
    this.#sorted.splice(this.#indexOf(topic.name), 0, topic)
    passDeadLimits(this, topic)
    if (topic.own.schedules !== undefined) this.onSchedules?.(topic)
    return topic
  }

  /** Returns false if there was no such topic. */
  delete(name: string): boolean {
    const topic = this.find(name)
    if (topic === undefined) return false
    const folder = this.#byTopic.get(topic)
    this.#forget(topic)
    topic.exit()
    this.replicator?.raised?.names.delete(name)
    passDeadLimits(this, topic)
    const error =
      folder &&
      this.logContext.retryQueue.attempt(removalOf(name), () => this.#folders.remove(folder))
    if (error !== undefined) {
      this.logger.error(
        `TOPIC(${name}): failed to remove its files, will retry - ${error.message}`,
        { about: 'disk' },
      )
    }
    this.logger.info(`TOPIC(${name}): deleted`)
    this.formerSettings.topicDeleted(topic)
    for (const mount of this.mounts) mount.delete(name)
    this.watcher?.topicDeleted(topic)
    return true
  }

  /** Why the files of a deleted topic are still there, until a retry succeeds. */
  removalError(name: string): Error | undefined {
    return this.logContext.retryQueue.errorOf(removalOf(name))
  }

  #recoverDeadLetters(): void {
    if (this.#uncleanStops === 0) return
    const parts = this.#sorted.map(({ own }) => own)
    recoverRecords(parts)
    recoverDeadLetters(parts)
  }

  #forget(topic: Topic): void {
    this.#topics.delete(topic.name)
    this.#sorted.splice(this.#indexOf(topic.name), 1)
    for (const log of topic.own.channels.values()) this.checkpointer.drop(log)
    this.#byTopic.delete(topic)
  }

  // ---- Callbacks from topics ------------------------------------------------------------------------------------

  replicates(name: TopicName): boolean {
    return this.replicated.has(name)
  }

  schedulesOpened(name: TopicName): void {
    const topic = this.find(name)
    if (topic !== undefined) this.onSchedules?.(topic)
  }

  topicListed(topic: Topic): void {
    this.watcher?.topicCreated(topic)
  }

  settingsChanged(topic: Topic): void {
    this.replicated.raiseIfWanted(topic)
    this.formerSettings.settingsChanged(topic)
    passDeadLimits(this, topic)
  }

  channelCreated(topic: Topic, channel: Channel): void {
    passDeadLimits(this, topic, [channel])
    this.watcher?.channelCreated(topic, channel)
  }

  channelDeleted(topic: Topic, channel: Channel): void {
    passDeadLimits(this, topic, [channel])
    this.watcher?.channelDeleted(topic, channel)
    if (topic.isEphemeral || isEphemeralName(channel.name)) return
    this.deletedChannels.push(`${topic.name}/${channel.name}`)
    if (this.deletedChannels.length > MAX_DELETED_CHANNELS) this.deletedChannels.shift()
  }

  /** Logs an internal error, at most once a second, because the same bug may recur in every turn. */
  onDefect(error: unknown): void {
    const now = this.clock.now()
    if (now < this.#nextDefectMs) return
    this.#nextDefectMs = now + DEFECT_INTERVAL_MS
    const { message, stack } = error as Error
    this.logger.error(`internal error, continuing - ${stack ?? message}`)
  }

  // ---- Health ---------------------------------------------------------------------------------------------------

  /** The last disk error, or that only the reserve is left; undefined while the disk is healthy. */
  failure(): Error | undefined {
    return this.logContext.disk.failure ?? this.reserve.failure
  }

  /** The segments that readers are waiting for, because reading them has failed. */
  unreadableSegments(): UnreadableSegment[] {
    return this.#sorted.flatMap(({ parts }) => parts.flatMap(({ log }) => log.unreadable))
  }

  /** Why all publishes are refused; undefined while they are not. */
  get refusal(): PublishFailure | undefined {
    return this.isDraining ? new PublishFailure('stopping', 'draining') : this.ownRefusal
  }

  get ownRefusal(): PublishFailure | undefined {
    const { isUnusable, failure } = this.logContext.disk
    return isUnusable ? failure && diskFailure(failure) : undefined
  }

  get recordRefusal(): PublishFailure | undefined {
    const failure = this.failure()
    return failure && diskFailure(failure)
  }

  #watchDisk(dataPath: string): void {
    const { disk } = this.logContext
    const pressure = new DiskPressure(dataPath, this)
    disk.beforeWrite = (bytes): void => pressure.beforeWrite(bytes)
    disk.onFull = (refused): boolean => pressure.makeRoom(refused)
    disk.onRecovered = (): void => {
      this.#folders.mark()
      this.logger.info('DISK: writable again')
    }
    try {
      this.#folders.mark()
    } catch (error) {
      disk.markUnusable(error as Error)
      this.logger.error(`DISK: not writable, refusing publishes - ${(error as Error).message}`, {
        about: 'disk',
      })
    }
  }

  /** Persists everything. Subscribers and publishers must be gone. */
  async close(): Promise<void> {
    this.checkpointer.close()
    this.alarms.close()
    this.reserve.close()
    this.logContext.disk.close()
    this.logContext.retryQueue.close()
    this.logContext.retryQueue.retryNow()
    this.turn.run()
    for (const mount of this.mounts) await mount.close()
    for (const { own } of this.list()) own.flushRecords()
    // Dead-letter topics first: a failed message is settled only once its dead letter is stored.
    const topics = this.list()
    await this.#closeAll(topics.filter(isKept))
    await this.#closeAll(topics.filter((topic) => !isKept(topic)))
    await this.#folders.flush()
    // Messages that could not be written are lost, though some may have been delivered. The next start must know.
    const unsaved = this.#sorted.map(({ own }) => own).filter(({ saver }) => !saver.isPersisted)
    logUnsaved(unsaved, this.logContext.disk.failure, this.logger)
    this.lostChanges = unsaved.flatMap(lostChangesOf)
    if (unsaved.length > 0) return
    // Topics that never opened have not recovered from the last crash yet.
    if (this.replicated.closedCount > 0 && this.#uncleanStops > 0) return
    try {
      this.#folders.end()
    } catch (error) {
      this.logger.error(`failed to record the clean shutdown - ${(error as Error).message}`, {
        about: 'disk',
      })
    }
  }

  /** Closes topics in small concurrent groups, since each may wait for the disk. */
  async #closeAll(topics: readonly Topic[]): Promise<void> {
    for (let at = 0; at < topics.length; at += CLOSED_AT_ONCE) {
      const some = topics.slice(at, at + CLOSED_AT_ONCE)
      await Promise.all(some.map((topic) => this.#close(topic)))
      await Promise.all(some.map(({ own }) => own.saver.flush()))
    }
  }

  /** A bug in one topic must not prevent the others from being saved. */
  async #close(topic: Topic): Promise<void> {
    try {
      await topic.own.close()
    } catch (error) {
      topic.own.saver.isPersisted = false
      this.onDefect(error)
    }
  }
}

function removalOf(topic: string): string {
  return `remove topic ${topic}`
}

function sourcesFirst(a: TopicFolder, b: TopicFolder): number {
  return depthOf(a) - depthOf(b)
}

function depthOf({ name }: TopicFolder): number {
  return isKeptTopic(name) ? name.length : 0
}

function isKept({ name }: Topic): boolean {
  return isKeptTopic(name)
}
