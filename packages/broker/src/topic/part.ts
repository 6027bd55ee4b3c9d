// Hot: commit runs in every turn in which something was published.

import { type ChannelName, isEphemeralName, isRecordTopic, type TopicName } from '@tsq/protocol'

import { deadTopicName, isKeptTopic } from '../base/dead-letter-names.ts'
import { DeliveryGate } from '../part/delivery-gate.ts'
import { TopicSaver } from '../part/topic-saver.ts'
import { ownIdPrefix } from '../storage/id-ranges.ts'
import { withoutSyncedAcks } from '../log/context.ts'
import type { TopicReplica } from '../log/replicator.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { Channel } from '../channel/channel.ts'
import type { ChannelHost } from '../channel/host.ts'
import type { OtherLogs } from '../channel/order/across/other-logs.ts'
import { UnmatchedCounter } from '../channel/filter/unmatched-counter.ts'
import { Intake } from '../publishing/intake.ts'
import { Marks } from '../storage/marks.ts'
import type { DeadLetterTopic, Pin } from '../channel/dead/dead-letters.ts'
import { keepLostRetention, type LastRetention } from '../settings/last-retention.ts'
import type { ResolvedPosition } from '../history/positions.ts'
import { type BacklogUse, FirstBacklog } from '../history/first-backlog.ts'
import { LogCleaner } from '../history/log-cleaner.ts'
import { Retention } from '../history/retention.ts'
import type { TopicFiles } from '../log/topic-files.ts'
import { TopicLog } from '../log/topic-log.ts'
import type { TopicStats } from '../log/outcomes.ts'
import { TopicSettings } from '../settings/topic-settings.ts'
import { doAll, type Steps } from '../base/steps.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import { Fanout } from '../part/fanout.ts'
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
import type { ReusedIds } from '../kept/reused-ids.ts'
import type { RecordLog } from '../channel/finished/recorder.ts'
import { frozenFailure } from '../publishing/appender.ts'
import { LogSchedules } from '../schedules/log-schedules.ts'
import { type ConversionMark, SCHEDULES_FORMAT } from '../storage/stored-state.ts'
import { AppliedSettings } from './part/applied-settings.ts'
import type { ChildrenVerdict } from '../channel/host.ts'
import type { Children } from '../log/parents.ts'
import { cancelStopped } from './part/cancellation.ts'
import { judgeChildren } from './part/failed-children.ts'
import { PartChannels, type PartOwner } from './part/channels.ts'
import {
  flushRecords,
  recordLogOf,
  holdsResults,
  recordsNeededFromMs,
  recordsWantedFromMs,
} from './part/finished-records.ts'
import { checkConversion, emptyFrozen, freeze, thaw } from './part/freezing.ts'
import { LevelChanges } from './part/level-changes.ts'
import { statsOf } from './part/stats.ts'
import { applyTtl } from './part/ttl.ts'
import { dropAllUnreleased } from './part/unreleased.ts'

