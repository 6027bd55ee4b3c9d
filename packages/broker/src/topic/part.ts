// Hot: commit runs in every turn in which something was published.

import {
  type ChannelName,
  isEphemeralName,
  isRecordTopic,
  isWatchingName,
  type TopicName,
} from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import { deadTopicName, isKeptTopic, recordTopicName } from '../base/dead-letter-names.ts'
import type { Channel } from '../channel/channel.ts'
import { DeliveryGate } from '../part/delivery-gate.ts'
import { TopicSaver } from '../part/topic-saver.ts'
import { deadLetterIdPrefix, ownIdPrefix } from '../storage/id-ranges.ts'
import { withoutSyncedAcks } from '../log/context.ts'
import type { TopicReplica } from '../log/replicator.ts'
import { ChannelLog } from '../channel/channel-log.ts'
import type { ChannelContext, ChannelHost } from '../channel/host.ts'
import { UnmatchedCounter } from '../channel/filter/unmatched-counter.ts'
import { Intake } from '../publishing/intake.ts'
import { Marks } from '../storage/marks.ts'
import type { DeadLetterTopic, Pin } from '../channel/dead/dead-letters.ts'
import { freeDiscardedIds, freeUnreleasedIds } from '../publishing/emptied-ids.ts'
import { keepLostRetention, type LastRetention, retentionOf } from '../settings/last-retention.ts'
import { moveTo, ResolvedPosition } from '../history/positions.ts'
import { LogCleaner } from '../history/log-cleaner.ts'
import { Retention } from '../history/retention.ts'
import type { TopicFiles } from '../log/topic-files.ts'
import { TopicLog } from '../log/topic-log.ts'
import type { TopicStats } from '../log/outcomes.ts'
import type { TopicValues } from '../settings/table.ts'
import { TopicSettings } from '../settings/topic-settings.ts'
import { doAll, type Steps } from '../base/steps.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import { Fanout } from '../part/fanout.ts'
import { Watcher } from '../part/watcher.ts'
import type { Leadership } from '../storage/leadership.ts'
import { Moves } from '../storage/moves.ts'
import type { PartHost } from './part-host.ts'
import { PART_TRAITS, type PartKind, type PartTraits } from '../storage/part-kind.ts'
import type { PartState } from '../part/part-state.ts'
import { Durability } from '../part/durability.ts'
import { PartLevel } from '../part/level.ts'
import { RecordedChanges } from '../part/recorded-changes.ts'
import { Removals } from '../part/removals.ts'
import { ResponseSave } from '../part/response-save.ts'
import { restorePart } from '../part/restore.ts'
import { type Logger, PrefixedLogger } from '../base/logger.ts'
import { KeptLog } from '../kept/kept-log.ts'
import { ReusedIds } from '../kept/reused-ids.ts'
import type { RecordLog } from '../channel/finished/recorder.ts'
import { frozenFailure } from '../publishing/appender.ts'
import type { ConversionMark } from '../storage/stored-state.ts'

/** The topic that a node's own part belongs to. */
export interface PartOwner {
  readonly channels: ReadonlyMap<ChannelName, Channel>
  /** Creates a channel in all parts unless it exists. */
  channel(name: ChannelName): Channel
  /** Creates the `Channel` for a log that the part has just created, or is restoring. */
  openChannel(log: ChannelLog, context: ChannelContext): void
  list(): void
}

/**
 * One log of a topic, with each channel's position in it. The log of an ephemeral topic is in
 * memory only. `Topic` documents the operations and applies them to all parts.
 */
