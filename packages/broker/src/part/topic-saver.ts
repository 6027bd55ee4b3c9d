import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import { isDefect } from '../base/assert.ts'
import type { CheckpointedChannel } from '../channel/interfaces.ts'
import type { LastRetention } from '../settings/last-retention.ts'
import type { LogContext } from '../log/context.ts'
import { codeOf } from '../log/disk/disk-health.ts'
import { Holes } from '../log/holes.ts'
import { diskFailure } from '../log/outcomes.ts'
import type { Done } from '../log/sync/sync-later.ts'
import { doAll, type Steps } from '../base/steps.ts'
import { PLAIN_FORMAT, type TopicState } from '../storage/stored-state.ts'
import { isSmall, writeChannel } from './channel-writer.ts'
import type { SaveState } from '../checkpoint/save-state.ts'
import { SaveWaiters } from '../checkpoint/save-waiters.ts'
import type { Moves } from '../storage/moves.ts'
import type { PartState } from './part-state.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'

interface SavedPart extends PartState<CheckpointedChannel> {
  readonly isOfCluster: boolean
  readonly isExiting: boolean
  readonly moves: Moves
  readonly recorded: { flush(): void }
  readonly conversion: TopicState['conversion']
  readonly timesMoved: number
  readonly firstBacklog: { readonly stored: TopicState['firstBacklog'] }
  readonly level: { readonly marks: Partial<TopicState> }
  readonly lastRetention: LastRetention | undefined
  readonly retention: { readonly deletedUntilMs: number; readonly keepsHistory: boolean }
  readonly kept: { state(): Partial<TopicState> } | undefined
  hasDurableChannel(): boolean
  channelUnsaved(channel: CheckpointedChannel): void
  channelAwaitsSave(channel: CheckpointedChannel): void
}

/**
 * A checkpoint that needs more steps than this is written in the background. Each step is a
 * fraction of a millisecond of work.
 */
const STEPS_AT_ONCE = 8
const STATE = 'topic.json'
const SETTINGS = 'settings.json'

/**
 * Saves the state of a topic and the checkpoints of its channels. Does nothing for an ephemeral topic, which has no
 * folder.
 */
export class TopicSaver {
  /** False once any write has failed. */
  isPersisted = true
  /** Why `settings.json` is out of date, until a retry succeeds. */
  settingsError: Error | undefined
  /** Whether {@link saveAll} has run, after which nothing more is written. */
  isClosed = false
  /** The last error of each file that could not be written, until that file is written or removed. */
  readonly unsaved = new Map<string, Error>()
  readonly #topic: SavedPart
  readonly #folder: TopicFolder | undefined
  readonly #context: Pick<LogContext, 'disk' | 'probeFolder' | 'retryQueue'>
  /** Whether `topic.json` is to be written after the next checkpoint. */
  #isStateStale = false
  /** Waiters of deleted channels whose checkpoint files have not been removed yet. */
  readonly #removals = new Map<ChannelName, SaveWaiters>()
  /** Waiters for the next write of `topic.json`. */
  readonly #stateWaiters = new SaveWaiters()

  constructor(
    topic: SavedPart,
    folder: TopicFolder | undefined,
    context: Pick<LogContext, 'disk' | 'probeFolder' | 'retryQueue'>,
  ) {
    this.#topic = topic
    this.#folder = folder
    this.#context = context
    folder?.onSyncFailure((channel, error) => this.#syncFailed(channel, error))
  }

  /**
   * Schedules another write of a file whose sync has failed, since the kernel may have dropped the
   * file's pages.
   *
   * @param name the channel of a checkpoint; undefined for `topic.json`.
   */
  #syncFailed(name: string | undefined, error: Error): void {
    this.#failed(
      name === undefined ? 'sync of topic.json' : `checkpoint of channel(${name})`,
      error,
    )
    if (this.#topic.isExiting) return
    if (name === undefined) this.#context.retryQueue.add('save state', () => this.#writeState())
    else this.#topic.channels.get(name as ChannelName)?.checkpoints.markChanged()
  }

