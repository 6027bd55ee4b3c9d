import type { Clock } from '../../time/clock.ts'
import type { ChannelHistory } from './channel-history.ts'
import type { FoundFrame } from '../../log/reading/found-frame.ts'
import type { Expiry } from '../delivery/expiry.ts'
import type { ChildRetries } from '../host.ts'
import { Completions } from '../leases/completions.ts'
import type { Outcome } from '../messages.ts'
import type { Backlog } from '../sizes/backlog.ts'
import type { ChannelState } from '../state.ts'
import { DEAD_LETTERING, DEFERRED, IN_FLIGHT, SETTLED, WAITING } from '../../window/cells.ts'
import { copyBelow } from './copying.ts'
import { dropMessages, isWaiting } from './dropping.ts'
import { delayOf, endDelayAgain, type EndedDelay } from './promotions.ts'
import { ReplacedRuns } from './replaced-runs.ts'
import { type Families, waitsForChildren } from '../families/families.ts'
import type { Ending } from '../finished/format.ts'

/** The exclusive upper bound of channel epochs. A checkpoint stores the epoch in 24 bits. */
export const EPOCHS = 2 ** 24

interface MovedChannel {
  epoch: number
  readonly pendingCount: number
  readonly checkpoints: { markChanged(): void }
  readonly families: Families | undefined
  childRetriesOf(parent: number): ChildRetries | undefined
  stopRun(sequence: number): void
}

interface AdministrationContext {
  readonly host: { readonly releasedSequence: number }
  readonly clock: Clock
  readonly backlog: Backlog
  readonly expiry: Pick<Expiry, 'isExpired' | 'history'>
  readonly retries: {
    readonly unstoredCount: number
    interrupted(sequence: number): void
    unstored(): Iterable<number>
    returnUnstored(sequences: ReadonlySet<number>): number
  }
  /**
   * Called when all messages have been forgotten, including those in flight and those on their way
   * to the dead-letter topic.
   */
  onEmptied(): void
}

/**
 * Moves a channel, or removes messages from the channel, without a consumer's response. The caller
 * must save the result.
 */
export class Administration {
  /** The end of the log at the last seek. Messages with a lower sequence number are being replayed. */
  replayEnd = 0
  readonly #channel: MovedChannel
  readonly #state: ChannelState
  readonly #context: AdministrationContext

  constructor(channel: MovedChannel, state: ChannelState, context: AdministrationContext) {
    this.#channel = channel
    this.#state = state
    this.#context = context
  }

  get history(): ChannelHistory {
    return this.#context.expiry.history
  }

