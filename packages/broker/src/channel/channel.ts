// Hot: `finish` runs for every FIN.

import { type ChannelName, isEphemeralName, MAX_ATTEMPTS } from '@tsq/protocol'

import { type ResponseOutcome, ChannelFull, type RequeueKind } from './window/outcomes.ts'
import { Backlog } from './backlog.ts'
import type { KeyScheduler } from './order/key-scheduler.ts'
import type { SavedChannel } from '../checkpoint/format/contents.ts'
import type { Snapshot } from '../checkpoint/snapshot.ts'
import { SaveState } from '../checkpoint/save-state.ts'
import type { Clock } from '../clock.ts'
import { copyBelow } from './copying.ts'
import type { Deferral } from './deferral.ts'
import { Delivery } from './delivery/delivery.ts'
import { dropMessages } from './dropping.ts'
import { Expiry } from './delivery/expiry.ts'
import { CLIENT_MAX_ATTEMPTS } from './failures.ts'
import type { Messages, Outcome } from './messages.ts'
import type { Wakeups } from './wakeups.ts'
import { Dispatcher } from './delivery/dispatcher.ts'
import type { ConsumerChannel } from './consumer-channel.ts'
import type { ChannelContext, ChannelHost, ChannelLimits } from './host.ts'
import type { AdministeredChannel, CheckpointedChannel, CompactedChannel } from './interfaces.ts'
import { Scheduling } from './scheduling.ts'
import { Settler } from './settler.ts'
import type { PartTraits } from '../topic/part-kind.ts'
import type { Holes, Range } from '../log/holes.ts'
import type { Counterparts } from './counterparts.ts'
import type { ChannelView } from '../peek/listing.ts'
import { Responses } from './responses.ts'
import { Retries } from './retries.ts'
import { ChannelDepth } from './stats/channel-depth.ts'
import { forgetCompacted, restoreParts, snapshotOf } from './channel-checkpoint.ts'
import { LatencyWindow } from './stats/latency-window.ts'
import { CHANNEL_DEFAULTS } from '../settings/overrides.ts'
import type { ChannelValues } from '../settings/table.ts'
import { type Subscriber, totalInFlight } from '../subscriber.ts'
import { makeParts } from './make-parts.ts'
import type { ChannelParts } from './parts.ts'
import type { ChannelCounts, ChannelStats } from './stats/stats.ts'
import type { Dispatchable } from '../turn.ts'
import { ChannelWarnings } from './stats/warnings.ts'
import type { WindowView } from './window/window.ts'

/** The exclusive upper bound of channel epochs. A checkpoint stores the epoch in 24 bits. */
const EPOCHS = 2 ** 24

/**
 * A cursor in its topic's log, and a window of the unsettled messages behind it. It connects the components that do the work:
 * see docs/dev/delivery.md. Only its topic uses the class as a whole.
 */