  /** Why `topic.json` is out of date, until a retry succeeds. */
  get stateError(): Error | undefined {
    return this.unsaved.get(STATE)
  }

  /** Why a channel's checkpoint is out of date or has not been removed, until a retry succeeds. */
  channelError(name: ChannelName): Error | undefined {
    return (
      this.unsaved.get(checkpointOf(name)) ??
      this.#context.retryQueue.errorOf(this.#removalOf(name))
    )
  }

  /**
   * Why a restart would not find a new channel. Undefined once the channel has been saved for the
   * first time.
   */
  creationError(name: ChannelName): Error | undefined {
    const isUnsaved = this.#topic.channels.get(name)?.saves.count === 0
    const isNew = isUnsaved && this.#folder?.lists(name) !== true
    return isNew ? this.channelError(name) : undefined
  }

  /** Writes the state and every checkpoint again, because from now on they must survive a power cut. */
  saveDurably(): void {
    for (const channel of this.#topic.channels.values()) this.saveChannel(channel, true)
    this.saveState()
  }

  /** Syncs what {@link saveAll} has written. */
  async flush(): Promise<void> {
    await this.#folder?.flush()
  }

  /** Saves the state and all checkpoints, because the topic closes. */
  saveAll(): void {
    if (this.#folder === undefined) return
    this.#folder.skipsUnchanged = true
    // Skip the files of an idle partition, because publishes wait during a handover, and the
    // successor reads only the replica. The files are then as recent as a crash would leave them,
    // which is enough for a stranded copy.
    this.#folder.skipsFiles = this.#folder.isRebuilt && this.#isIdle
    this.syncMoves()
    for (const name of this.#removals.keys()) {
      if (!this.#topic.channels.has(name)) this.#removeCheckpoint(name)
    }
    for (const channel of this.#topic.channels.values()) this.saveChannel(channel)
    this.saveState()
    if (this.settingsError !== undefined) this.saveSettings()
    this.isClosed = true
    // Reset both flags, because a replicated topic may be opened again with the same folder.
    this.#folder.skipsUnchanged = this.#folder.skipsFiles = false
  }

  get #isIdle(): boolean {
    if (this.unsaved.size > 0 || this.#removals.size > 0) return false
    return this.#topic.channels
      .values()
      .every((channel) => !channel.checkpoints.isUnsaved && isSmall(channel))
  }

  /**
   * Blocks until the successors of moved messages are durable. If that fails, the moved messages
   * stay on disk.
   */
  syncMoves(): void {
    try {
      this.#topic.moves.syncNow()
    } catch (error) {
      this.#failed('sync of moved messages', error as Error)
    }
  }

  // ---- Channels -------------------------------------------------------------------------------------------------

  /** Saves a new channel, so that it survives a restart. */
  addChannel(channel: CheckpointedChannel): void {
    this.saveMoved(channel)
    if (channel.isEphemeral) return
    // List the channel in `topic.json` only in the next round of checkpoints, because thousands of
    // channels may be created at once.
    this.saveStateWith(channel)
  }

  /** Writes `topic.json` after the channel's next checkpoint, so that many changes take one write. */
  saveStateWith(channel: CheckpointedChannel): void {
    this.#isStateStale = true
    this.#topic.channelUnsaved(channel)
  }

  /**
   * Saves a channel that is new or has been moved. A large checkpoint is saved in the background
   * (see {@link whenSaved}), unless the catalog is about to record the operation as applied.
   */
  saveMoved(channel: CheckpointedChannel): void {
    const isCatalogued =
      this.#topic.catalogVersion !== undefined || this.#topic.kind === 'partition'
    if (isCatalogued || isSmall(channel)) this.saveChannel(channel, true)
    else this.#saveInBackground(channel, () => {})
  }

  /** Calls back once a checkpoint that was handed to the background is written. */
  whenSaved({ saves }: CheckpointedChannel, saved: () => void): void {
    if (saves.awaitedCount === 0) saved()
    else saves.waiters.addToLatest(saved)
  }

  /** @param mustBeDurable whether this checkpoint must survive a power cut. */
  saveChannel(channel: CheckpointedChannel, mustBeDurable = false): void {
    doAll(this.saveChannelInSteps(channel, mustBeDurable, false))
  }

  /**
   * Saves a channel synchronously if its checkpoint is small, and otherwise in the background.
   *
   * @param saved called once the checkpoint is written or the channel is deleted. Also called if a
   * synchronous write fails; that write is retried.
   */
  saveChannelSoon(channel: CheckpointedChannel, saved: () => void): void {
    if (channel.saves.awaitedCount > 0) {
      this.#saveInBackground(channel, saved)
      return
    }
    const steps = this.saveChannelInSteps(channel, true, false)
    for (let step = 0; step < STEPS_AT_ONCE; step++) {
      if (steps.next().done !== true) continue
      saved()
      return
    }
    steps.return()
    this.#saveInBackground(channel, saved)
  }

  /**
   * Asks the `Checkpointer` for a save. A checkpoint in progress is not restarted, or repeated
   * requests could prevent any checkpoint from completing.
   */
  #saveInBackground(channel: CheckpointedChannel, saved: () => void): void {
    channel.saves.awaitedCount += 1
    channel.checkpoints.onceSaved(() => {
      channel.saves.awaitedCount -= 1
      saved()
    })
    this.#topic.channelAwaitsSave(channel)
  }

  /**
   * Saves a channel in steps. Stops early if another save of the channel starts in between.
   *
   * @param isRoutine whether the `Checkpointer` runs the steps. Only then may the steps pause.
   */
  saveChannelInSteps(
    channel: CheckpointedChannel,
    mustBeDurable = false,
    isRoutine = true,
  ): Steps<void> {
    return this.#supersede(channel, this.#saveChannel(channel, mustBeDurable, isRoutine))
  }

  /**
   * Like {@link saveChannelInSteps}, for a `ResponseSave`. Only the checkpoint is written, and
   * everything else is left to the periodic save that follows. The steps may pause.
   */
  saveResponsesInSteps(channel: CheckpointedChannel): Steps<void> {
    channel.saves.hasSavedResponses = true
    // The caller syncs afterwards without blocking. Sync within the write only if an operation is
    // waiting for this write to be durable.
    const isDurable = channel.saves.durableWaits > 0
    return this.#supersede(channel, this.#writeChannel(channel, isDurable, true, true))
  }

  /** Calls back once a channel's last checkpoint is as durable as the log's level requires, or its sync has failed. */
  syncChannel({ name }: CheckpointedChannel, done: Done): void {
    this.#folder!.syncChannel(name, done)
  }

  /**
   * Runs a save that replaces the save in progress. The new save stops in turn if a later save
   * replaces it.
   */
  *#supersede(channel: CheckpointedChannel, steps: Steps<void>): Steps<void> {
    channel.saves.current = steps
    channel.saves.pause = undefined
    try {
      while (steps.next().done !== true) {
        yield
        if (channel.saves.current !== steps || channel.isExiting) return
      }
    } finally {
      steps.return()
    }
  }

  *#saveChannel(
    channel: CheckpointedChannel,
    mustBeDurable: boolean,
    isRoutine: boolean,
  ): Steps<void> {
    channel.checkpoints.isUnsaved = false
    if (channel.isExiting || this.#folder === undefined) return
    if (channel.isEphemeral) {
      this.#saveReleased()
      return
    }
    const { saves } = channel
    const isFrequent = isRoutine && (saves.hasSavedResponses || saves.responseWaits > 0)
    if (isRoutine) saves.hasSavedResponses = false
    const isConfirmed = this.#topic.log.firstSequence < saves.confirmedEnd
    yield* this.#writeChannel(channel, mustBeDurable || isConfirmed, isRoutine, isFrequent)
    // All logs of a channel share its quota, and `quota.isUnsaved` covers only the node's own log.
    // Any other log always saves the quota.
    const { quota } = channel
    const isQuotaUsed = quota !== undefined && (quota.isUnsaved || this.#topic.kind !== 'own')
    if (isQuotaUsed || (this.#isStateStale && !mustBeDurable)) this.saveState()
    channel.afterSave()
  }

  *#writeChannel(
    channel: CheckpointedChannel,
    mustBeDurable: boolean,
    isRoutine: boolean,
    isFrequent: boolean,
  ): Steps<void> {
    const { saves } = channel
    channel.checkpoints.isUnsaved = false
    saves.waiters.began()
    const { isPaused, cursor, absorbedSequence } = channel
    const { unsettled, held } = channel.view().window
    const listedEnd = unsettled + held.count === 0 ? 0 : Math.max(cursor, absorbedSequence)
    saves.listedEnd = Math.max(saves.listedEnd, listedEnd)
    const folder = this.#folder!
    const outcome = yield* writeChannel(channel, folder, {
      // Whether a channel is paused must survive a power cut.
      isDurable: mustBeDurable || saves.awaitedCount > 0 || isPaused || saves.isPaused,
      isRoutine: isRoutine && saves.awaitedCount === 0 && isPaused === saves.isPaused,
      isFrequent,
      onFailure: (error) => this.#writeFailed(checkpointOf(channel.name), error),
      beforeWrite: () => this.#beforeCheckpoint(channel, isRoutine),
    })
    if (outcome !== 'failed') this.unsaved.delete(checkpointOf(channel.name))
    if (outcome === 'written') {
      saves.count += 1
      saves.listedEnd = listedEnd
      saves.isPaused = isPaused
      saves.waiters.saved()
      this.#context.retryQueue.drop(this.#removalOf(channel.name))
      this.#removed(channel.name)
    } else {
      this.#topic.channelUnsaved(channel)
    }
  }

  /** @throws file system errors. */
  *#beforeCheckpoint(channel: CheckpointedChannel, mayPause: boolean): Steps<void> {
    this.#topic.recorded.flush()
    yield* this.#awaitMoves(channel, mayPause)
    // The checkpoint is written even if this save fails, since consumers must be able to empty a
    // full disk.
    if (this.#topic.removals.isUrgent) this.saveState()
  }

  /**
   * Waits until the successors of moved messages are durable, because the checkpoint that is about
   * to be written no longer lists those messages.
   *
   * @throws file system errors.
   */
  *#awaitMoves({ saves }: CheckpointedChannel, mayPause: boolean): Steps<void> {
    const { moves } = this.#topic
    if (moves.isEmpty) return
    if (!mayPause) {
      moves.syncNow()
      return
    }
    const pause: NonNullable<SaveState['pause']> = { onEnd: undefined }
    const wait = { isOver: false }
    saves.pause = pause
    moves.whenSynced(() => {
      wait.isOver = true
      if (saves.pause === pause) saves.pause = undefined
      pause.onEnd?.()
    })
    if (saves.responseWaits > 0) moves.hurry()
    try {
      while (!wait.isOver) yield
    } finally {
      if (saves.pause === pause) saves.pause = undefined
    }
  }

  /**
   * Saves `topic.json` for an ephemeral channel, which has no checkpoint. The file records how far
   * messages were released, so that after a crash a new channel does not receive those messages
   * again.
   */
  #saveReleased(): void {
    const isMoved = this.#folder?.state.releasedSequence !== this.#topic.releasedSequence
    if (isMoved && this.#folder !== undefined && !this.#topic.hasDurableChannel()) this.saveState()
  }

  /** Records in the topic's state that a channel is deleted. */
  unlistChannel({ name, isEphemeral }: CheckpointedChannel): void {
    if (isEphemeral) this.#saveReleased()
    else if (this.stateError !== undefined || this.#folder?.tryUnlist(name) !== true)
      this.saveState()
  }

  /** Removes the checkpoint of a deleted channel, retrying until it succeeds. Then releases the channel's waiters. */
  removeChannel({ name, saves }: CheckpointedChannel): void {
    this.unsaved.delete(checkpointOf(name))
    const waiters = this.#removals.get(name) ?? new SaveWaiters()
    waiters.add(() => saves.waiters.end())
    this.#removals.set(name, waiters)
    this.#removeCheckpoint(name)
  }

  #removeCheckpoint(name: ChannelName): void {
    const remove = (): void => {
      // Remove the channel from `topic.json` first. After a crash, a listed channel without a
      // checkpoint would restart at the oldest message.
      if (this.#folder?.lists(name) === true) this.#writeState()
      this.#folder?.removeChannel(name)
      this.#removed(name)
    }
    const error = this.#context.retryQueue.attempt(this.#removalOf(name), remove)
    if (error === undefined) return
    const text = `failed to remove the checkpoint of channel(${name}), will retry - ${error.message}`
    this.#topic.logger.error(text, { about: 'disk' })
  }

  /** Releases the waiters of a deleted channel once its checkpoint is gone. */
  #removed(name: ChannelName): void {
    this.#removals.get(name)?.end()
    this.#removals.delete(name)
  }

  #removalOf(channel: ChannelName): string {
    return `remove channel ${channel}`
  }

  // ---- The topic itself -----------------------------------------------------------------------------------------

  /**
   * Writes `topic.json`, and retries until the write succeeds.
   *
   * @param saved called once the file is written, or the topic is deleted.
   */
  saveState(saved?: () => void): void {
    if (saved !== undefined) this.#stateWaiters.add(saved)
    const error = this.#context.retryQueue.attempt('save state', () => this.#writeState())
    if (error !== undefined) this.#writeFailed(STATE, error)
    else if (this.#topic.isExiting) this.#stateWaiters.end()
  }

  /**
   * Writes `topic.json` on a disk that is known to be full, and returns whether the file fitted. A
   * failure is retried, but does not mark the disk as failed.
   */
  trySaveState(): boolean {
    return this.#context.retryQueue.attempt('save state', () => this.#writeState()) === undefined
  }

  /** The format version in `topic.json`. */
  get version(): number {
    return this.#folder?.state.version ?? PLAIN_FORMAT
  }

  /**
   * Raises the topic's format version, so that releases that do not support the format refuse to
   * open the topic. Must be called before anything is written in that format.
   *
   * @throws {PublishFailure} if the write fails.
   */
  raiseVersion(version: number): void {
    if (this.#folder === undefined || this.#folder.state.version >= version) return
    this.saveStateNow({ version })
  }

  /** Writes `topic.json` before a publish that depends on it. @throws {PublishFailure} */
  saveStateNow(change: Partial<TopicState> = {}): void {
    try {
      this.#folder?.writeState({ ...this.#state(), ...change })
      this.#isStateStale = false
    } catch (error) {
      this.#failed('writing topic.json', error as Error)
      throw diskFailure(error as Error)
    }
  }

  /** Writes `settings.json`, retrying until it succeeds. */
  saveSettings(): void {
    if (this.#topic.settings.preservesFile) return
    const write = (): void => {
      this.#folder?.writeSettings(this.#topic.settings.encode())
      this.settingsError = undefined
      this.unsaved.delete(SETTINGS)
    }
    const error = this.#context.retryQueue.attempt('save settings', write)
    this.settingsError = error
    if (error !== undefined) this.#writeFailed(SETTINGS, error)
  }

  /** Releases all waiters, because the topic is deleted and nothing more will be written. */
  releaseWaiters(): void {
    this.#stateWaiters.end()
    for (const name of this.#removals.keys()) this.#removed(name)
  }

  #writeState(): void {
    this.#folder?.writeState(this.#state())
    this.unsaved.delete(STATE)
    this.#isStateStale = false
    this.#topic.removals.saved()
    for (const { quota } of this.#topic.channels.values()) {
      if (quota && this.#topic.kind === 'own') quota.isUnsaved = false
    }
    this.#stateWaiters.end()
  }

  /** What `topic.json` would hold if it were written now. Only for a topic with a folder. */
  encodedState(): Buffer {
    return this.#folder!.encode(this.#state())
  }

  #state(): TopicState {
    const { isPaused, releasedSequence, log, idPrefixes, channels, catalogVersion } = this.#topic
    const { conversion, timesMoved } = this.#topic
    const firstBacklog = this.#topic.firstBacklog.stored
    const { schedulesFrom } = this.#folder!.state
    const holes = this.#durableHoles()
    const marks = this.#topic.marks.all
    const deletedUntilMs = Math.ceil(this.#topic.retention.deletedUntilMs)
    const removals = this.#topic.removals.state()
    const quotas = []
    const replays = []
    const filters = []
    const starts = []
    // A queue must not take the jobs from before its channel for its own.
    const needsStarts = this.#topic.retention.keepsHistory || this.#topic.settings.isDeclared
    for (const { name, quota, storedUsage, admin, filterHistory } of channels.values()) {
      const { createdAt, restoredStart } = admin.history
      const sequence = restoredStart || (needsStarts ? createdAt : 0)
      if (sequence > log.firstSequence && !isEphemeralName(name))
        starts.push({ channel: name, sequence })
      const former = filterHistory?.toStored(name, log.firstSequence)
      if (former !== undefined) filters.push(former)
      const usage = quota?.usage ?? storedUsage
      if (usage !== undefined) quotas.push({ channel: name, usage })
      if (admin.history.sequences.isEmpty) continue
      const history = admin.history.ranges
      if (history.length > 0) replays.push({ channel: name, history })
    }
    // Record everything below the log's start as a hole. The log has forgotten those holes, but the
    // replica may still have messages in that range.
    if (this.#topic.isOfCluster) holes.unshift([1, log.firstSequence])
    return {
      version: this.version,
      isPaused,
      releasedSequence,
      holes,
      idPrefixes,
      channels: [...channels.keys()].filter((name) => !isEphemeralName(name)),
      ...(catalogVersion === undefined ? {} : { catalogVersion }),
      ...(this.#topic.lastRetention && { retention: this.#topic.lastRetention }),
      ...(marks.length > 0 && { marks }),
      ...(quotas.length > 0 && { quotas }),
      ...(deletedUntilMs > 0 && { deletedUntilMs }),
      ...(replays.length > 0 && { replays }),
      ...(filters.length > 0 && { filters }),
      ...(starts.length > 0 && { starts }),
      ...(removals && { removals }),
      ...this.#topic.kept?.state(),
      ...(conversion && { conversion }),
      ...(firstBacklog && { firstBacklog }),
      ...(timesMoved > 0 && { timesMoved }),
      ...(schedulesFrom !== undefined && { schedulesFrom }),
      ...this.#topic.level.marks,
    }
  }

  /** The log's recorded holes, except for moved messages whose successors are not durable yet. */
  #durableHoles(): [number, number][] {
    const { log, moves } = this.#topic
    if (moves.isEmpty) return log.holes.recorded.ranges()
    const [holes, kept] = [new Holes(), new Holes()]
    holes.addAll(log.holes.recorded)
    kept.addSorted(moves.kept().toSorted(([a], [b]) => a - b))
    holes.subtract(kept)
    return holes.ranges()
  }

  /** Records a failed write that will be retried. */
  #writeFailed(file: string, error: Error): void {
    this.isPersisted = false
    const isNew = codeOf(this.unsaved.get(file)) !== codeOf(error)
    if (!isDefect(error)) this.unsaved.set(file, error)
    if (!this.#context.disk.fileFailed(error) || !isNew) return
    const what = file === STATE || file === SETTINGS ? `writing ${file}` : file
    this.#topic.logger.error(`${what} failed - ${error.message}`, { about: 'disk' })
  }

  #failed(what: string, error: Error): void {
    this.isPersisted = false
    const shouldLog = this.#context.disk.failed(error, this.#context.probeFolder)
    if (shouldLog) this.#topic.logger.error(`${what} failed - ${error.message}`, { about: 'disk' })
  }
}

function checkpointOf(channel: string): string {
  return `checkpoint of channel(${channel})`
}