export class TopicPart implements PartState, ChannelHost<ChannelLog> {
  readonly name: TopicName
  readonly kind: PartKind
  readonly traits: PartTraits
  readonly isEphemeral: boolean
  /**
   * Distinguishes this topic from every other in its data path, including deleted topics of the
   * same name.
   */
  readonly epoch: number
  readonly logger: Logger
  readonly log: TopicLog
  readonly intake: Intake
  readonly fanout: Fanout
  readonly gate: DeliveryGate
  readonly saver: TopicSaver
  readonly settings: TopicSettings
  readonly retention: Retention
  readonly cleaner = new LogCleaner(this)
  readonly unmatched = new UnmatchedCounter(this)
  readonly moves: Moves
  readonly marks = new Marks()
  readonly removals: Removals
  readonly recorded: RecordedChanges = new RecordedChanges(this)
  readonly durability: Durability = new Durability(this)
  readonly level: PartLevel
  readonly idPrefixes: number[]
  /**
   * The sequence numbers of the dead letters in this log that are being returned to their channel.
   */
  readonly returning = new Set<number>()
  /** Dead letters and replacements in this log that must not be deleted yet. */
  readonly pins = new Set<Pin>()
  readonly channels = new Map<ChannelName, ChannelLog>()
  /** Set for a log of dead letters or of finished records. */
  readonly kept: KeptLog | undefined
  /**
   * Finds out whether a message's id was used again by a later message. Undefined unless publishers
   * give ids.
   */
  reusedIds: ReusedIds | undefined
  isExiting = false
  /** Whether `max_depth` is set for the topic or a channel. */
  hasMaxDepth = false
  /** Whether HTTP publishes keep the trace context of their request. */
  keepsTraces = false
  /** The topic's `max_delay` setting. */
  maxDelayMs = 0
  /** The log's replica; undefined if the topic is not replicated. */
  replica: TopicReplica | undefined
  /** The term in which this node leads the partition; undefined if the part is not a partition. */
  readonly leadership: Leadership | undefined
  catalogVersion: number | undefined
  /**
   * Set while the log is frozen for its move into a shard. A frozen log takes no publishes or
   * responses, and delivers nothing.
   */
  conversion: ConversionMark | undefined
  /** How often this log's messages have moved into a shard. See `TopicState.timesMoved`. */
  timesMoved: number
  lastRetention: LastRetention | undefined
  readonly #host: PartHost
  readonly #files: TopicFiles | undefined
  readonly #folder: TopicFolder | undefined
  #idPrefix: number
  readonly #owner: PartOwner | undefined
  /**
   * While {@link keepForLateChannels} is on: the channels that existed when it was turned on, or
   * were created since. If one of these channels is deleted and created again, it does not go back
   * to the oldest message.
   */
  #earlyChannels: Set<ChannelName> | undefined
  #isDisconnecting = false
  #dedupeBy = 'off'