export class Channel
  implements
    ConsumerChannel,
    CheckpointedChannel,
    CompactedChannel,
    AdministeredChannel,
    Dispatchable
{
  readonly name: ChannelName
  readonly isEphemeral: boolean
  /** Distinguishes it from earlier channels of the same name. Recorded in its dead letters. */
  epoch: number
  isExiting = false
  isPaused = false
  /** Whether it is scheduled for dispatch at the end of this turn. Set by the turn. */
  isDirty = false
  /** Whether it has changed since its last checkpoint. Cleared by the saver. */
  isUnsaved = false
  readonly saves = new SaveState()
  readonly settler: Settler
  readonly subscribers: Subscriber[] = []
  /** The effective settings. */
  settings: ChannelValues = CHANNEL_DEFAULTS
  #joined: Counterparts<Channel> | undefined
  #dispatchTarget: Dispatchable = this
  #latency: LatencyWindow | undefined
  readonly #host: ChannelHost<Channel>
  readonly #clock: Clock
  readonly #limits: ChannelLimits
  readonly #window: WindowView
  readonly #deferral: Deferral
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #counts: ChannelCounts
  readonly #backlog: Backlog
  readonly #depth: ChannelDepth
  readonly #expiry: Expiry
  readonly #parts: ChannelParts
  readonly #dispatcher: Dispatcher
  readonly #retries: Retries<Channel>
  readonly #scheduling: Scheduling
  readonly #responses: Responses
  readonly #warnings: ChannelWarnings
  /** The end of the log at the last seek. Messages below are being replayed. */
  #replayEnd = 0

  constructor(name: ChannelName, host: ChannelHost<Channel>, shared: ChannelContext, from: number) {
    this.name = name
    this.isEphemeral = isEphemeralName(name)
    this.epoch = Math.floor(shared.random() * EPOCHS)
    this.#host = host
    this.#clock = shared.clock
    this.#limits = shared.limits
    const { latencyWindowMs } = shared.limits
    if (latencyWindowMs !== undefined) {
      this.#latency = new LatencyWindow(shared.clock, latencyWindowMs)
    }
    const onChanged = (): void => this.markChanged()
    const warn = (text: string): void => host.logger.warn(`channel(${name}): ${text}`)
    const parts = makeParts(name, host, shared, from, {
      timedOut: (sequence) => this.#responses.timedOut(sequence),
      cameDue: (sequence) => this.#cameDue(sequence),
      schedule: () => host.channelChanged(this),
      onChanged,
      warn,
    })
    this.#window = parts.window
    this.#deferral = parts.deferral
    this.#messages = parts.messages
    this.#wakeups = parts.wakeups
    this.#counts = parts.counts
    this.#warnings = new ChannelWarnings(parts.counts, warn)
    const isMemoryBound = this.isEphemeral || host.log.isEphemeral
    this.#parts = parts
    this.#backlog = new Backlog(host, isMemoryBound ? shared.limits.memQueueSize : undefined, parts)
    this.#retries = new Retries<Channel>(this, host, shared, parts)
    this.#responses = new Responses(this, host, shared, parts, this.#retries)
    this.#depth = new ChannelDepth(host, parts, this.#backlog)
    this.#expiry = new Expiry(shared.clock, parts, onChanged)
    this.#scheduling = new Scheduling(shared, parts, {
      limits: shared.limits,
      expiry: this.#expiry,
      clock: shared.clock,
      hasConsumers: () => this.subscribers.length > 0,
      releasedSequence: () => host.releasedSequence,
      onChanged,
    })
    this.settler = new Settler(parts, this.#expiry, onChanged)
    const delivery = new Delivery(host, shared, parts, this.#expiry)
    this.#dispatcher = new Dispatcher(
      parts,
      delivery,
      shared.limits.prefersNear === true,
      onChanged,
    )
  }

  // ---- Subscribers ----------------------------------------------------------------------------------------------

  subscribe(subscriber: Subscriber): void {
    const limit = this.#limits.maxChannelConsumers
    if (limit > 0 && this.subscribers.length >= limit) {
      throw new ChannelFull(`exceeds limit of ${limit}`)
    }
    this.subscribers.push(subscriber)
    this.#joined?.subscribe(subscriber)
  }

  /** @param inFlight how many its connection had, over all joined channels. */
  unsubscribe(subscriber: Subscriber, inFlight = totalInFlight(subscriber)): void {
    const at = this.subscribers.indexOf(subscriber)
    if (at === -1) return
    this.subscribers.splice(at, 1)
    this.#dispatcher.forget(subscriber)
    this.#scheduling.isolation.forget(subscriber)
    if (subscriber.inFlight > 0) this.#requeueFrom(subscriber, inFlight === 1)
    this.#messages.forgetOwner(subscriber)
    this.#joined?.unsubscribe(subscriber, inFlight)
    if (this.subscribers.length === 0 && this.isEphemeral && !this.isExiting) {
      this.#host.channelAbandoned(this)
    }
  }

  #requeueFrom(subscriber: Subscriber, wasAlone: boolean): void {
    for (const sequence of this.#window.inFlightOf(subscriber.id, subscriber.inFlight)) {
      if (this.#host.isStopping) this.#retries.deliverSoon(sequence)
      else this.#retries.connectionLost(sequence, subscriber, wasAlone)
    }
    this.markChanged()
  }

  ready(subscriber: Subscriber): void {
    this.#dispatcher.list(subscriber)
    if (!this.isDirty && this.#dispatcher.hasReady) this.#wakeups.requestTurn()
  }

  /** Picks up subscribers whose capacity was freed in a joined channel. */
  listReady(): void {
    for (const subscriber of this.subscribers) this.#dispatcher.list(subscriber)
  }

  // ---- Delivery -------------------------------------------------------------------------------------------------

  /** Called when the log has finished reading messages from disk. */
  onDiskRead(): void {
    this.#wakeups.onDiskRead()
  }

  /** Dispatches messages to the ready subscribers. Runs once per turn, after the commit. */
  dispatch(): void {
    if (this.isExiting) return
    try {
      this.#dispatch()
    } catch (error) {
      // Disconnect the consumers so that they reconnect, instead of waiting for messages that may never come.
      for (const subscriber of this.subscribers.slice()) subscriber.close()
      throw error
    }
  }

  #dispatch(): void {
    this.#wakeups.onTurn()
    if (!this.#deferral.isComplete) this.#scanStep()
    if (this.#expiry.passHeld()) this.#wakeups.requestTurn()
    if (this.#host.mayDeliver(this)) {
      const released = this.#deferral.limit(this.#host.releasedSequence)
      const { keys, rate, isolation } = this.#scheduling
      keys?.beforeDelivery(released)
      if (!this.isPaused) this.#dispatcher.run(released, keys, rate, isolation)
      if (keys?.afterDelivery() === true && this.#dispatcher.hasReady) this.#wakeups.requestTurn()
      if (keys?.isFull === true) this.#warnings.indexIsFull()
    }
    this.#backlog.measure()
    this.#warnings.checkMissingKeys(this.settings)
    this.#retries.sendDeadLetters()
    // Replayed messages are read from disk, so an ephemeral channel's memory limit does not apply to them.
    const isReplaying = this.isEphemeral && this.firstUndelivered() < this.#replayEnd
    if (!isReplaying && this.#deferral.isComplete && this.#backlog.dropExcess(this.scheduler)) {
      if (this.#host.log.isEphemeral && !this.isEphemeral) this.#warnings.checkOverflow()
      this.markChanged()
      this.#wakeups.requestTurn()
    }
  }

  // ---- Responses ------------------------------------------------------------------------------------------------

  finish(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome {
    const other = this.#joined?.finish(subscriber, source, offset)
    if (other === 'done') return other
    const outcome = this.#responses.finish(subscriber, source, offset)
    return outcome === 'done' ? outcome : (other ?? outcome)
  }

  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind = 'failed',
  ): ResponseOutcome {
    const other = this.#joined?.requeue(subscriber, source, offset, delayMs, kind)
    if (other === 'done') return other
    const outcome = this.#responses.requeue(subscriber, source, offset, delayMs, kind)
    return outcome === 'done' ? outcome : (other ?? outcome)
  }

  touch(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome {
    const other = this.#joined?.touch(subscriber, source, offset)
    if (other === 'done') return other
    const outcome = this.#responses.touch(subscriber, source, offset)
    return outcome === 'done' ? outcome : (other ?? outcome)
  }

  // ---- Joining --------------------------------------------------------------------------------------------------

  /** Channels of the topic's other logs that deliver to the same subscribers; undefined if there are none. */
  get joined(): Counterparts<Channel> | undefined {
    return this.#joined
  }

  /** What the turn runs to dispatch its messages: the channel itself, or its `JoinedChannel`. */
  get dispatchTarget(): Dispatchable {
    return this.#dispatchTarget
  }

  /** Time from publish to FIN; undefined if disabled. */
  get latency(): LatencyWindow | undefined {
    return this.#latency
  }

  /** For the node's own channel. */
  setJoined(joined: Counterparts<Channel> | undefined): void {
    this.#joined = joined
    this.#dispatchTarget = joined ?? this
  }

  /** Shares dispatch, statistics, settings and the rate limit with the node's own channel. Repeat it when the settings change. */
  follow(own: Channel): void {
    this.#dispatchTarget = own.#dispatchTarget
    this.#latency = own.#latency
    this.#scheduling.isolation = own.#scheduling.isolation
    const { maxDepth } = this.traits.dropsAtMaxDepth ? own.settings : CHANNEL_DEFAULTS
    this.apply({ ...own.settings, rate: 0, maxDepth }, own)
    this.#scheduling.rate = own.#scheduling.rate
  }

  /** Requeues the messages in flight, and leaves its counters to the node's own channel so that the totals never decrease. */
  unfollow(own: Channel, proxies: Iterable<Subscriber>): void {
    this.#dispatchTarget = this
    for (const proxy of proxies) this.unsubscribe(proxy)
    own.#counts.add(this.#counts)
  }

  // ---- Time -----------------------------------------------------------------------------------------------------

  #cameDue(sequence: number): void {
    this.#retries.cameDue(sequence)
    this.markChanged()
  }

  /** Registers a deferred message that has just been committed and counted by {@link received}. */
  registerDeferred(sequence: number, dueMs: number): void {
    this.#deferral.register(sequence, dueMs)
  }

  // ---- State ----------------------------------------------------------------------------------------------------

  /** Loads the deferred messages ahead of the cursor from the log. A long scan continues in later turns. */
  absorbFromLog(): void {
    this.#deferral.scanAll()
    this.#scanStep()
  }

  /** Completes the scan for deferred messages up to `end`, for an operation that must know them. */
  absorbBelow(end: number): void {
    this.#deferral.scanBelow(end, this.#host.releasedSequence)
  }

  #scanStep(): void {
    if (this.#deferral.scanStep(this.#host.releasedSequence)) this.#wakeups.requestTurn()
  }

  /** Counts newly committed messages, for `message_count`. */
  received(count: number): void {
    this.#counts.received += count
  }

  /** Takes messages that the topic releases late: `from`…`to`, exclusive. */
  receivedBetween(from: number, to: number): void {
    this.#deferral.scanReleased(from, to)
    this.#scanStep()
  }

  /** Drops all messages: waiting, in flight and deferred. */
  empty(): void {
    const released = this.#host.releasedSequence
    this.#messages.countSettled(this.pendingCount, 'dropped')
    this.#messages.reset(Math.max(released, this.#window.cursor))
    this.#parts.redelivery.clear()
    this.#retries.clear()
    this.#deferral.clear(released)
    for (const subscriber of this.subscribers) this.ready(subscriber)
    this.markChanged()
  }

  /**
   * Removes waiting messages, whether or not they were delivered before. Messages in flight are not affected.
   *
   * @param sequences of existing messages, ascending.
   * @param isDone whether they count as finished. Otherwise they count as dropped.
   * @returns the messages that were removed.
   */
  take(sequences: readonly number[], isDone: boolean): readonly number[] {
    const taken = this.#drop(sequences, isDone ? 'finished' : 'dropped')
    this.markChanged()
    return taken
  }

  /** Settles messages whose dead letters were stored before a crash. Returns whether there were any. */
  settleDeadLettered(sequences: readonly number[]): boolean {
    return this.#drop(sequences, 'recovered').length > 0
  }

  #drop(sequences: readonly number[], outcome: Outcome): number[] {
    this.absorbBelow((sequences.at(-1) ?? 0) + 1)
    return dropMessages(this.#parts, sequences, outcome)
  }

  /** Drops the new messages below `sequence`, but not deferred ones. */
  dropBelow(sequence: number): void {
    this.absorbBelow(sequence)
    if (this.#backlog.dropBelow(sequence)) this.markChanged()
  }

  /** Restarts at `sequence`, as if the channel had been created there. Messages in flight are forgotten. */
  seek(sequence: number): void {
    const { releasedSequence } = this.#host
    this.#resetForSeek()
    this.#messages.reset(sequence)
    this.#deferral.absorbedSequence = sequence
    this.receivedBetween(sequence, releasedSequence)
    this.#wakeups.requestTurn()
  }

  /** Empties the channel and increments its epoch, so that a replayed message can be dead-lettered again. */
  #resetForSeek(): void {
    this.empty()
    this.epoch = (this.epoch + 1) % EPOCHS
    this.#deferral.replay(this.#host.releasedSequence)
    // An ephemeral topic has no disk to replay from.
    this.#replayEnd = this.#host.log.isEphemeral ? 0 : this.#host.releasedSequence
  }

  /**
   * Restarts at the exact position of a channel of the topic, including its pending messages, with their attempts and delays.
   *
   * @param other may be this channel.
   * @param end messages from here on are all delivered again, as after a seek.
   */
  copy(other: Channel, end = Infinity): void {
    const paste = copyBelow(other.#parts, end)
    this.#resetForSeek()
    paste(this.#parts)
    this.#scanStep()
    this.#counts.received += this.pendingCount
    this.#wakeups.requestTurn()
  }

  /** Applies new effective settings. They are cached here so that the hot path never resolves them. */
  apply(settings: ChannelValues, own?: Channel): void {
    this.settings = settings
    // A lost max_attempts must not make clients discard what would have been dead-lettered.
    const highest = settings.isDamaged ? CLIENT_MAX_ATTEMPTS : MAX_ATTEMPTS
    this.#window.maxAttempts = settings.maxAttempts || highest
    this.#expiry.apply(settings)
    // The backlog may exceed the new limit.
    if (this.#backlog.apply(settings)) this.#wakeups.requestTurn()
    this.#scheduling.apply(settings, own === undefined ? undefined : own.#scheduling)
    this.#joined?.applySettings()
  }

  /** The message TTL; Infinity if the channel sets none. */
  get ttlMs(): number {
    return this.#expiry.ttlMs
  }

  /** Skips expired segments, even if the channel has no consumers. */
  passExpired(): void {
    if (this.#deferral.isComplete) this.#expiry.passSegments(this.#host.releasedSequence)
    if (this.#expiry.passHeld()) this.#wakeups.requestTurn()
  }

  /** Calls back once a checkpoint started after this call is written, or immediately if the channel has no checkpoints. */
  onceSaved(saved: () => void): void {
    if (this.isExiting || this.isEphemeral || this.#host.log.isEphemeral) {
      saved()
      return
    }
    this.saves.waiters.add(saved)
    this.markChanged()
  }

  /** Like {@link onceSaved}, for an operation that is confirmed to a client. With `--ack-after=fsync` it survives a power cut. */
  onceDurable(saved: () => void): void {
    this.saves.confirmedEnd = this.#host.log.endSequence
    this.onceSaved(saved)
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.markChanged()
    this.#wakeups.requestTurn()
  }

  /** The channel is deleted: closes its subscribers. */
  exit(): void {
    this.isExiting = true
    this.#parts.times.stop()
    this.#parts.dueTimes.stop()
    this.#scheduling.stop()
    this.#retries.stop()
    for (const subscriber of this.subscribers.slice()) subscriber.close()
  }

  /** Messages below are settled, except for the stragglers. */
  get floor(): number {
    return Math.min(this.#window.floor, this.#window.held.next())
  }

  get traits(): PartTraits {
    return this.#host.traits
  }

  /** Undefined without `order_by` and `fair_by`. */
  get scheduler(): KeyScheduler | undefined {
    return this.#scheduling.keys
  }

  /** Undefined without `order_by`. */
  get order(): KeyScheduler | undefined {
    return this.scheduler?.isOrdered === true ? this.scheduler : undefined
  }

  /** The first held message from `from` on that was neither delivered nor deferred, or else the cursor. */
  firstUndelivered(from = 0): number {
    return Math.min(this.#window.held.next(from), this.#window.cursor)
  }

  /** Whether the cursor has yet to reach some of the channel's messages. */
  get hasUnread(): boolean {
    return this.#host.log.holes.skip(this.#window.cursor) < this.#host.releasedSequence
  }

  get cursor(): number {
    return this.#window.cursor
  }

  /** Whether this channel still needs a message of the range, end exclusive. */
  needs(from: number, to: number): boolean {
    // An ephemeral channel replays whatever still exists, and does not prevent history from being deleted.
    if (this.isEphemeral && to <= this.#replayEnd) return false
    return to > this.#window.cursor || this.#window.hasUnsettledIn(from, to)
  }

  /** Deferred messages below are in the window, or settled. */
  get absorbedSequence(): number {
    return this.#deferral.absorbedSequence
  }

  /**
   * Compaction has turned messages ahead of the cursor into holes, so they must not be subtracted from the depth twice.
   *
   * @param deferred the deferred and single-channel messages among them.
   * @returns those that this channel had dropped.
   */
  compacted(deferred: Holes): readonly Range[] {
    const gone = forgetCompacted(this.#parts, deferred)
    this.markChanged()
    return gone
  }

  /** Read-only access to the channel's internals. */
  view(): ChannelView {
    const { log, releasedSequence } = this.#host
    const { window, redelivery, deferral, held, dueTimes } = this.#parts
    return { window, redelivery, deferral, held, log, releasedSequence, dueTimes }
  }

  /** Frees memory allocated for a burst. */
  trim(): void {
    this.#window.trim()
    this.scheduler?.trim()
  }

  snapshot(): Snapshot {
    return snapshotOf(this.#parts, this, this.#clock)
  }

  /** To add to a time on the broker's clock to get a due time in Unix ms. */
  get wallOffsetMs(): number {
    return this.#parts.dueTimes.offsetMs()
  }

  /** About how many entries its checkpoint has. Messages in flight do not count, since they are mostly consecutive. */
  get listedCount(): number {
    const { unsettled, held, droppedAhead, cursor } = this.#window
    return (
      unsettled - this.#messages.inFlightCount + held.count + droppedAhead.countIn(cursor, Infinity)
    )
  }

  /** Resumes from a checkpoint. Messages that were in flight are redelivered. */
  restore(checkpoint: SavedChannel): void {
    this.isPaused = checkpoint.isPaused
    this.saves.isPaused = checkpoint.isPaused
    this.epoch = checkpoint.epoch
    restoreParts(this.#parts, checkpoint, this.#clock)
  }

  /** Schedules a checkpoint. In an ephemeral topic that only frees the consumed messages. */
  markChanged(): void {
    if (this.isUnsaved) return
    this.isUnsaved = true
    this.#host.channelUnsaved(this)
  }

  get inFlightCount(): number {
    return this.#messages.inFlightCount
  }

  /** How many checkpoints have been written. */
  get savedCount(): number {
    return this.saves.count
  }

  /** How many messages are unsettled or were never delivered. */
  get pendingCount(): number {
    return this.#depth.pending
  }

  /** Waiting messages of its own log, including deferred ones. */
  get waitingCount(): number {
    return this.#depth.waiting
  }

  /** The size of the same messages. It is never too high, and may be too low if it is less than `needed`. */
  waitingBytes(needed = 0): number {
    return this.#backlog.bytes(needed)
  }

  /** Includes the adopted channels joined to it. */
  stats(): ChannelStats {
    const own = this.#depth.stats()
    return this.#joined?.addStatsTo(own) ?? own
  }
}