/**
 * One log of a topic, with each channel's position in it. The log of an ephemeral topic is in
 * memory only. `Topic` documents the operations and applies them to all parts. This class opens,
 * commits and closes the log, and leaves its other jobs to the files in `part/`.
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
  /** Holds back deliveries while the log is opening, frozen or awaiting a replacement. */
  readonly gate: DeliveryGate
  readonly saver: TopicSaver
  readonly settings: TopicSettings
  readonly retention: Retention
  readonly cleaner = new LogCleaner(this)
  readonly firstBacklog: FirstBacklog
  readonly unmatched = new UnmatchedCounter(this)
  /** The messages that must stay on disk until their successors are durable. */
  readonly moves: Moves
  /** Tells a schedule after a crash whether its message was stored. */
  readonly marks = new Marks()
  /** The messages that a replay leaves out, and those whose ids are free. */
  readonly removals: Removals
  /** The cancellations and promotions that only their records make durable so far. */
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
  /** The schedules that are stored in this log. Undefined unless it has ever had one. */
  schedules: LogSchedules | undefined
  isExiting = false
  /** Whether `max_depth` is set for the topic or a channel. */
  hasMaxDepth = false
  /** Whether HTTP publishes keep the trace context of their request. */
  keepsTraces = false
  /** The topic's `max_delay` setting. */
  maxDelayMs = 0
  /** The log's replica, if it has one. */
  replica: TopicReplica | undefined
  /** The term in which this node leads the partition; undefined if the part is not a partition. */
  readonly leadership: Leadership | undefined
  catalogVersion: number | undefined
  /** Only {@link shareKeysWith} sets this field. */
  otherLogs: OtherLogs | undefined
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
  readonly #levels: LevelChanges
  readonly #channels: PartChannels
  readonly #applied: AppliedSettings
  #idPrefix: number
  readonly #owner: PartOwner | undefined
  #isDisconnecting = false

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
    this.firstBacklog = new FirstBacklog(host, () => {
      this.saver.saveState()
      host.checkpointer.cleanUp(this)
    })
    this.firstBacklog.stored = folder?.state.firstBacklog
    this.#channels = new PartChannels(this, host, owner)
    this.#applied = new AppliedSettings(this, host)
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
    this.#levels = new LevelChanges(this, host, folder, {
      onAcked: (): void => this.#acked(),
      onFailed: (from, to): void => this.#failed(from, to, undefined),
    })
    const { replicator, logContext: shared } = host
    this.level = new PartLevel(this, shared.options, replicator !== undefined, folder?.state)
    if (folder !== undefined && replicator && host.replicates(name)) this.#levels.openReplica()
    this.settings = new TopicSettings(name, host.topicRules, folder?.readSettings())
    this.settings.logFileProblems(this)
    const opened = folder?.open(host.logContext)
    this.#files = opened?.files
    const context = this.#files?.context ?? host.logContext
    this.moves = new Moves(context, this.logger, () => {
      if (!this.isExiting) this.deleteUnneeded()
    })
    this.saver = new TopicSaver(this, opened?.folder, context)
    if (folder !== undefined && (folder.state.version >= SCHEDULES_FORMAT || folder.isStateLost))
      this.schedules = new LogSchedules(this, host.clock, false)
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
    this.#levels.apply()
    if (folder !== undefined && isKeptTopic(name))
      this.kept = new KeptLog(this, host, folder.state, {
        neededFromMs: () => recordsNeededFromMs(this, host),
        holdsResults: () => holdsResults(this, host),
      })
    this.fanout = new Fanout(this, host.channelLimits)
    this.retention = new Retention(this.log, host, () => this.#expire())
    this.retention.isBacklog = this.cleaner.isBacklog
    if (folder !== undefined) {
      this.fanout.isPaused = folder.state.isPaused
      this.retention.deletedUntilMs = folder.state.deletedUntilMs ?? 0
      const make = (channel: ChannelName): ChannelLog => this.#channels.make(channel, 0)
      restorePart(this, folder, uncleanStops, make)
    }
    this.#applied.apply(this.settings.forTopic())
    this.applyTtl()
    if (folder === undefined) return
    this.firstBacklog.restore(folder.state.firstBacklog)
    checkConversion(this)
    this.retention.warnOfEarlyDeletion(this.logger)
    if (!this.traits.restoresIdsInSlices) {
      doAll(this.restoreIds())
      doAll(this.restoreSchedules(folder))
    }
    host.compactor.add(this, context)
  }

  /** Rebuilds the deduplication window from the log. */
  restoreIds(): Steps<void> {
    return this.intake.restoreIds(this.settings.forTopic())
  }

  /** Reads the log's schedules, if it may have any. @throws file system errors. */
  *restoreSchedules({ state }: TopicFolder): Steps<void> {
    const { schedules } = this
    if (schedules === undefined) return
    yield* schedules.restore(state.schedulesFrom ?? 0)
    if (schedules.kept.keeps(0, Infinity)) {
      // A rebuilt `topic.json` does not say that the log has schedules.
      this.saver.raiseVersion(SCHEDULES_FORMAT)
    } else {
      this.#dropSchedules()
    }
  }

  /** The log's schedules, for a caller that is about to add one. */
  openSchedules(): LogSchedules {
    if (this.schedules !== undefined) return this.schedules
    this.schedules = new LogSchedules(this, this.#host.clock, true)
    this.#host.schedulesOpened(this.name)
    return this.schedules
  }

  #dropSchedules(): void {
    const { schedules } = this
    this.schedules = undefined
    schedules?.stop()
  }

  get releasedSequence(): number {
    return this.fanout.releasedSequence
  }

  get isPaused(): boolean {
    return this.fanout.isPaused
  }

  /** Whether this log has a replica. */
  get isReplicated(): boolean {
    return this.replica !== undefined
  }

  /** Whether the log's topic is replicated. A node's own log of such a topic usually has no replica. */
  get isOfCluster(): boolean {
    return this.replica !== undefined || this.#host.replicates(this.name)
  }

  get endSequence(): number {
    return this.log.endSequence
  }

  // ---- Durability -----------------------------------------------------------------------------------------------

  /** Gives the log the level of events from now on, unless its topic states another. */
  markEvents(): void {
    this.#levels.markEvents()
  }

  /** See {@link LevelChanges.beginReplicating}. */
  beginReplicating(): void {
    this.#levels.beginReplicating()
  }

  /** See {@link LevelChanges.endReplicating}. */
  endReplicating(): Promise<void> {
    return this.#levels.endReplicating()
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
    this.schedules?.committed()
    if (!this.retention.keepsIds) this.#applied.followIds()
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
    if (!this.isExiting) this.fanout.acked()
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

  /** Creates a channel in this part unless it exists. */
  channel(name: ChannelName, start?: ResolvedPosition, use: BacklogUse = 'take'): ChannelLog {
    return this.channels.get(name) ?? this.#channels.create(name, start, use)
  }

  /** See {@link PartChannels.keepForLate}. */
  keepForLateChannels(keeps: boolean, from = 0): void {
    this.#channels.keepForLate(keeps, from)
  }

  /** Creates a channel in the whole topic unless it exists. */
  ensureChannel(name: ChannelName): void {
    const owner = this.#owner ?? this
    owner.channel(name)
  }

  deleteChannel(name: ChannelName): boolean {
    return this.#channels.delete(name)
  }

  emptyChannel(channel: ChannelLog): void {
    this.#channels.empty(channel)
  }

  seekChannel(channel: ChannelLog, start: ResolvedPosition): void {
    this.#channels.seek(channel, start)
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
    return recordLogOf(this, this.#host, channel, this.#applied)
  }

  cancelStopped(channel: ChannelLog, sequence: number): void {
    cancelStopped(this, channel, sequence).catch((error: unknown) => this.#host.onDefect(error))
  }

  judgeChildren(channel: ChannelLog, children: Children): Steps<ChildrenVerdict> {
    return judgeChildren(this, this.#host, channel, children, this.#applied.dedupeBy)
  }

  /** See {@link flushRecords}. */
  flushRecords(): void {
    flushRecords(this, this.#host)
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
    for (const one of this.channels.values()) this.#channels.applySettings(one)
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

  /** Makes the ordered channels keep each key in order with other logs, or ends that. */
  shareKeysWith(others: OtherLogs | undefined): void {
    if (others?.version === this.otherLogs?.version) return
    const hasNewSeed = others !== undefined && this.otherLogs === undefined
    this.otherLogs = others
    for (const log of this.channels.values()) {
      if (hasNewSeed && log.channel instanceof Channel) log.channel.apply(log.channel.settings)
      log.requestTurn()
    }
  }

  #reapply(): void {
    this.#levels.update()
    this.#applied.change()
  }

  onFirstHeaders(): void {
    const values = this.settings.forTopic()
    if (this.intake.needsWindow(values)) this.#applied.apply(values)
  }

  /** Drops the messages that have not been released to the channels. */
  empty(): void {
    dropAllUnreleased(this)
  }

  /** Schedules expiry again, after a channel's `ttl` has changed. */
  applyTtl(): void {
    applyTtl(this)
  }

  /**
   * Expires and deletes messages on a timer. An idle topic has no delivery or checkpoint that would
   * do so.
   */
  #expire(): void {
    this.intake.sweep()
    this.#applied.followIds()
    this.kept?.sweep()
    this.fanout.releaseExpired(this.#host.clock)
    const keptFromMs = recordsWantedFromMs(this, this.#host)
    for (const channel of this.channels.values()) channel.usage.passExpired(keptFromMs)
    this.deleteUnneeded()
  }

  /** Deletes the messages that all channels are past and that are not kept as history. */
  deleteUnneeded(): void {
    if (this.#host.logContext.disk.isRoomWanted) {
      this.saver.syncMoves()
      this.firstBacklog.makeRoom()
    }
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
    return statsOf(this)
  }

  // ---- Moving into a shard --------------------------------------------------------------------------------------

  /** See {@link freeze}. */
  freeze(topic: string, id: string): void {
    freeze(this, topic, id)
  }

  /** See {@link thaw}. */
  thaw(): void {
    thaw(this)
  }

  /**
   * Empties a frozen log whose copy has taken over. The log also gives up its id prefixes, so that
   * responses and searches go to the copy. The conversion mark is removed last, so that after a
   * crash all these steps are repeated.
   */
  discardMoved(): void {
    this.#dropSchedules()
    emptyFrozen(this)
    this.timesMoved += 1
    this.#idPrefix = ownIdPrefix(this.#host.nodeId, this.epoch, this.timesMoved)
    this.idPrefixes.splice(0, Infinity, this.#idPrefix)
    this.intake.startOver(this.#idPrefix)
    this.#applied.apply(this.settings.forTopic())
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
    this.firstBacklog.stop()
    this.removals.stop()
    this.schedules?.stop()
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
    this.firstBacklog.stop()
    this.removals.stop()
    this.schedules?.stop()
    await this.log.close()
    this.saver.isPersisted = this.log.failure === undefined
    this.saver.saveAll()
    this.moves.stop()
    this.intake.wakeWaiters()
  }
}