  /**
   * @param folder where the topic is kept; undefined for an ephemeral one.
   * @param uncleanStops the number of consecutive unclean shutdowns.
   */
  constructor(
    name: TopicName,
    host: PartHost,
    folder: TopicFolder | undefined,
    epoch: number,
    uncleanStops: number,
    owner?: PartOwner,
  ) {
    this.name = name
    this.kind = host.kind
    this.traits = PART_TRAITS[host.kind]
    this.isEphemeral = isEphemeralName(name)
    this.epoch = epoch
    this.logger = new PrefixedLogger(host.logger, `TOPIC(${name}): `)
    this.#host = host
    this.#owner = owner
    this.leadership = host.leadership
    this.gate = new DeliveryGate(this, host, host.isUnopened?.(name))
    this.removals = new Removals(this, host.clock)
    this.catalogVersion = folder?.state.catalogVersion
    this.conversion = folder?.state.conversion
    this.timesMoved = folder?.state.timesMoved ?? 0
    const keptPrefix = this.traits.keepsIdPrefix ? folder?.state.idPrefixes[0] : undefined
    this.#idPrefix = keptPrefix ?? ownIdPrefix(host.nodeId, epoch, this.timesMoved)
    this.idPrefixes = [this.#idPrefix]
    this.intake = new Intake(this, host, this.#idPrefix)
    this.#folder = folder
    const { replicator, logContext: shared } = host
    this.level = new PartLevel(this, shared.options, replicator !== undefined, folder?.state)
    if (folder !== undefined && replicator?.isReplicated(name) === true) this.#openReplica()
    this.settings = new TopicSettings(name, host.topicRules, folder?.readSettings())
    this.settings.logFileProblems(this)
    const opened = folder?.open(host.logContext)
    this.#files = opened?.files
    const context = this.#files?.context ?? host.logContext
    this.moves = new Moves(context, this.logger, () => {
      if (!this.isExiting) this.deleteUnneeded()
    })
    this.saver = new TopicSaver(this, opened?.folder, context)
    this.lastRetention = this.traits.recordsRetention ? folder?.state.retention : undefined
    const warning = keepLostRetention(name, this.settings, this.lastRetention)
    if (warning !== undefined) this.logger.warn(warning)
    // Other parts follow the settings of their topic or of the catalog.
    if (warning !== undefined || (this.settings.isMigrated && this.kind === 'own'))
      this.saver.saveSettings()
    const events = {
      onAcked: (): void => this.#synced(),
      onFailed: (from: number, to: number, error?: Error): void => this.#failed(from, to, error),
      onDiskRead: (): void => this.#onDiskRead(),
      onDamagedCopy: this.leadership?.onDamage.bind(this.leadership),
      logger: this.logger,
    }
    const logContext = isRecordTopic(name) ? withoutSyncedAcks(context) : context
    this.log = new TopicLog(folder?.path, logContext, events, this.replica)
    this.#setLevel()
    if (folder !== undefined && isKeptTopic(name)) this.kept = new KeptLog(this, host, folder.state)
    this.fanout = new Fanout(this, host.channelLimits)
    this.retention = new Retention(this.log, host, () => this.#expire())
    this.retention.isBacklog = this.cleaner.isBacklog
    if (folder !== undefined) {
      this.fanout.isPaused = folder.state.isPaused
      this.retention.deletedUntilMs = folder.state.deletedUntilMs ?? 0
      const make = (channel: ChannelName): ChannelLog => this.#makeChannel(channel, 0)
      restorePart(this, folder, uncleanStops, make)
    }
    this.#apply(this.settings.forTopic())
    this.applyTtl()
    if (folder === undefined) return
    this.#checkConversion()
    this.retention.warnOfEarlyDeletion(this.logger)
    if (!this.traits.restoresIdsInSlices) doAll(this.restoreIds())
    host.compactor.add(this, context)
  }

  /** Rebuilds the deduplication window from the log. */
  restoreIds(): Steps<void> {
    return this.intake.restoreIds(this.settings.forTopic())
  }

  get releasedSequence(): number {
    return this.fanout.releasedSequence
  }

  get isPaused(): boolean {
    return this.fanout.isPaused
  }

  get isReplicated(): boolean {
    return this.replica !== undefined
  }

  get endSequence(): number {
    return this.log.endSequence
  }

  // ---- Durability -----------------------------------------------------------------------------------------------

  #openReplica(): void {
    const replicator = this.#host.replicator!
    this.replica = replicator.replicaOf(this.name, this.epoch, {
      onAcked: (): void => this.#acked(),
      onFailed: (from, to): void => this.#failed(from, to, undefined),
    })
    this.#folder!.replica = this.replica
    this.level.isRaised ||= replicator.raised?.names.has(this.name) === true
  }

  #setLevel(): void {
    const { level, replica } = this
    const { replicator, logContext } = this.#host
    // No client waits for a record. A rebuilt log is never synced.
    if (this.#folder === undefined || isRecordTopic(this.name) || logContext.options.isRebuilt)
      return
    level.update()
    this.log.setLevel(level.ackAfter, replica)
    // Without syncs, a power cut could leave the replica with newer metadata than this disk.
    this.#folder.isSynced = level.ackAfter === 'fsync' || replicator !== undefined
  }

  /** Brings an open log to the level that its settings and marks ask for. */
  #changeLevel(): void {
    const before = this.level.ackAfter
    const wasSynced = this.#folder?.isSynced
    this.level.update()
    if (this.level.ackAfter === before) return
    if (this.intake.isDirty) this.commit()
    this.#setLevel()
    if (wasSynced === false && this.#folder!.isSynced) this.saver.saveDurably()
    if (before === 'fsync') this.#acked()
  }

  /** Gives the log the level of events from now on, unless its topic states another. */
  markEvents(): void {
    if (this.level.hasEvents || this.isEphemeral || this.isExiting) return
    this.level.hasEvents = true
    this.#changeLevel()
    this.saver.saveState()
  }

  /**
   * Replicates a local log from now on. The caller must have the backlog copied.
   *
   * @throws {PublishFailure} without changing anything, if the next start would not know of it.
   */
  beginReplicating(): void {
    if (this.intake.isDirty) this.commit()
    this.saver.saveStateNow({ isRaised: true })
    this.#openReplica()
    this.#setLevel()
    this.#acked()
  }

  // ---- Publishing -----------------------------------------------------------------------------------------------

  /**
   * Writes the turn's publishes to the log and passes them to the fanout. Runs at the end of each
   * turn in which something was published.
   */
  commit(): void {
    this.intake.isDirty = false
    if (this.isExiting) return
    if (this.settings.isUnlisted) this.#owner?.list()
    const { log } = this
    const before = log.committedSequence
    const deferred: [number, number][] = []
    log.forEachPendingDeferred((sequence, dueMs) => deferred.push([sequence, dueMs]))
    this.intake.commit()
    if (!this.retention.keepsIds) this.#followIds()
    this.recorded.flush()
    this.fanout.committed(log.countBetween(before, log.committedSequence), deferred)
    this.reusedIds?.committed(before)
    this.intake.tracked?.committed()
    this.fanout.limitUnreleased()
  }

  /**
   * Called when the log has acknowledged more messages. With few active connections the turn runs
   * at once, so that the responses need not wait for another callback of the event loop.
   */
  #synced(): void {
    const { turn } = this.#host
    const isQuiet = turn.beginIfQuiet()
    try {
      this.#acked()
    } finally {
      if (isQuiet) turn.run()
    }
  }

  #acked(): void {
    if (this.traits.releasesAfterReplication && !this.isExiting) this.fanout.replicated()
    this.intake.tracked?.acked()
    this.intake.wakeWaiters()
  }

