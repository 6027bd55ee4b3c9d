// Hot: `respond` runs for every FIN.

import { type ChannelName, isEphemeralName, MAX_ATTEMPTS } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import type { Quota } from './rate/rate.ts'
import { Screening } from './delivery/screening.ts'
import { type LogOwner, NoChannel } from './log-owner.ts'
import type { AnyOutcome, AnyResponse } from './responses/verbs.ts'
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
import type { ChannelContext, ChannelHost, ChildRetries } from './host.ts'
import type {
  AdministeredChannel,
  ChannelView,
  CheckpointedChannel,
  CompactedChannel,
} from './interfaces.ts'
import { Scheduling } from './order/scheduling.ts'
import { Runs } from './runs/runs.ts'
import { type MessageListener, Watches } from './runs/watches.ts'
import { Settler } from './responses/settler.ts'
import type { PartTraits } from '../storage/part-kind.ts'
import type { RemoteConsumers } from './sources/remote.ts'
import { Responses } from './responses/responses.ts'
import { Retries } from './responses/retries.ts'
import { ChannelDepth } from './stats/channel-depth.ts'
import { CHANNEL_DEFAULTS, CLIENT_MAX_ATTEMPTS } from '../settings/overrides.ts'
import type { ChannelValues } from '../settings/table.ts'
import type { Subscriber } from './consumers/subscriber.ts'
import { makeState } from './make-state.ts'
import type { ChannelState } from './state.ts'
import type { ChannelCounts } from './stats/stats.ts'
import { ChannelWarnings } from './stats/warnings.ts'
import type { WindowView } from '../window/window.ts'
import { ChannelFilter } from './filter/channel-filter.ts'
import { FilterHistory } from './filter/filter-history.ts'
import { type Filter, formatFilter } from '../settings/values/filter.ts'
import { Families } from './families/families.ts'
import { Recorder } from './finished/recorder.ts'
import { recordTopicName } from '../base/dead-letter-names.ts'
import type { QuotaUsage, StoredFilters } from '../storage/stored-state.ts'

/**
 * A channel's position in one log of its topic: a cursor, and a window of the unsettled messages
 * behind the cursor. This class connects the components that do the work; see docs/dev/delivery.md.
 *
 * Consumers reach it through their `Channel`. The checkpointer works with {@link checkpoints},
 * compaction with {@link usage}, operators' commands with {@link admin}, and limits and statistics
 * with {@link depth}.
 */
export class ChannelLog implements CheckpointedChannel, CompactedChannel, AdministeredChannel {
  readonly name: ChannelName
  readonly isEphemeral: boolean
  /**
   * Distinguishes this channel from earlier channels of the same name. Dead letters record the
   * epoch of their channel.
   */
  epoch: number
  isExiting = false
  /** The channel that delivers from this log. Only `Channel` sets this field. */
  channel: LogOwner = new NoChannel(this, false)
  readonly saves = new SaveState()
  readonly checkpoints: Checkpoints
  readonly admin: Administration
  readonly usage: LogUsage
  readonly settler: Settler
  readonly depth: ChannelDepth
  readonly deferral: Deferral
  /** The consumers on other nodes that fetch from this log, if there are any. */
  remoteConsumers: RemoteConsumers | undefined
  /** The channel's settings, as far as they apply to this kind of log. */
  settings: ChannelValues = CHANNEL_DEFAULTS
  /** Undefined without the setting `filter`. Only {@link apply} sets this field. */
  filter: ChannelFilter | undefined
  /**
   * How much of the channel's quota is used. The log holds this only while it belongs to no
   * `Channel`, whose throttle counts the usage otherwise.
   */
  storedUsage: QuotaUsage | undefined
  #leases: Leases | undefined
  readonly #host: ChannelHost<ChannelLog>
  readonly #shared: ChannelContext
  readonly #window: WindowView
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #counts: ChannelCounts
  readonly #backlog: Backlog
  readonly #expiry: Expiry
  readonly #screening: Screening
  readonly #scheduling: Scheduling
  readonly #state: ChannelState
  readonly #dispatcher: Dispatcher
  readonly #retries: Retries<ChannelLog>
  readonly #responses: Responses
  readonly #warnings: ChannelWarnings
  #hasSettings = false

