// Hot: `finish` runs for every FIN.

import { type ChannelName, isEphemeralName, MAX_ATTEMPTS } from '@tsq/protocol'

import { type ResponseOutcome, ChannelFull, type RequeueKind } from '../window/outcomes.ts'
import { Backlog } from './sizes/backlog.ts'
import type { KeyScheduler } from './order/key-scheduler.ts'
import { SaveState } from '../checkpoint/save-state.ts'
import type { Deferral } from './time/deferral.ts'
import { Delivery } from './delivery/delivery.ts'
import { Expiry } from './delivery/expiry.ts'
import { Leases } from './leases/leases.ts'
import type { Messages } from './messages.ts'
import { Administration, EPOCHS } from './operations/administration.ts'
import { Checkpoints } from './operations/checkpoints.ts'
import { LogUsage } from './operations/log-usage.ts'
import type { Wakeups } from './wakeups.ts'
import { Dispatcher } from './delivery/dispatcher.ts'
import type { ConsumerChannel } from './consumers/consumer-channel.ts'
import type { ChannelContext, ChannelHost } from './host.ts'
import type {
  AdministeredChannel,
  ChannelView,
  CheckpointedChannel,
  CompactedChannel,
} from './interfaces.ts'
import { Scheduling } from './delivery/scheduling.ts'
import { Settler } from './responses/settler.ts'
import type { PartTraits } from '../storage/part-kind.ts'
import type { Counterparts } from './counterparts.ts'
import type { RemoteConsumers } from './sources/remote.ts'
import { Responses } from './responses/responses.ts'
import { Retries } from './responses/retries.ts'
import { ChannelDepth } from './stats/channel-depth.ts'
import { LatencyWindow } from './stats/latency-window.ts'
import { CHANNEL_DEFAULTS, CLIENT_MAX_ATTEMPTS } from '../settings/overrides.ts'
import type { ChannelValues } from '../settings/table.ts'
import { type Subscriber, totalInFlight } from './consumers/subscriber.ts'
import { makeState } from './make-state.ts'
import type { ChannelState } from './state.ts'
import type { ChannelCounts, ChannelStats } from './stats/stats.ts'
import type { Dispatchable } from '../time/turn.ts'
import { ChannelWarnings } from './stats/warnings.ts'
import type { WindowView } from '../window/window.ts'