  #failed(from: number, to: number, syncError: Error | undefined): void {
    this.intake.failed(from, to, syncError)
    // A replicated topic keeps the marks of failed messages: such a message may still reach the
    // replica, and its publisher must then find the mark.
    if (!this.isReplicated && this.marks.revoke(from, to)) this.saver.saveState()
    if (this.traits.releasesAfterReplication) this.fanout.failed(from)
    this.leadership?.onStorageFailure()
  }

  /**
   * Resolves once a publisher's marked message is durable. The publisher may then record that the
   * message is stored.
   *
   * @throws file system errors.
   */
  async syncMarked(publisher: string): Promise<void> {
    const mark = this.marks.all.find((one) => one.publisher === publisher)
    if (mark === undefined) return
    await this.moves.syncSuccessors(this.log, [mark.sequence, mark.sequence + 1])
  }

  #onDiskRead(): void {
    for (const channel of this.channels.values()) channel.onDiskRead()
  }

  // ---- Channels -------------------------------------------------------------------------------------------------

  channel(name: ChannelName, start?: ResolvedPosition): ChannelLog {
    const known = this.channels.get(name)
    if (known !== undefined) return known
    const createdAt = this.releasedSequence
    const takesFromStart = start !== undefined && !isWatchingName(name)
    const wasUnclaimed = this.fanout.isUnclaimed
    if (takesFromStart) this.fanout.releaseTo(this.reachableSequence)
    const { keptFrom } = this.cleaner
    const hasMissed = this.releasedSequence > Math.max(keptFrom, this.log.firstSequence)
    const isLate = hasMissed && !isEphemeralName(name) && this.#earlyChannels?.has(name) === false
    this.#earlyChannels?.add(name)
    const channel = this.#makeChannel(name, this.releasedSequence)
    channel.checkpoints.isUnsaved = true
    channel.admin.history.createdAt = createdAt
    this.logger.info(`new channel(${name})`)
    if (isLate) this.unmatched.passed(createdAt)
    this.fanout.releaseAll()
    // Move the channel before its first save, because nothing would repeat the seek after a crash.
    if (start !== undefined) this.#move(channel, start, createdAt)
    else if (isLate) moveTo(new ResolvedPosition(new Map([[this, keptFrom]])), this, channel)
    if (start === undefined ? isLate : start.sourceChannel === undefined)
      this.intake.readReplay(channel)
    // If the first channel starts at a later position, nobody will receive the backlog before that
    // position, so free those messages' ids.
    if (takesFromStart && wasUnclaimed) freeUnreleasedIds(this, createdAt, channel.cursor)
    this.saver.addChannel(channel)
    return channel
  }

  /**
   * Turns on or off the keeping of messages for channels that do not exist yet. While it is on, no
   * message from the sequence number `from` on is deleted, and a durable channel that is created for
   * the first time begins there.
   */
  keepForLateChannels(keeps: boolean, from = 0): void {
    if (keeps === (this.#earlyChannels !== undefined)) return
    this.cleaner.keptFrom = keeps ? from : Infinity
    this.#earlyChannels = keeps ? new Set(this.channels.keys()) : undefined
    if (!keeps && !this.isExiting && !this.isStopping) this.deleteUnneeded()
  }

  /** Creates a channel in the whole topic unless it exists. */
  ensureChannel(name: ChannelName): void {
    const owner = this.#owner ?? this
    owner.channel(name)
  }

  #makeChannel(name: ChannelName, from: number): ChannelLog {
    const { clock, random, alarms, turn, channelLimits } = this.#host
    const onDefect = (error: unknown): void => this.#host.onDefect(error)
    const context = { clock, random, alarms, turn, onDefect, limits: channelLimits }
    const watcher = isWatchingName(name) ? new Watcher(this) : undefined
    const channel = new ChannelLog(
      name,
      watcher ?? this,
      context,
      Math.max(from, this.log.firstSequence),
    )
    this.#owner?.openChannel(channel, context)
    this.#applyChannelSettings(channel)
    this.channels.set(name, channel)
    if (watcher !== undefined) this.fanout.watchers.set(channel, watcher)
    this.unmatched.channelsChanged()
    this.#applyTtlAfter(channel)
    return channel
  }

  /**
   * Applies a channel's settings. The node's own part holds the topic's settings, so it applies
   * them to the whole `Channel`. Any other part applies them to its own log only.
   */
  #applyChannelSettings(log: ChannelLog): void {
    const target = this.#owner?.channels.get(log.name) ?? log
    target.apply(this.settings.forChannel(log.name))
  }

  deleteChannel(name: ChannelName): boolean {
    const channel = this.channels.get(name)
    if (channel === undefined) return false
    freeDiscardedIds(this, channel, () => this.channels.delete(name))
    if (!this.fanout.watchers.delete(channel)) this.unmatched.passed(channel.cursor)
    this.unmatched.channelsChanged()
    if (this.removals.isUrgent) this.saver.saveState()
    this.saver.unlistChannel(channel)
    channel.exit()
    if (this.settings.forget(name)) this.saver.saveSettings()
    this.#host.checkpointer.drop(channel)
    if (!channel.isEphemeral) this.saver.removeChannel(channel)
    this.#applyTtlAfter(channel)
    this.logger.info(`deleting channel(${name})`)
    this.#host.checkpointer.cleanUp(this)
    return true
  }

  /** Whether the part has a channel that survives a restart. */
  hasDurableChannel(): boolean {
    for (const channel of this.channels.values()) if (!channel.isEphemeral) return true
    return false
  }

  channelUnsaved(channel: ChannelLog): void {
    this.#host.checkpointer.add(this, channel)
  }

  channelAwaitsSave(channel: ChannelLog): void {
    this.#host.checkpointer.saveAtOnce(this, channel)
  }

  filterHistoryChanged(): void {
    this.saver.saveState()
  }

  get acksDurably(): boolean {
    return !this.log.isEphemeral && (this.level.ackAfter !== 'memory' || this.isReplicated)
  }

  saveResponses(channel: ChannelLog, done: (isSaved: boolean) => void): void {
    new ResponseSave(this, channel, this.#host).start(done)
  }

  saveNow(channel: ChannelLog): void {
    this.saver.saveChannel(channel)
  }

  /**
   * Returns the topic that stores a channel's dead letters.
   *
   * @throws {PublishFailure} if that topic cannot be opened or created.
   */
  deadTopic(channel: ChannelLog): DeadLetterTopic {
    if (this.conversion !== undefined) throw frozenFailure()
    return this.#host.deadTopic(deadTopicName(this.name, channel.name)!, this.#idPrefix)
  }

  recordLog(channel: ChannelLog): RecordLog | undefined {
    if (this.conversion !== undefined) return undefined
    if (this.#host.isUnopened?.(this.name) === true) return undefined
    const { droppedTo } = channel.settings
    const name = droppedTo ?? recordTopicName(this.name, channel.name)
    // `deadLetterIdPrefix` is its own inverse. Applied to the prefix of a dead-letter log, it gives
    // the prefix of the log that the jobs came from.
    const prefix = droppedTo === undefined ? this.#idPrefix : deadLetterIdPrefix(this.#idPrefix)
    const target = this.#host.recordTopic(name as TopicName, prefix)
    if (target === undefined) return undefined
    return {
      log: target.log,
      append: (record, sequence, frame, ending) => {
        target.intake.publishRecord(record)
        // A record is outdated if a later message has the same id. A replaced message always has
        // such a successor, even if the successor is in another partition.
        if (
          ending === 'replaced' ||
          this.reusedIds?.hasSuccessor(channel, sequence, frame) === true
        )
          target.kept!.markOutdated(target.log.endSequence - 1)
      },
      commit: () => {
        target.commit()
        // The index finds records by the jobs' ids, so it needs the `dedupe_by` of the jobs' own
        // topic. A dead-letter topic does not know that setting.
        if (droppedTo === undefined) target.kept!.updateIndex(this.#dedupeBy)
      },
      markMissing: (untilMs) => target.kept!.markMissing(untilMs),
      saveMarks: () => target.kept!.saveMarks(),
    }
  }

  /**
   * Writes the records of the messages that have ended in this turn. A channel that has stopped
   * recording notes a gap in its records instead, since the next start may find `keep_finished` in
   * the configuration again.
   */
  flushRecords(): void {
    for (const { name, recorder } of this.channels.values()) {
      if (recorder !== undefined) {
        recorder.flush()
        continue
      }
      const records = this.#host.partsOf(recordTopicName(this.name, name) ?? '')
      for (const { kept } of records ?? []) kept?.noteGap()
    }
  }

  get isStopping(): boolean {
    return this.#isDisconnecting || this.#host.isStopping
  }

  // ---- Operating ------------------------------------------------------------------------------------------------

  suspendFanout(): void {
    this.fanout.isSuspended = true
  }

  resumeFanout(): void {
    this.fanout.isSuspended = false
    if (!this.isExiting) this.fanout.releaseAll()
  }

  get isWithholding(): boolean {
    return this.fanout.isPaused || this.fanout.isSuspended
  }

  get reachableSequence(): number {
    return this.isWithholding ? this.releasedSequence : this.fanout.endSequence
  }

  setPaused(isPaused: boolean): void {
    if (this.fanout.isPaused === isPaused) return
    this.fanout.isPaused = isPaused
    this.fanout.releaseAll()
    // A delayed publish may be waiting for messages that the topic now withholds.
    for (const channel of this.channels.values()) channel.requestTurn()
    this.saver.saveState()
  }

  /**
   * Pauses or unpauses a channel of a part that belongs to no topic. Otherwise use
   * `Topic.setChannelPaused`, which saves the pause in every part.
   */
  setChannelPaused(log: ChannelLog, isPaused: boolean): void {
    log.channel.setPaused(isPaused)
    this.saver.saveChannelSoon(log, () => {})
  }

  /** Saves the settings and applies them to this part and its channels. */
  settingsChanged(): void {
    this.saver.saveSettings()
    this.#reapply()
    for (const one of this.channels.values()) this.#applyChannelSettings(one)
    this.applyTtl()
    this.fanout.dropOldest()
  }

  /**
   * Copies the topic settings from the node's own part. Channel settings reach this part's logs
   * through their `Channel`.
   */
  followSettings(own: TopicPart): void {
    if (this.settings.takeFrom(own.settings)) this.saver.saveSettings()
    this.#reapply()
    this.applyTtl()
    this.fanout.dropOldest()
  }

  /**
   * Records that the part has applied this version of its catalog entry. Call this only after
   * making the changes that the version requires.
   */
  setCatalogVersion(version: number): void {
    if (version === this.catalogVersion) return
    this.catalogVersion = version
    this.saver.saveState()
  }

  #reapply(): void {
    this.#changeLevel()
    const values = this.settings.forTopic()
    this.intake.change(values, () => this.#apply(values))
    this.#followIds()
  }

  onFirstHeaders(): void {
    const values = this.settings.forTopic()
    if (this.intake.needsWindow(values)) this.#apply(values)
  }

  /** A topic that deduplicates by default keeps finished messages only while its window has an id. */
  #followIds(): void {
    const { keepsIds } = this.intake
    if (keepsIds === this.retention.keepsIds || !this.traits.appliesTopicSettings) return
    this.retention.apply(this.settings.forTopic(), keepsIds)
  }

  /**
   * Applies the topic's effective settings. They are cached in fields, so that the hot path never
   * resolves them.
   */
  #apply(values: TopicValues): void {
    const { dedupeBy } = values
    const hasIds = this.intake.needsWindow(values) && dedupeBy !== 'body'
    this.#dedupeBy = dedupeBy
    this.reusedIds = hasIds ? new ReusedIds(this, this.#host, dedupeBy) : undefined
    if (!this.traits.appliesTopicSettings) {
      // An adopted part takes no publishes, but must track ids so that its messages can still be
      // found, cancelled and replaced.
      if (values.trackIds || this.intake.deduplicates) this.intake.apply(values)
      return
    }
    this.hasMaxDepth = this.settings.mentions('max_depth')
    this.keepsTraces = values.traceHeaders
    this.maxDelayMs = values.maxDelayMs
    this.intake.apply(values)
    this.retention.apply(values, this.intake.keepsIds)
    if (!this.traits.recordsRetention || this.settings.isDamaged) return
    const retention = values.retainForMs === 0 ? undefined : retentionOf(this.settings)
    if (JSON.stringify(retention) === JSON.stringify(this.lastRetention)) return
    this.lastRetention = retention
    this.saver.saveState()
  }

  empty(): void {
    const { endSequence } = this.fanout
    if (this.log.countBetween(this.releasedSequence, endSequence) > 0)
      for (const { recorder } of this.channels.values()) recorder?.noteGap()
    this.fanout.hideAll()
    freeUnreleasedIds(this, this.releasedSequence, endSequence)
    this.log.holes.add(this.releasedSequence, endSequence)
    this.fanout.releasedSequence = endSequence
    this.saver.syncMoves()
    this.saver.saveState()
    this.deleteUnneeded()
  }

  /**
   * Drops one message that has not been released to the channels.
   *
   * @param saved called once the drop is persisted.
   */
  dropUnreleased(sequence: number, saved: () => void): void {
    this.fanout.hide([sequence])
    this.log.holes.add(sequence, sequence + 1)
    // The dropped message may be the only record that it replaced an earlier message. Save the drop
    // only once the earlier message's removal is durable, or a crash would bring the earlier
    // message back.
    this.moves.whenSynced(() => this.saver.saveState(saved))
  }

  emptyChannel(channel: ChannelLog): void {
    freeDiscardedIds(this, channel, () => {
      channel.admin.empty()
      channel.saves.confirmedEnd = this.log.endSequence
    })
    this.saver.saveChannel(channel, true)
    this.deleteUnneeded()
  }

  seekChannel(channel: ChannelLog, start: ResolvedPosition): void {
    freeDiscardedIds(this, channel, () => this.#move(channel, start, channel.cursor))
    this.intake.readReplay(channel)
    this.saver.saveMoved(channel)
    this.deleteUnneeded()
  }

  /**
   * Moves a channel to a position. The caller must save the checkpoint.
   *
   * @param unreadFrom the first message that the channel has never read.
   */
  #move(channel: ChannelLog, start: ResolvedPosition, unreadFrom: number): void {
    const { history } = channel.admin
    const source = start.sourceChannel && this.channels.get(start.sourceChannel)
    if (!channel.isEphemeral) history.record(source?.admin.history, unreadFrom)
    this.unmatched.passed(unreadFrom)
    moveTo(start, this, channel)
    channel.filterHistory?.forgetFrom(Math.min(channel.cursor, channel.usage.floor))
    // Save the topic's state before the checkpoint, so that no crash leaves a replay without the
    // record of its history.
    const isReplay = history.sequences.nextFrom(channel.usage.floor) < Infinity
    if (isReplay || channel.filterHistory !== undefined) this.saver.saveState()
  }

  /**
   * Schedules expiry by the shortest `ttl` of the channels, or by the topic's if there are none.
   */
  applyTtl(): void {
    const { ttl } = this.settings.forChannel()
    let ttlMs = this.fanout.isUnclaimed && typeof ttl === 'number' ? ttl : Infinity
    for (const channel of this.channels.values()) ttlMs = Math.min(ttlMs, channel.usage.ttlMs)
    this.retention.expireAfter(ttlMs)
  }

  /**
   * Updates the expiry after a channel was added or deleted. The shortest `ttl` is unchanged if any
   * other channel's is as short, so the loop usually ends at once.
   */
  #applyTtlAfter(channel: ChannelLog): void {
    for (const other of this.channels.values()) {
      if (other === channel || this.fanout.watchers.has(other)) continue
      if (other.usage.ttlMs <= channel.usage.ttlMs) return
    }
    this.applyTtl()
  }

  /**
   * Expires and deletes messages on a timer. An idle topic has no delivery or checkpoint that would
   * do so.
   */
  #expire(): void {
    this.intake.sweep()
    this.#followIds()
    this.kept?.sweep()
    this.fanout.releaseExpired(this.#host.clock)
    for (const channel of this.channels.values()) channel.usage.passExpired()
    this.deleteUnneeded()
  }

  /** Deletes the messages that all channels are past and that are not kept as history. */
  deleteUnneeded(): void {
    if (this.#host.logContext.disk.isRoomWanted) this.saver.syncMoves()
    this.cleaner.deleteUnneeded()
    if (!this.isEphemeral) this.#host.compactor.changed(this)
  }

  /**
   * Whether a message of the range, end exclusive, is pending in a durable channel or is kept for
   * the topic's first channel. In a partition, a message that is retained as history counts too.
   */
  hasPending(from: number, to: number): boolean {
    return (
      (this.traits.replicatesHistory && this.cleaner.retains(from, to)) ||
      this.cleaner.hasPending(from, to)
    )
  }

  stats(): TopicStats {
    const { log } = this
    const { endSequence } = this.fanout
    // A partition's unreleased messages include cancellation records, which must not count towards
    // the depth.
    const countBelow = (end: number): number =>
      log.countBetween(this.releasedSequence, end) -
      this.removals.countOmitted(this.releasedSequence, end)
    const depth = countBelow(endSequence)
    const onDisk = log.isEphemeral ? 0 : countBelow(Math.min(log.tailSequence, endSequence))
    return {
      depth,
      backendDepth: onDisk,
      messageCount: this.intake.messageCount,
      messageBytes: this.intake.messageBytes,
      refusedCount: this.intake.refusedCount,
      duplicateCount: this.intake.duplicateCount,
      unmatchedCount: this.unmatched.count,
    }
  }

  // ---- Moving into a shard --------------------------------------------------------------------------------------

  /**
   * Freezes the log for the last step of its copy, until {@link thaw} or {@link discardMoved}. The
   * log stays frozen through a restart.
   *
   * @throws {PublishFailure} if the frozen state cannot be saved.
   */
  freeze(topic: string, id: string): void {
    assert(this.conversion === undefined, 'a log takes part in one conversion at a time')
    if (this.intake.isDirty) this.commit()
    this.saver.syncMoves()
    this.conversion = { topic, id, end: this.log.endSequence }
    this.saver.saveStateNow()
  }

  /** Lets a frozen log continue: the source of a cancelled conversion, or the copy of a committed one. */
  thaw(): void {
    assert(this.conversion !== undefined, 'only a frozen log is thawed')
    this.conversion = undefined
    this.saver.saveState()
    this.gate.resumeLeases()
  }

  /**
   * At startup, thaws a frozen log in two cases. If replication is off, no conversion would ever
   * thaw the log. If the log has grown since, the copy lacks those messages.
   */
  #checkConversion(): void {
    const { conversion, log } = this
    if (conversion === undefined) return
    if (this.isReplicated && log.countBetween(conversion.end, log.endSequence) === 0) return
    this.logger.warn('keeping its messages, although a partition may have a copy of them')
    this.thaw()
  }

  /**
   * Empties a frozen log whose copy has taken over. The log also gives up its id prefixes, so that
   * responses and searches go to the copy. The conversion mark is removed last, so that after a
   * crash all these steps are repeated.
   */
  discardMoved(): void {
    const { log, conversion } = this
    assert(conversion !== undefined, 'only a frozen log has a copy')
    assert(log.countBetween(conversion.end, log.endSequence) === 0, 'the copy has every message')
    this.fanout.releasedSequence = log.endSequence
    for (const channel of this.channels.values()) {
      channel.admin.empty('recovered')
      channel.recorder?.clear()
      this.saver.saveChannel(channel, true)
    }
    log.holes.add(1, log.endSequence)
    log.seal()
    this.retention.discardBelow(log.endSequence)
    this.deleteUnneeded()
    this.timesMoved += 1
    this.#idPrefix = ownIdPrefix(this.#host.nodeId, this.epoch, this.timesMoved)
    this.idPrefixes.splice(0, Infinity, this.#idPrefix)
    this.intake.startOver(this.#idPrefix)
    this.#apply(this.settings.forTopic())
    this.thaw()
  }

  // ---- Lifecycle ------------------------------------------------------------------------------------------------

  /**
   * Shuts down a deleted topic: closes the subscribers of its channels, and fails the publishes
   * that await an acknowledgement.
   */
  exit(): void {
    this.isExiting = true
    this.#host.compactor.remove(this)
    this.retention.stop()
    this.removals.stop()
    this.#files?.revoke()
    this.moves.stop()
    this.saver.releaseWaiters()
    for (const channel of this.channels.values()) {
      channel.exit()
      channel.saves.waiters.end()
    }
    this.intake.wakeWaiters()
    this.log.discard()
  }

  /** Disconnects the subscribers of all channels and requeues their messages in flight. */
  disconnect(): void {
    this.#isDisconnecting = true
    // Iterate over copies, because an ephemeral channel is deleted when its last subscriber leaves.
    for (const { channel, remoteConsumers } of Array.from(this.channels.values())) {
      remoteConsumers?.close()
      for (const subscriber of channel.subscribers.slice()) subscriber.close()
    }
  }

  /** Commits the last publishes, closes the log, and saves the topic's state and checkpoints. */
  async close(): Promise<void> {
    if (this.intake.isDirty) this.commit()
    for (const channel of this.channels.values()) channel.flushResponses()
    this.isExiting = true
    this.#host.compactor.remove(this)
    this.retention.stop()
    this.removals.stop()
    await this.log.close()
    this.saver.isPersisted = this.log.failure === undefined
    this.saver.saveAll()
    this.moves.stop()
    this.intake.tracked?.acked(Infinity)
    this.intake.wakeWaiters()
  }
}