  get #released(): number {
    return this.#context.host.releasedSequence
  }

  /**
   * Completes the scan for deferred messages up to `end`, for an operation that must know which
   * messages are deferred.
   */
  scanBelow(end: number): void {
    this.#state.deferral.scanBelow(end, this.#released)
  }

  /**
   * Whether an existing message is unsettled. Call {@link scanBelow} first, or a deferred message
   * that is already settled may count as unsettled.
   */
  isPending(sequence: number): boolean {
    const { window, deferral } = this.#state
    return (
      window.stateOf(sequence) !== SETTLED ||
      isWaiting(window, sequence, deferral.ahead.has(sequence))
    )
  }

  /** Whether {@link deliverAfter} is postponing a replacement. */
  get hasReplacedRuns(): boolean {
    return this.#state.messages.replacedRuns !== undefined
  }

  /**
   * Whether a pending message is in flight or being dead-lettered, so that it is too late to remove
   * it.
   */
  isRunning(sequence: number): boolean {
    const state = this.#state.window.stateOf(sequence)
    return state === IN_FLIGHT || state === DEAD_LETTERING
  }

  /** Whether a message has failed for good, and stays pending only until its dead letter is stored. */
  isDying(sequence: number): boolean {
    return this.#state.window.stateOf(sequence) === DEAD_LETTERING
  }

  /**
   * Whether a message has outlived its TTL. The message's delay is ignored, so the result may be
   * true too early.
   */
  mayHaveExpired({ bytes, start, hasHeaders }: FoundFrame): boolean {
    return this.#context.expiry.isExpired(bytes, start, hasHeaders, 0)
  }

  // ---- Failed messages whose dead letters have no room ----------------------------------------------------------

  get unstoredCount(): number {
    return this.#context.retries.unstoredCount
  }

  /**
   * The sequence numbers of the messages whose dead letters have no room, ascending. Later changes
   * do not affect the result.
   */
  unstored(): Iterable<number> {
    return this.#context.retries.unstored()
  }

  /**
   * Queues the given messages for delivery again, if their dead letters are still not stored, and
   * returns how many were queued. The caller need not wait for a checkpoint, since the last
   * checkpoint lists these messages as pending too.
   */
  returnUnstored(sequences: ReadonlySet<number>): number {
    this.#channel.checkpoints.markChanged()
    return this.#context.retries.returnUnstored(sequences)
  }

  /** Notes that a dead message was returned as the later message `retry`, which is stored. */
  noteRetry(dead: number, retry: number): void {
    ;(this.#state.messages.completions ??= new Completions()).addRetry(dead, retry)
  }

  // ---- Removing messages ----------------------------------------------------------------------------------------

  /** Drops all messages: waiting, in flight and deferred. */
  empty(outcome: Outcome = 'dropped'): void {
    const { window, messages, redelivery, deferral, counts } = this.#state
    const { pendingCount } = this.#channel
    messages.countSettled(pendingCount, outcome)
    if (outcome === 'dropped') counts.emptied += pendingCount
    messages.reset(Math.max(this.#released, window.cursor))
    redelivery.clear()
    deferral.clear(this.#released)
    this.#context.onEmptied()
    this.#channel.checkpoints.markChanged()
  }

  /**
   * Removes waiting messages, whether or not they were delivered before. Messages in flight are not
   * affected.
   *
   * @param sequences of existing messages, ascending.
   * @param isDone whether the messages count as finished. Otherwise they count as dropped.
   * @returns the messages that were removed.
   */
  take(sequences: readonly number[], isDone: boolean): readonly number[] {
    const taken = this.#drop(sequences, isDone ? 'finished' : 'dropped')
    const { recorder } = this.#state.messages
    if (!isDone && recorder?.isForDeadLetters === true)
      for (const sequence of taken) recorder.addDropped(sequence)
    this.#channel.checkpoints.markChanged()
    return taken
  }

  /**
   * Like {@link take}, for messages that are cancelled or replaced. A parent takes its children with
   * it. Returns whether any message was removed.
   */
  cancel(given: readonly number[], ending: Ending = 'cancelled'): boolean {
    const { filter, runs, replacedRuns } = this.#state.messages
    // A stopped run ends as cancelled, also if it leaves flight just as its replacement is stored.
    // A replaced run that a restart has cut short ends as a dead letter.
    const sequences =
      (runs === undefined && replacedRuns === undefined) || ending === 'cancelled'
        ? given
        : given.filter((one) => !runs?.stopped.has(one) && !replacedRuns?.isCutShort(one))
    const children = this.#stopChildrenOf(sequences)
    if (children.length > 0) this.cancel(children)
    // First drop the messages that the filter would have skipped, so that they get no finished
    // record.
    if (filter?.isCaughtUp === false) {
      const excluded = sequences.filter((one) => this.isPending(one) && filter.excludes(one))
      this.#drop(excluded, 'filtered')
    }
    const { length } = this.#drop(sequences, 'dropped', ending)
    this.#channel.checkpoints.markChanged()
    this.#state.counts.cancelled += length
    return length > 0
  }

  /**
   * Removes messages from a replay that began in this turn, as if the replay had never included
   * them.
   *
   * @param sequences ascending. The scan for deferred messages need only have covered those that
   * are already absorbed.
   */
  omit(sequences: readonly number[]): void {
    // Count the replayed messages before subtracting these, or `message_count` would fall.
    this.#state.deferral.countUnscanned()
    const { length } = dropMessages(this.#state, sequences, 'recovered')
    this.#state.messages.countReceived(-length)
  }

  /**
   * Like {@link cancel}, for replayed messages. These get no finished records, since they got
   * theirs when they first ended.
   */
  cancelAgain(sequences: readonly number[]): void {
    const children = this.#stopChildrenOf(sequences)
    if (children.length > 0) this.cancelAgain(children)
    const { length } = this.#drop(sequences, 'dropped')
    if (length > 0) this.#channel.checkpoints.markChanged()
    this.#state.counts.cancelled += length
  }

  /** Stops the running children of the parents among some messages, and returns the other pending ones. */
  #stopChildrenOf(sequences: readonly number[]): number[] {
    this.scanBelow((sequences.at(-1) ?? 0) + 1)
    const children = sequences.flatMap((one) => this.#childrenOf(one)).toSorted((a, b) => a - b)
    for (const child of children)
      if (this.#state.window.stateOf(child) === IN_FLIGHT) this.#channel.stopRun(child)
    return children.filter((child) => !this.isRunning(child) && child < this.#released)
  }

  /** The pending children of a message that is about to be removed. A running parent is removed only later. */
  #childrenOf(sequence: number): readonly number[] {
    const { families } = this.#channel
    if (waitsForChildren(this.#state.window, sequence)) return families?.pendingOf(sequence) ?? []
    const retried = this.#channel.childRetriesOf(sequence)?.pending ?? []
    return retried.length > 0 && this.isPending(sequence) && !this.isRunning(sequence)
      ? retried
      : []
  }

  /**
   * If the message `run` is in flight, postpones its deferred replacement until `run` leaves
   * flight. `run` is not delivered again.
   *
   * @param first the replacement's first child, or else the replacement. Its children wait too.
   * @param storedDueMs given when the log is opened.
   */
  deliverAfter(run: number, successor: number, first: number, storedDueMs?: number): void {
    const { window, messages } = this.#state
    const isOpening = storedDueMs !== undefined
    const isCutShort =
      isOpening && window.stateOf(run) === WAITING && messages.runs?.stopped.has(run) !== true
    if (window.stateOf(run) !== IN_FLIGHT && !isCutShort) return
    messages.replacedRuns ??= new ReplacedRuns(this.#state, this.#context.clock, {
      cancel: (ended) => this.cancel([ended], 'replaced'),
      deadLetter: (ended) => this.#context.retries.interrupted(ended),
      isPending: (one) => this.isPending(one),
    })
    messages.replacedRuns.add(run, successor, first, storedDueMs)
    if (isCutShort) messages.replacedRuns.markCutShort(run)
    // After a crash, a run that the checkpoint lacks would be removed as if it had never started.
    if (!isOpening) messages.unsavedResponses?.saveSoon()
  }

  /**
   * Settles messages whose dead letters or records were stored before a crash. Returns those that were
   * pending.
   */
  settleDeadLettered(sequences: readonly number[]): readonly number[] {
    return this.#drop(sequences, 'recovered')
  }

  #drop(sequences: readonly number[], outcome: Outcome, ending?: Ending): number[] {
    this.scanBelow((sequences.at(-1) ?? 0) + 1)
    return dropMessages(this.#state, sequences, outcome, ending)
  }

  /** Drops the new messages below `sequence`, except for deferred messages. */
  dropBelow(sequence: number): void {
    this.scanBelow(sequence)
    if (this.#context.backlog.dropBelow(sequence)) this.#channel.checkpoints.markChanged()
  }

  // ---- Moving ---------------------------------------------------------------------------------------------------

  /** Makes a deferred message due now. Returns undefined if it is not deferred, or waits for its children. */
  promote(sequence: number): EndedDelay | undefined {
    const { window, messages, times } = this.#state
    this.scanBelow(sequence + 1)
    if (window.stateOf(sequence) !== DEFERRED || waitsForChildren(window, sequence))
      return undefined
    const delay = { epoch: this.#channel.epoch, dueMs: delayOf(this.#state, sequence) }
    const now = this.#context.clock.now()
    messages.defer(sequence, Math.min(window.deadlineOf(sequence), now))
    // The caller's next call may come before the timer, and must not find the message deferred.
    times.endDelays(now)
    this.#channel.checkpoints.markChanged()
    return delay
  }

  /**
   * Repeats a promotion that was made at `promotedMs`, in Unix ms. Returns false if the channel has
   * it already. The scan for deferred messages must have covered the message.
   */
  promoteAgain(sequence: number, { epoch, dueMs }: EndedDelay, promotedMs: number): boolean {
    if (epoch !== this.#channel.epoch) return false
    const offsetMs = this.#state.dueTimes.offsetMs()
    const promotedAt = Math.min(promotedMs - offsetMs, this.#context.clock.now())
    if (!endDelayAgain(this.#state, sequence, dueMs, promotedAt)) return false
    this.#channel.checkpoints.markChanged()
    return true
  }

  /**
   * Restarts at `sequence`, as if the channel had been created there. Messages in flight are
   * forgotten.
   */
  seek(sequence: number): void {
    const { messages, deferral, wakeups } = this.#state
    this.#resetForSeek()
    messages.reset(sequence)
    deferral.absorbedSequence = sequence
    deferral.scanReleased(sequence, this.#released)
    deferral.continueScan(this.#released)
    wakeups.requestTurn()
  }

  /**
   * Restarts at the exact position of one of the topic's channels, including that channel's pending
   * messages with their attempts and delays.
   *
   * @param source may be this channel.
   * @param end messages from here on are all delivered again, as after a seek.
   */
  copy(source: { readonly admin: Administration }, end = Infinity): void {
    const { window, messages, deferral, counts, wakeups } = this.#state
    const paste = copyBelow(source.admin.#state, end)
    this.#resetForSeek()
    paste(this.#state)
    deferral.continueScan(this.#released)
    const behindCursor = window.countUnsettledIn(0, window.cursor) + window.held.count
    counts.received += messages.filter === undefined ? this.#channel.pendingCount : behindCursor
    wakeups.requestTurn()
  }

  /**
   * Empties the channel and increments its epoch, so that a replayed message can be dead-lettered
   * again.
   */
  #resetForSeek(): void {
    const { log, messages, deferral } = this.#state
    this.empty()
    messages.filter?.moved()
    this.#channel.epoch = (this.#channel.epoch + 1) % EPOCHS
    deferral.replay(this.#released)
    // An ephemeral topic has no disk to replay from.
    this.replayEnd = log.isEphemeral ? 0 : this.#released
  }
}