/**
 * A channel: a cursor in its topic's log, and a window of the unsettled messages behind the cursor.
 * This class connects the components that do the work; see docs/dev/delivery.md.
 *
 * Only the topic uses the class as a whole. The checkpointer works with {@link checkpoints},
 * compaction with {@link usage}, operators' commands with {@link admin}, and limits and statistics
 * with {@link depth}.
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
  /**
   * Distinguishes this channel from earlier ones of the same name. Its dead letters record the
   * epoch.
   */
  epoch: number
  isExiting = false
  isPaused = false
  /** Whether the channel is scheduled for dispatch at the end of this turn. Only `Turn` sets it. */
  isDirty = false
  readonly saves = new SaveState()
  readonly checkpoints: Checkpoints
  readonly admin: Administration
  readonly usage: LogUsage
  readonly settler: Settler
  /** Counts the messages of this channel's own log, without the channels joined to it. */
  readonly depth: ChannelDepth
  readonly scheduling: Scheduling
  readonly deferral: Deferral
  readonly subscribers: Subscriber[] = []
  /**
   * The consumers on other nodes, if its topic is partitioned and has some. They are not
   * among {@link subscribers}.
   */
  remoteConsumers: RemoteConsumers | undefined
  /** The effective settings. */
  settings: ChannelValues = CHANNEL_DEFAULTS
  #joined: Counterparts<Channel> | undefined
  #dispatchTarget: Dispatchable = this
  #latency: LatencyWindow | undefined
  #leases: Leases | undefined
  readonly #host: ChannelHost<Channel>
  readonly #shared: ChannelContext
  readonly #window: WindowView
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #counts: ChannelCounts
  readonly #backlog: Backlog
  readonly #expiry: Expiry
  readonly #state: ChannelState
  readonly #dispatcher: Dispatcher
  readonly #retries: Retries<Channel>
  readonly #responses: Responses
  readonly #warnings: ChannelWarnings

  constructor(name: ChannelName, host: ChannelHost<Channel>, shared: ChannelContext, from: number) {
    this.name = name
    this.isEphemeral = isEphemeralName(name)
    this.epoch = Math.floor(shared.random() * EPOCHS)
    this.#host = host
    this.#shared = shared
    const { latencyWindowMs } = shared.limits
    if (latencyWindowMs !== undefined) {
      this.#latency = new LatencyWindow(shared.clock, latencyWindowMs)
    }
    const onChanged = (): void => this.checkpoints.markChanged()
    const warn = (text: string): void => host.logger.warn(`channel(${name}): ${text}`)
    const state = makeState(name, host, shared, from, {
      timedOut: (sequence) => this.#timedOut(sequence),
      cameDue: (sequence) => this.#cameDue(sequence),
      schedule: () => host.channelChanged(this),
      onChanged,
      warn,
    })
    this.#window = state.window
    this.deferral = state.deferral
    this.#messages = state.messages
    this.#wakeups = state.wakeups
    this.#counts = state.counts
    this.#warnings = new ChannelWarnings(state.counts, warn)
    const isMemoryBound = this.isEphemeral || host.log.isEphemeral
    this.#state = state
    this.checkpoints = new Checkpoints(this, state, shared, () => host.channelUnsaved(this))
    this.#backlog = new Backlog(host, isMemoryBound ? shared.limits.memQueueSize : undefined, state)
    this.#retries = new Retries<Channel>(this, host, shared, state)
    this.#responses = new Responses(this, shared, state, this.#retries)
    this.depth = new ChannelDepth(host, state, this.#backlog)
    this.#expiry = new Expiry(shared.clock, state, this.#retries, onChanged)
    this.scheduling = new Scheduling({ topic: host.name, channel: name }, shared, state, {
      limits: shared.limits,
      expiry: this.#expiry,
      clock: shared.clock,
      hasConsumers: () => this.subscribers.length > 0 || this.remoteConsumers !== undefined,
      isWithholding: () => host.isWithholding,
      releasedSequence: () => host.releasedSequence,
      onChanged,
    })
    this.admin = new Administration(this, state, {
      host,
      clock: shared.clock,
      backlog: this.#backlog,
      retries: this.#retries,
      expiry: this.#expiry,
      onEmptied: () => this.#onEmptied(),
    })
    this.usage = new LogUsage(this, state, host, this.#expiry)
    this.settler = new Settler(state, onChanged)
    const delivery = new Delivery(this, host, shared, state, this.#expiry)
    this.#dispatcher = new Dispatcher(
      state,
      delivery,
      shared.limits.prefersNear === true,
      onChanged,
    )
  }

  // ---- Subscribers ----------------------------------------------------------------------------------------------

  subscribe(subscriber: Subscriber): void {
    const limit = this.#shared.limits.maxChannelConsumers
    if (limit > 0 && this.subscribers.length >= limit) {
      throw new ChannelFull(`exceeds limit of ${limit}`)
    }
    this.subscribers.push(subscriber)
    const { holder } = subscriber
    // An earlier connection of the holder is half open, and its messages would reach nobody.
    if (holder) for (const earlier of this.leases.subscribe(subscriber, holder)) earlier.close()
    this.#joined?.subscribe(subscriber)
  }

  /**
   * Removes a subscriber and requeues its messages in flight.
   *
   * @param inFlight how many messages its connection had in flight, over all joined channels.
   */
  unsubscribe(subscriber: Subscriber, inFlight = totalInFlight(subscriber)): void {
    const at = this.subscribers.indexOf(subscriber)
    if (at === -1) return
    this.subscribers.splice(at, 1)
    this.release(subscriber, inFlight)
    this.#joined?.unsubscribe(subscriber, inFlight)
    this.deleteIfAbandoned()
  }

  /**
   * Requeues the messages of a subscriber that has left, except for its leases.
   *
   * @param inFlight how many messages its connection had in flight, over all joined channels.
   * @param isInterrupted whether it left because an nsqd is stopping. Its deliveries then do not
   *   count as failed.
   */
  release(subscriber: Subscriber, inFlight: number, isInterrupted = this.#host.isStopping): void {
    this.#dispatcher.forget(subscriber)
    this.scheduling.isolation.forget(subscriber)
    this.#leases?.release(subscriber, inFlight, isInterrupted)
    if (subscriber.inFlight > 0) this.#requeueFrom(subscriber, inFlight === 1, isInterrupted)
    this.#messages.forgetOwner(subscriber)
  }

  /** Deletes an ephemeral channel that has no consumer on any node. */
  deleteIfAbandoned(): void {
    if (this.subscribers.length > 0 || !this.isEphemeral || this.isExiting) return
    // A channel that follows the node's own channel is deleted together with that one.
    if (this.#joined === undefined && this.#dispatchTarget !== this) return
    if (this.remoteConsumers !== undefined) return
    for (const other of this.#joined?.others ?? []) if (other.remoteConsumers !== undefined) return
    this.#host.channelAbandoned(this)
  }

  #requeueFrom(subscriber: Subscriber, wasAlone: boolean, isInterrupted: boolean): void {
    if (!isInterrupted) this.#counts.abandoned += subscriber.inFlight
    const isOwn = (owner: number): boolean => owner === subscriber.id
    for (const sequence of this.#window.inFlightOf(isOwn, subscriber.inFlight)) {
      if (isInterrupted) this.#retries.interrupted(sequence)
      else this.#retries.connectionLost(sequence, subscriber, wasAlone)
    }
    this.checkpoints.markChanged()
  }

  ready(subscriber: Subscriber): void {
    this.#dispatcher.list(subscriber)
    if (!this.isDirty && this.#dispatcher.hasReady) this.#wakeups.requestTurn()
  }

  /**
   * Offers all subscribers to the dispatcher again. A response in a joined channel may have freed
   * their capacity.
   */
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
      // Disconnect the consumers so that they reconnect, instead of waiting for messages that may
      // never come.
      for (const subscriber of this.subscribers.slice()) subscriber.close()
      throw error
    }
  }

  /** Dispatches now, with a consumer on another node among the ready subscribers. */
  dispatchTo(remote: Subscriber): void {
    if (remote.holder !== undefined) this.leases.subscribe(remote, remote.holder)
    this.#dispatcher.list(remote)
    try {
      this.dispatch()
    } finally {
      this.#dispatcher.forget(remote)
      this.scheduling.isolation.forget(remote)
    }
  }

  /**
   * An estimate of how many messages could be delivered now, which includes unread messages of busy
   * keys. It is 0 if a ready subscriber would get nothing.
   */
  get deliverableCount(): number {
    if (this.isPaused || this.isExiting || !this.#host.mayDeliver(this)) return 0
    const released = this.deferral.limit(this.#host.releasedSequence)
    return this.#dispatcher.countDeliverable(released, this.scheduler, this.scheduling.rate)
  }

  get suspectCount(): number {
    return this.#state.redelivery.suspectCount
  }

  #dispatch(): void {
    this.#wakeups.onTurn()
    this.#messages.replacedRuns?.endRuns()
    if (!this.deferral.isComplete) this.deferral.continueScan(this.#host.releasedSequence)
    if (this.#expiry.passHeld()) this.#wakeups.requestTurn()
    if (this.#host.mayDeliver(this)) {
      const released = this.deferral.limit(this.#host.releasedSequence)
      const { keys, rate, isolation } = this.scheduling
      this.#expiry.passUnread(released)
      keys?.beforeDelivery(released)
      if (!this.isPaused) this.#dispatcher.run(released, keys, rate, isolation)
      if (keys?.afterDelivery() === true && this.#dispatcher.hasReady) this.#wakeups.requestTurn()
      if (keys?.isFull === true) this.#warnings.indexIsFull()
      if (this.settings.priorities) this.#warnings.checkPriorities(keys!.index.invalidPriorities)
    }
    this.#backlog.measure()
    this.#warnings.checkMissingKeys(this.settings)
    this.#retries.sendDeadLetters()
    // Replayed messages are read from disk, so an ephemeral channel's memory limit does not apply
    // to them.
    const isReplaying = this.isEphemeral && this.usage.firstUndelivered() < this.admin.replayEnd
    if (!isReplaying && this.deferral.isComplete && this.#backlog.dropExcess(this.scheduler)) {
      if (this.#host.log.isEphemeral && !this.isEphemeral) this.#warnings.checkOverflow()
      this.checkpoints.markChanged()
      this.#wakeups.requestTurn()
    }
    if (this.checkpoints.mustSaveNow(this.scheduling.isolation.isActive)) this.#host.saveNow(this)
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

  /** Undoes a delivery that never reached its consumer. */
  takeBack(subscriber: Subscriber, source: Buffer, offset: number): void {
    this.#responses.takeBack(subscriber, source, offset)
  }

  /** The leases of this channel's own log. A channel that has no holders never creates them. */
  get leases(): Leases {
    this.#leases ??= new Leases(this, this.#host, this.#shared, this.#state, {
      responses: this.#responses,
      retries: this.#retries,
    })
    return this.#leases
  }

  /** How many of the messages in flight are leased. */
  get leasedCount(): number {
    return this.#leases?.count ?? 0
  }

  // ---- Joining --------------------------------------------------------------------------------------------------

  /**
   * Channels of the topic's other logs that deliver to the same subscribers; undefined if there are
   * none.
   */
  get joined(): Counterparts<Channel> | undefined {
    return this.#joined
  }

  /**
   * The object that the turn calls to dispatch this channel: the channel itself, or its
   * `JoinedChannel`.
   */
  get dispatchTarget(): Dispatchable {
    return this.#dispatchTarget
  }

  /** The recent times from publish to FIN; undefined if latency statistics are disabled. */
  get latency(): LatencyWindow | undefined {
    return this.#latency
  }

  /** Links the node's own channel to the channels of the same name in the topic's other logs. */
  setJoined(joined: Counterparts<Channel> | undefined): void {
    this.#joined = joined
    this.#dispatchTarget = joined ?? this
  }

  /**
   * Makes this channel, which belongs to an adopted log or a partition, follow the node's own
   * channel. The two then share their dispatch, latency statistics, settings and rate limit. Call
   * it again whenever the settings change.
   */
  follow(own: Channel): void {
    this.#dispatchTarget = own.#dispatchTarget
    this.#latency = own.#latency
    this.scheduling.isolation = own.scheduling.isolation
    const { maxDepth } = this.traits.dropsAtMaxDepth ? own.settings : CHANNEL_DEFAULTS
    this.apply({ ...own.settings, rate: 0, holdUntilMs: 0, maxDepth }, own)
    this.scheduling.rate = own.scheduling.rate
  }

  /**
   * Stops following the node's own channel, and requeues the messages in flight. This channel's
   * counters are added to those of `own`, so that the totals never decrease.
   */
  unfollow(own: Channel, proxies: Iterable<Subscriber>): void {
    this.#dispatchTarget = this
    this.remoteConsumers?.close()
    for (const proxy of proxies) this.unsubscribe(proxy)
    own.#counts.add(this.#counts)
  }

  // ---- Time -----------------------------------------------------------------------------------------------------

  #timedOut(sequence: number): void {
    if (this.#messages.leaseOf(sequence) === undefined) this.#responses.timedOut(sequence)
    else this.leases.expired(sequence)
  }

  #cameDue(sequence: number): void {
    if (this.#messages.replacedRuns?.holdsBack(sequence) !== true) this.#retries.cameDue(sequence)
    this.checkpoints.markChanged()
  }

  // ---- State ----------------------------------------------------------------------------------------------------

  /** Counts newly committed messages, for `message_count`. */
  received(count: number): void {
    this.#counts.received += count
  }

  #onEmptied(): void {
    this.#retries.clear()
    for (const subscriber of this.subscribers) this.ready(subscriber)
  }

  /**
   * Applies new effective settings. They are cached here so that the hot path never resolves them.
   */
  apply(settings: ChannelValues, own?: Channel): void {
    this.settings = settings
    // Damaged settings may have lost a `max_attempts`. Cap the attempts that clients see, so that
    // they do not discard a message that would have been dead-lettered.
    const highest = settings.isDamaged ? CLIENT_MAX_ATTEMPTS : MAX_ATTEMPTS
    this.#window.maxAttempts = settings.messageRetries ? highest : settings.maxAttempts || highest
    this.#expiry.apply(settings)
    // The backlog may exceed the new limit.
    if (this.#backlog.apply(settings)) this.#wakeups.requestTurn()
    this.scheduling.apply(settings, own === undefined ? undefined : own.scheduling)
    this.#joined?.applySettings()
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.checkpoints.markChanged()
    this.#wakeups.requestTurn()
  }

  /** Shuts down a deleted channel: stops its timers and closes its subscribers. */
  exit(): void {
    this.isExiting = true
    this.remoteConsumers?.close()
    this.#state.times.stop()
    this.#state.dueTimes.stop()
    this.scheduling.stop()
    this.#retries.stop()
    for (const subscriber of this.subscribers.slice()) subscriber.close()
  }

  get maxDelayMs(): number {
    return this.#host.maxDelayMs
  }

  get traits(): PartTraits {
    return this.#host.traits
  }

  /** The key scheduler; undefined without `order_by`, `fair_by` and `priorities`. */
  get scheduler(): KeyScheduler | undefined {
    return this.scheduling.keys
  }

  /** The key scheduler if it keeps each key in order; undefined without `order_by`. */
  get order(): KeyScheduler | undefined {
    return this.scheduler?.isOrdered === true ? this.scheduler : undefined
  }

  get cursor(): number {
    return this.#window.cursor
  }

  /** Every deferred message with a lower sequence number is in the window, or settled. */
  get absorbedSequence(): number {
    return this.deferral.absorbedSequence
  }

  /** Read-only access to the channel's internals. */
  view(): ChannelView {
    const { log, releasedSequence } = this.#host
    const { window, redelivery, deferral, held, times, dueTimes, messages } = this.#state
    const state = { window, redelivery, deferral, held, times, dueTimes, messages }
    return { ...state, index: this.scheduler?.index, log, releasedSequence }
  }

  /** Frees memory allocated for a burst. */
  trim(): void {
    this.#window.trim()
    this.scheduler?.trim()
  }

  get inFlightCount(): number {
    return this.#messages.inFlightCount
  }

  /** How many messages are unsettled or were never delivered. */
  get pendingCount(): number {
    return this.depth.pending
  }

  /**
   * The size of the messages that `depth.waiting` counts. The result is never too high. It may
   * be too low if it is less than `needed`.
   */
  waitingBytes(needed = 0): number {
    return this.#backlog.bytes(needed)
  }

  /**
   * Whether the channel must refuse publishes at `max_depth` despite `drop_largest`, because its
   * index is too full to tell which key is the largest.
   */
  get isLargestUnknown(): boolean {
    return this.#backlog.isLargestUnknown(this.scheduler)
  }

  /** The statistics of this channel together with the channels joined to it. */
  stats(): ChannelStats {
    const own = this.depth.stats()
    return this.#joined?.addStatsTo(own) ?? own
  }
}