  constructor(
    name: ChannelName,
    host: ChannelHost<ChannelLog>,
    shared: ChannelContext,
    from: number,
  ) {
    this.name = name
    this.isEphemeral = isEphemeralName(name)
    this.epoch = Math.floor(shared.random() * EPOCHS)
    this.#host = host
    this.#shared = shared
    const onChanged = (): void => this.checkpoints.markChanged()
    const warn = (text: string): void => host.logger.warn(`channel(${name}): ${text}`)
    const state = makeState(name, host, shared, from, {
      timedOut: (sequence) => this.#timedOut(sequence),
      cameDue: (sequence) => this.#cameDue(sequence),
      schedule: () => this.requestTurn(),
      onChanged,
      warn,
    })
    this.#window = state.window
    this.deferral = state.deferral
    this.#messages = state.messages
    this.#messages.openFamilies = () =>
      new Families(state, shared.clock, {
        childRetriesOf: (parent) => this.childRetriesOf(parent),
        judge: (children) => host.judgeChildren(this, children),
        deadLetter: (parent, error) => {
          this.#retries.childFailed(parent, error)
          onChanged()
        },
      })
    this.#wakeups = state.wakeups
    this.#counts = state.counts
    this.#warnings = new ChannelWarnings(state.counts, warn)
    const isMemoryBound = this.isEphemeral || host.log.isEphemeral
    this.#state = state
    this.checkpoints = new Checkpoints(this, state, shared, () => host.channelUnsaved(this))
    this.#backlog = new Backlog(host, isMemoryBound ? shared.limits.memQueueSize : undefined, state)
    this.#retries = new Retries<ChannelLog>(this, host, shared, state)
    this.#responses = new Responses(this, shared, state, this.#retries)
    this.depth = new ChannelDepth(host, state, this.#backlog)
    this.#expiry = new Expiry(shared.clock, state, this.#retries, onChanged)
    this.#screening = new Screening(state, this.#expiry, shared, onChanged)
    this.#scheduling = new Scheduling(shared, state, {
      limits: shared.limits,
      screening: this.#screening,
      clock: shared.clock,
      hasConsumers: () => this.channel.subscribers.length > 0 || this.remoteConsumers !== undefined,
      isWithholding: () =>
        host.isWithholding && (this.filter === undefined || !this.usage.hasUnread),
      releasedSequence: () => host.releasedSequence,
      channel: name,
      otherLogs: () => host.otherLogs,
      onDefect: shared.onDefect,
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
    const delivery = new Delivery(this, host, shared.clock, state, this.#screening)
    this.#dispatcher = new Dispatcher(
      state,
      delivery,
      shared.limits.prefersNear === true,
      onChanged,
    )
  }

  // ---- Subscribers ----------------------------------------------------------------------------------------------

  /**
   * Requeues the messages of a subscriber that has left, except for its leases.
   *
   * @param inFlight how many messages the subscriber's connection had in flight, from all sources.
   * @param isInterrupted whether the subscriber left because an nsqd is stopping or has turned it
   * away. The deliveries then do not count as failed.
   */
  release(
    subscriber: Subscriber,
    inFlight: number,
    isInterrupted = this.#host.isStopping || subscriber.isTurnedAway === true,
  ): void {
    this.#dispatcher.forget(subscriber)
    this.channel.isolation.forget(subscriber)
    this.#leases?.release(subscriber, inFlight, isInterrupted)
    if (subscriber.inFlight > 0) this.#requeueFrom(subscriber, inFlight === 1, isInterrupted)
    this.#messages.forgetOwner(subscriber)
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

  /** Called when a subscriber may have capacity again. */
  ready(subscriber: Subscriber): void {
    this.#dispatcher.list(subscriber)
    if (!this.channel.isDirty && this.#dispatcher.hasReady) this.#wakeups.requestTurn()
  }

  /** Like {@link ready}, but requests no turn, because the caller is about to dispatch. */
  offer(subscriber: Subscriber): void {
    this.#dispatcher.list(subscriber)
  }

  // ---- Delivery -------------------------------------------------------------------------------------------------

  /** Schedules the channel for dispatch at the end of this turn. */
  requestTurn(): void {
    if (!this.channel.isDirty) this.#shared.turn.addChannel(this.channel)
  }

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
      for (const subscriber of this.channel.subscribers.slice()) subscriber.close()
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
      this.channel.isolation.forget(remote)
    }
  }

  /**
   * An estimate of how many messages could be delivered now. The estimate includes unread messages
   * whose keys may be busy, but is 0 if a ready subscriber would get nothing.
   */
  get deliverableCount(): number {
    if (this.isPaused || this.isExiting || !this.#host.gate.isOpen(this)) return 0
    const released = this.#deliverableEnd()
    return this.#dispatcher.countDeliverable(released, this.scheduler, this.channel.throttle?.limit)
  }

  /**
   * The exclusive end of the messages that may be delivered. With a filter, that is the cursor,
   * because the filter must read a message first.
   */
  #deliverableEnd(): number {
    if (this.filter !== undefined) return this.#window.cursor
    return this.deferral.limit(this.#host.releasedSequence)
  }

  get suspectCount(): number {
    return this.#state.redelivery.suspectCount
  }

  #dispatch(): void {
    this.#wakeups.onTurn()
    if (this.#messages.runs !== undefined) this.#endRuns(this.#messages.runs)
    this.#messages.replacedRuns?.endRuns()
    this.#messages.watches?.findEnded(this.admin)
    if (!this.deferral.isComplete) this.deferral.continueScan(this.#host.releasedSequence)
    this.#activeFilter()?.run()
    if (this.#expiry.passHeld()) this.#wakeups.requestTurn()
    if (this.#host.gate.isOpen(this)) {
      if (this.#messages.families !== undefined) this.#releaseParents(this.families!)
      const released = this.#deliverableEnd()
      const { keys } = this.#scheduling
      const { isPaused, throttle, isolation } = this.channel
      this.#screening.passExpiredSegments(released)
      keys?.beforeDelivery(released)
      if (!isPaused) this.#dispatcher.run(released, keys, throttle?.limit, isolation)
      if (keys?.afterDelivery() === true && this.#dispatcher.hasReady) this.#wakeups.requestTurn()
      if (keys?.isFull === true) this.#warnings.indexIsFull()
      if (this.settings.priorities) this.#warnings.checkPriorities(keys!.index.invalidPriorities)
    }
    this.#backlog.measure()
    this.#warnings.checkMissingKeys(this.settings)
    this.#retries.sendDeadLetters()
    if (this.#messages.recorder !== undefined) {
      // The expiry pauses while the recorder's buffer is full. Flushing makes room, so the expiry
      // may need another turn.
      const wasFull = this.#expiry.room === 0
      this.#messages.recorder.flush()
      if (wasFull && this.#expiry.room > 0) this.#wakeups.requestTurn()
    }
    // Replayed messages are read from disk, so an ephemeral channel's memory limit does not apply
    // to them.
    const isReplaying = this.isEphemeral && this.usage.firstUndelivered() < this.admin.replayEnd
    if (!isReplaying && this.deferral.isComplete && this.#backlog.dropExcess(this.scheduler)) {
      if (this.#host.log.isEphemeral && !this.isEphemeral) this.#warnings.checkOverflow()
      this.checkpoints.markChanged()
      this.#wakeups.requestTurn()
    }
    if (this.checkpoints.mustSaveNow(this.channel.isolation.isActive)) this.#host.saveNow(this)
  }

  // ---- Responses ------------------------------------------------------------------------------------------------

  /** Applies a response if this log has its message. See `Channel.respond`. */
  respond(
    by: Subscriber | undefined,
    source: Buffer,
    offset: number,
    response: AnyResponse,
  ): AnyOutcome {
    switch (response.verb) {
      case 'finish':
        return by === undefined ? 'not in flight' : this.#responses.finish(by, source, offset)
      case 'requeue':
        if (by === undefined) return 'not in flight'
        return this.#responses.requeue(by, source, offset, response.delayMs, response.how)
      case 'touch':
        return by === undefined ? 'not in flight' : this.#responses.touch(by, source, offset)
      case 'finish lease':
        return this.leases.finish(source, offset, response.confirmation, response.result)
      case 'requeue lease':
        return this.leases.requeue(source, offset, response)
      case 'renew lease':
        if (by === undefined) return this.leases.renewFor(source, offset, response)
        return this.leases.renew(source, offset, by, response)
      case 'report progress':
        return this.leases.reportProgress(source, offset, response.json)
      case 'check lease':
        return this.leases.check(source, offset)
      default:
        return response satisfies never
    }
  }

  /** Undoes a delivery that never reached its consumer. */
  takeBack(subscriber: Subscriber, source: Buffer, offset: number): void {
    this.#responses.takeBack(subscriber, source, offset)
  }

  /**
   * The leases of this log. The object is created at first use, so that a channel with only plain
   * consumers does not pay for it.
   */
  get leases(): Leases {
    this.#leases ??= new Leases(this, this.#host, this.#shared, this.#state, {
      responses: this.#responses,
      retries: this.#retries,
      save:
        this.#host.acksDurably && !this.isEphemeral
          ? (done): void => this.#host.saveResponses(this, done)
          : undefined,
    })
    return this.#leases
  }

  /** Saves the responses that have not been confirmed yet. Call this before the log closes. */
  flushResponses(): void {
    this.#messages.unsavedResponses?.flush()
  }

  /** How many of the messages in flight are leased. */
  get leasedCount(): number {
    return this.#leases?.count ?? 0
  }

  // ---- Runs and watches -----------------------------------------------------------------------------------------

  /** The progress and the stops of the messages in flight. The object lasts only while it has any. */
  get runs(): Runs {
    this.#messages.runs ??= new Runs({
      stateOf: (sequence) => this.#window.stateOf(sequence),
      requestTurn: () => this.#wakeups.requestTurn(),
      cancel: (sequence) => this.#host.cancelStopped(this, sequence),
    })
    return this.#messages.runs
  }

  #endRuns(runs: Runs): void {
    runs.endRuns()
    if (runs.isEmpty) this.#messages.runs = undefined
  }

  /** Cancels a message in flight once its run ends, unless that run finishes it. */
  stopRun(sequence: number): void {
    this.runs.stop(sequence)
    this.checkpoints.markChanged()
    this.#messages.watches?.changed(sequence)
  }

  /** The messages that must not run again, and are not cancelled yet. */
  get stopped(): Iterable<number> {
    return this.#messages.runs?.stopped ?? []
  }

  isStopped(sequence: number): boolean {
    return this.#messages.runs?.stopped.has(sequence) === true
  }

  /** Undefined unless a message is watched. */
  get watches(): Watches | undefined {
    return this.#messages.watches
  }

  /** Tells a listener of the changes to a message, until the returned function is called. */
  watch(sequence: number, listener: MessageListener): () => void {
    const messages = this.#messages
    const watches = (messages.watches ??= new Watches(() => this.#wakeups.requestTurn()))
    watches.add(sequence, listener)
    return () => {
      watches.delete(sequence, listener)
      if (watches.isEmpty && messages.watches === watches) messages.watches = undefined
    }
  }

  // ---- Jobs with children ---------------------------------------------------------------------------------------

  /** Undefined unless a parent waits for its children, or has waited and is still pending. */
  get families(): Families | undefined {
    return this.#messages.families as Families | undefined
  }

  childRetriesOf(parent: number): ChildRetries | undefined {
    return this.#host.intake.childRetriesOf(parent, this.name)
  }

  #releaseParents(families: Families): void {
    if (this.deferral.isComplete) families.release()
    if (families.isEmpty) this.#messages.families = undefined
  }

  // ---- Time -----------------------------------------------------------------------------------------------------

  #timedOut(sequence: number): void {
    if (this.#messages.leaseOf(sequence) === undefined) this.#responses.timedOut(sequence)
    else this.leases.expired(sequence)
  }

  #cameDue(sequence: number): void {
    if (this.#messages.replacedRuns?.postpones(sequence) !== true) this.#retries.cameDue(sequence)
    this.checkpoints.markChanged()
  }

  // ---- State ----------------------------------------------------------------------------------------------------

  /**
   * Called when a commit has released `count` messages from `from` on, after the deferred messages
   * among them have been registered.
   */
  received(from: number, count: number): void {
    this.#messages.countReceived(count)
    this.#activeFilter()?.released(from)
  }

  /**
   * The filter to apply now. A log that has not joined its `Channel` yet skips nothing, since the
   * filter stored with the log may be outdated.
   */
  #activeFilter(): ChannelFilter | undefined {
    return this.filter === undefined || this.channel instanceof NoChannel ? undefined : this.filter
  }

  #onEmptied(): void {
    this.#retries.clear()
    for (const subscriber of this.channel.subscribers) this.channel.ready(subscriber)
  }

  /**
   * Applies the channel's settings. The log caches them, so that the hot path never resolves a
   * setting.
   *
   * @param keySeed the seed with which the channel's other logs hash their keys, if any.
   */
  apply(given: ChannelValues, keySeed?: number): void {
    const { maxDepth } = CHANNEL_DEFAULTS
    const own = this.#host.kept?.settingsOf(this.name, given) ?? given
    const settings = this.traits.dropsAtMaxDepth ? own : { ...own, maxDepth }
    const liftsCap = settings.messageRetries && !this.settings.messageRetries
    if (liftsCap && this.#retries.repeatLastAttempts()) this.checkpoints.markChanged()
    // The first call comes while the log is being opened, and does not count as a change of
    // settings.
    const wasNotRecording = this.#hasSettings && this.settings.keepFinished === 'off'
    if (this.#hasSettings) this.#recordFilterChange(this.settings.filter, settings.filter)
    this.#hasSettings = true
    this.settings = settings
    this.#setRecording(settings.keepFinished !== 'off' || settings.droppedTo !== undefined)
    const hasHadMessages = this.#host.log.endSequence > 1
    if (wasNotRecording && settings.keepFinished !== 'off' && hasHadMessages)
      this.recorder?.noteGap()
    // Damaged settings may have lost a `max_attempts`. Cap the attempts that clients see, so that
    // no client discards a message that would have been dead-lettered.
    const highest = settings.isDamaged ? CLIENT_MAX_ATTEMPTS : MAX_ATTEMPTS
    this.#window.maxAttempts = settings.messageRetries ? highest : settings.maxAttempts || highest
    this.#setFilter(settings)
    this.#expiry.apply(settings)
    // Request a turn, because the backlog may exceed the new limit.
    if (this.#backlog.apply(settings)) this.#wakeups.requestTurn()
    this.#scheduling.apply(settings, keySeed)
  }

  #recordFilterChange(before: Filter, after: Filter): void {
    if (formatFilter(before) === formatFilter(after)) return
    this.#messages.filterHistory ??= new FilterHistory()
    this.#messages.filterHistory.add(before, this.cursor)
    this.#host.filterHistoryChanged()
    this.#host.unmatched.passed(this.cursor)
    this.#host.unmatched.channelsChanged()
  }

  get filterHistory(): FilterHistory | undefined {
    return this.#messages.filterHistory
  }

  restoreFilterHistory(stored: StoredFilters): void {
    this.#messages.filterHistory = FilterHistory.from(stored)
  }

  #setFilter({ filter }: ChannelValues): void {
    // Save a checkpoint at once if the filter is widened. Otherwise, after a crash, the new filter
    // would deliver the messages that the old filter has skipped since the last checkpoint.
    if (this.filter?.isWidenedBy(filter) === true) {
      this.checkpoints.onceDurable(() => {})
      this.#host.channelAwaitsSave(this)
    }
    if (filter.length > 0) {
      this.filter ??= new ChannelFilter(this.#state, this.#host, () =>
        this.checkpoints.markChanged(),
      )
      this.filter.apply(filter)
    } else if (this.filter !== undefined) {
      this.filter = undefined
      this.#wakeups.requestTurn()
    }
    this.#messages.filter = this.filter
  }

  #setRecording(isOn: boolean): void {
    if (isOn && recordTopicName(this.#host.name, this.name) !== undefined) {
      this.#messages.recorder ??= new Recorder({
        channel: this,
        part: this.#host,
        window: this.#window,
        clock: this.#shared.clock,
        messages: this.#messages,
        recordLog: () => this.#host.recordLog(this),
      })
    } else {
      this.recorder?.clear()
      this.#messages.recorder = undefined
    }
  }

  /** Writes the records of `keep_finished`; undefined without that setting. */
  get recorder(): Recorder | undefined {
    return this.#messages.recorder
  }

  get tracksIds(): boolean {
    return this.#host.intake.tracked !== undefined
  }

  get isPaused(): boolean {
    return this.channel.isPaused
  }

  /** The channel's quota, if its usage is stored with this log. */
  get quota(): Quota | undefined {
    return this.traits.recordsQuotas ? this.channel.throttle?.quota : undefined
  }

  /** Called when `hold_until` has been set to a time in the future. */
  onTimedPause(): void {
    this.#state.redelivery.beginTimedPause()
  }

  /**
   * Whether this log has a message that waited through a timed pause. Such a message goes before
   * the backlog of every log.
   */
  get hasUrgent(): boolean {
    return this.#state.redelivery.isNextUrgent
  }

  onPauseChanged(): void {
    this.checkpoints.markChanged()
    this.#wakeups.requestTurn()
  }

  /** Called when the log is deleted or closed. Stops its timers and disconnects its consumers. */
  exit(): void {
    this.isExiting = true
    this.remoteConsumers?.close()
    this.#state.times.stop()
    this.#state.dueTimes.stop()
    this.#scheduling.stop()
    this.#retries.stop()
    this.recorder?.clear()
    this.watches?.allEnded()
    for (const subscriber of this.channel.subscribers.slice()) subscriber.close()
  }

  get traits(): PartTraits {
    return this.#host.traits
  }

  /** The seed with which logs on other nodes hash the keys that they share with this one, if any do. */
  get sharedSeed(): number | undefined {
    return this.#host.otherLogs?.seed
  }

  /** The key scheduler; undefined without `order_by`, `fair_by` and `priorities`. */
  get scheduler(): KeyScheduler | undefined {
    return this.#scheduling.keys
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
    const [retries, index] = [this.#retries, this.scheduler?.index]
    return {
      window,
      redelivery,
      deferral,
      held,
      times,
      dueTimes,
      messages,
      retries,
      families: this.families,
      childRetriesOf: (parent) => this.childRetriesOf(parent),
      index,
      log,
      releasedSequence,
    }
  }

  /**
   * Frees the memory left by a burst, and checks the invariants. This runs after each checkpoint,
   * which is often enough and off the hot path. A violation is reported but not thrown, so that
   * saving goes on.
   */
  afterSave(): void {
    this.#window.trim()
    this.scheduler?.trim()
    try {
      this.#checkInvariants()
    } catch (error) {
      this.#shared.onDefect(error)
    }
  }

  #checkInvariants(): void {
    const { floor, cursor, held } = this.#window
    assert(floor <= cursor, 'the window lies behind the cursor')
    assert(held.next(cursor) === Infinity, 'the cursor has passed each message that it holds')
    this.#messages.checkCounts()
  }

  get inFlightCount(): number {
    return this.#messages.inFlightCount
  }

  /** How many messages are unsettled or were never delivered. */
  get pendingCount(): number {
    return this.depth.pending
  }

  /**
   * The size of the messages that `depth.waiting` counts. The result is never too high. A result
   * below `needed` may be too low.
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
}
