// Hot: `finish` runs for every leased message. See docs/dev/workers.md#leases.

import {
  type HandlerResult,
  MESSAGE_ID_BYTES,
  readIdTail,
  readSequence,
  readToken,
} from '@tsq/protocol'

import type { SavedLeases } from '../../checkpoint/format/leases.ts'
import type { Clock } from '../../time/clock.ts'
import type { ChannelValues } from '../../settings/table.ts'
import { maxInFlightMs } from '../../settings/values/time-limits.ts'
import {
  hasConnection,
  type LeaseHolder,
  type Subscriber,
  totalInFlight,
} from '../consumers/subscriber.ts'
import type { ChannelContext, ChannelLimits } from '../host.ts'
import type { Responses } from '../responses/responses.ts'
import type { LeaseResponse, Renewal } from '../responses/verbs.ts'
import type { Runs } from '../runs/runs.ts'
import type { ChannelState } from '../state.ts'
import { isGrantId } from '../../window/cells.ts'
import type { LeaseOutcome } from '../../window/outcomes.ts'
import type { Confirmation } from './confirmation.ts'
import { LeaseEndings, type LeaseFailures } from './endings.ts'
import type { Grant, Holder } from './holder.ts'
import { restoreLeases, saveLeases } from './saved.ts'
import { LeaseTable } from './table.ts'
import { type SavingLog, UnsavedResponses } from './unsaved-responses.ts'

/** What `#find` returns instead of a sequence number if a lease is not valid. */
const LOST = -1
const ELSEWHERE = -2
const UNSAVED = -3

/**
 * A worker passes a job on within this time if it has no handler. A worker that keeps the job for
 * longer must have one.
 */
const PASSED_ON_WITHIN_MS = 10_000

interface LeasingChannel {
  readonly isExiting: boolean
  readonly settings: ChannelValues
  readonly runs: Runs
  readonly checkpoints: {
    readonly wallOffsetMs: number
    markChanged(): void
    expectCrash(): void
  }
  ready(subscriber: Subscriber): void
  requestTurn(): void
}

/** What a connection was doing when it closed. */
type Leaving = Pick<Subscriber, 'isSilent' | 'isClosing'>

interface LeaseHost {
  readonly idPrefixes: readonly number[]
  readonly gate: { readonly servesLeases: boolean }
  readonly isStopping: boolean
}

interface LeaseParts {
  readonly responses: Responses
  readonly retries: LeaseFailures
  /**
   * Undefined if responses need no save, because this log also acknowledges publishes from memory.
   */
  readonly save: SavingLog['save'] | undefined
}

type LeaseRequeue = Extract<LeaseResponse, { verb: 'requeue lease' }>

/**
 * The leases of one channel in one log. A lease is a message in flight that belongs to a holder and
 * not to a connection. Methods read a lease from the 28 bytes at `offset` of `source`.
 */
export class Leases {
  readonly #channel: LeasingChannel
  readonly #host: LeaseHost
  readonly #clock: Clock
  readonly #limits: ChannelLimits
  readonly #state: ChannelState
  readonly #responses: Responses
  readonly #table: LeaseTable
  readonly #endings: LeaseEndings
  readonly #unsaved: UnsavedResponses | undefined
  /** The end of the log when the checkpoint with the restored leases was taken. */
  #savedEnd = Infinity

  constructor(
    channel: LeasingChannel,
    host: LeaseHost,
    shared: ChannelContext,
    state: ChannelState,
    { responses, retries, save }: LeaseParts,
  ) {
    this.#channel = channel
    this.#host = host
    this.#clock = shared.clock
    this.#limits = shared.limits
    this.#state = state
    this.#responses = responses
    this.#table = new LeaseTable(shared.random(), shared.clock.wallMs())
    this.#endings = new LeaseEndings(channel, shared.clock, state, retries)
    this.#unsaved =
      save && new UnsavedResponses({ window: state.window, leases: this.#table, save }, shared)
    state.messages.unsavedResponses = this.#unsaved
    state.messages.leases = this.#table
  }

  /** The number of leased messages. */
  get count(): number {
    return this.#table.count
  }

  /** The number of leases that were plain deliveries until a handover converted them. */
  get plainCount(): number {
    return this.#table.plainCount
  }

  /**
   * Whether responses and renewals are applied now. A log that is closing refuses them, because a
   * response after its last checkpoint would be lost.
   */
  get isServed(): boolean {
    return this.#host.gate.servesLeases && !this.#channel.isExiting
  }

  /** How long renewals can keep a lease with this period, if its message has no limit of its own. */
  longestMs(periodMs: number): number {
    return Math.max(maxInFlightMs(this.#limits, this.#channel.settings.maxRunTimeMs), periodMs)
  }

  /**
   * How long after its delivery renewals can keep this lease. The first period is never cut short.
   */
  #longestMsOf(sequence: number, { periodMs }: Holder): number {
    const { maxRunTimeMs } = this.#channel.settings
    return Math.max(this.#state.runLimits.limitOf(sequence, maxRunTimeMs), periodMs)
  }

  // ---- Responses and renewals -----------------------------------------------------------------------------------

  finish(
    source: Buffer,
    offset: number,
    confirmation?: Confirmation,
    result?: HandlerResult,
  ): LeaseOutcome {
    const sequence = this.#find(source, offset, confirmation)
    if (sequence < 0) return refusal(sequence)
    this.#responses.finishLease(sequence, this.#grantOf(sequence), result)
    if (confirmation !== undefined)
      this.#unsaved?.add(sequence, sequence + 1, confirmation.needOf(this.#unsaved))
    return 'done'
  }

  /**
   * Finishes up to `count` leases that are `stride` bytes apart, and differ only in the tails of
   * their ids. Stops at the first lease that needs {@link finish}, and returns how many were
   * finished.
   */
  finishRun(
    source: Buffer,
    offset: number,
    stride: number,
    count: number,
    confirmation: Confirmation,
  ): number {
    const first = this.#find(source, offset)
    if (first < 0) return 0
    const grant = this.#grantOf(first)
    const base = first - readIdTail(source, offset)
    let done = 0
    for (let tail = first - base; tail !== -1;) {
      // Short jobs end in the order of their delivery, so a run consists mostly of consecutive ids.
      // Finish each such range in one call.
      let length = 0
      let next = tail
      while (next === tail + length) {
        length += 1
        next = done + length < count ? readIdTail(source, offset + (done + length) * stride) : -1
      }
      const from = base + tail
      const finished = this.#responses.finishLeases(from, length, grant)
      this.#unsaved?.add(from, from + finished, confirmation.needOf(this.#unsaved))
      done += finished
      tail = finished < length ? -1 : next
    }
    return done
  }

  requeue(source: Buffer, offset: number, response: LeaseRequeue): LeaseOutcome {
    const { delayMs, how, confirmation } = response
    const sequence = this.#find(source, offset, confirmation)
    if (sequence < 0) return refusal(sequence)
    this.#responses.requeueLease(sequence, this.#grantOf(sequence), delayMs, how)
    if (confirmation !== undefined)
      this.#unsaved?.addFailure(sequence, confirmation.needOf(this.#unsaved))
    return 'done'
  }

  /**
   * Gives a lease another period, up to `max_run_time`.
   *
   * @param by a subscriber whose holder takes the lease over. {@link release} must be called when
   * that subscriber leaves.
   */
  renew(
    source: Buffer,
    offset: number,
    by?: Subscriber,
    { confirmation, onStopped }: Renewal = {},
  ): LeaseOutcome {
    const sequence = this.#find(source, offset, confirmation)
    if (sequence < 0) return refusal(sequence)
    if (this.#isStopped(sequence)) onStopped?.()
    return this.#renew(sequence, by?.holder, (named) => this.#table.link(by!, named))
  }

  /** Like {@link renew}, for a holder that may be connected to another node. */
  renewFor(source: Buffer, offset: number, renewal: Renewal): LeaseOutcome {
    const { renewer: by, isClosing, confirmation, onStopped } = renewal
    const sequence = this.#find(source, offset, confirmation)
    if (sequence < 0) return refusal(sequence)
    if (this.#isStopped(sequence)) onStopped?.()
    if (isClosing === true) this.#grantOf(sequence).holder.isClosing = true
    return this.#renew(sequence, by?.holder, (named) => {
      const holder = this.#table.holder(named, by!.msgTimeoutMs)
      this.#table.name(holder, by!.name)
      return holder
    })
  }

  #isStopped(sequence: number): boolean {
    return this.#state.messages.runs?.stopped.has(sequence) === true
  }

  /** Keeps the progress of a run until that run ends. A stale run has no valid lease, and changes nothing. */
  reportProgress(source: Buffer, offset: number, json: string): LeaseOutcome {
    const sequence = this.#find(source, offset)
    if (sequence < 0) return refusal(sequence)
    const { runs } = this.#channel
    if (runs.progressOf(sequence) === json) return 'done'
    runs.setProgress(sequence, json)
    this.#state.messages.watches?.changed(sequence)
    return 'done'
  }

  /**
   * Makes `confirmation` wait until the end of a message is saved.
   *
   * @param isUnsaved whether to assume that it is not, although no response to a lease has ended it.
   */
  awaitEnd(sequence: number, isUnsaved: boolean, confirmation: Confirmation): void {
    const unsaved = this.#unsaved
    if (unsaved?.has(sequence) === true) unsaved.addRepeat(sequence, confirmation.needOf(unsaved))
    else if (isUnsaved) unsaved?.addFailure(sequence, confirmation.needOf(unsaved))
  }

  /** The outcome that a response would have. */
  check(source: Buffer, offset: number): LeaseOutcome {
    const sequence = this.#find(source, offset)
    return sequence < 0 ? refusal(sequence) : 'done'
  }

  #renew(
    sequence: number,
    by: LeaseHolder | undefined,
    holderOf: (named: LeaseHolder) => Holder,
  ): LeaseOutcome {
    const { holder: former, token } = this.#grantOf(sequence)
    // Ignore a renewal from the holder's earlier connection. It may arrive after a renewal from the
    // new connection, and must not move the lease back.
    const isStale = by?.id === former.id && by.connection < former.connection
    if (isStale) return 'done'
    const holder = by === undefined ? former : holderOf(by)
    if (holder !== former) {
      this.#state.messages.transfer(sequence, this.#table.grant(holder, token))
      this.#channel.checkpoints.markChanged()
      if (former.subscriber !== undefined) this.#channel.ready(former.subscriber)
    }
    const now = this.#clock.now()
    holder.renewedAtMs = now
    holder.isRestored = false
    holder.crash = undefined
    this.#startIfSuspect(sequence)
    const deliveredAtMs = this.#state.window.deliveredAtOf(sequence)
    if (now - deliveredAtMs > PASSED_ON_WITHIN_MS) this.#state.messages.foundHandler(sequence)
    const limitMs = deliveredAtMs + this.#longestMsOf(sequence, holder)
    this.#state.times.moveDeadline(sequence, Math.min(now + holder.periodMs, limitMs))
    return 'done'
  }

  /**
   * Records that a suspect has started. A worker starts a suspect only once the lease is renewed,
   * so only a crash after the renewal counts against the message.
   */
  #startIfSuspect(sequence: number): void {
    const { interruptions } = this.#state.messages
    if (interruptions?.awaitsStart(sequence) !== true) return
    interruptions.setStarted(sequence, true)
    this.#channel.checkpoints.expectCrash()
    this.#channel.checkpoints.markChanged()
    this.#channel.requestTurn()
  }

  /**
   * Ends the leases that still belong to a holder's earlier connections. Call this right after
   * renewing all leases that the holder has listed. The remaining leases never reached the holder,
   * so they cost no attempt.
   */
  reclaim({ id, connection }: LeaseHolder): void {
    if (!this.isServed) return
    for (const holder of this.#table.holdersOf(id)) {
      if (holder.connection >= connection) continue
      for (const sequence of this.#sequencesOf(holder)) this.#responses.undoDelivery(sequence)
    }
  }

  /**
   * Returns the message's sequence number if the lease is valid, and otherwise a negative code that
   * says why not.
   *
   * A worker that repeats a response takes "lost" to mean that its first response was applied, and
   * then forgets the response. So while the first response is unsaved, the answer is `UNSAVED`, and
   * `confirmation` waits for the save.
   */
  #find(source: Buffer, offset: number, confirmation?: Confirmation): number {
    const { window } = this.#state
    const sequence = readSequence(source, offset, this.#host.idPrefixes, window.cursor)
    if (sequence === -1 || !this.isServed) return ELSEWHERE
    const token = readToken(source, offset + MESSAGE_ID_BYTES)
    if (this.#state.messages.leaseOf(sequence)?.token === token) return sequence
    const unsaved = this.#unsaved
    if (confirmation === undefined || unsaved?.has(sequence) !== true) return LOST
    unsaved.addRepeat(sequence, confirmation.needOf(unsaved))
    return UNSAVED
  }

  #grantOf(sequence: number): Grant {
    return this.#table.grantOf(this.#state.window.ownerOf(sequence))
  }

  /** The sequence numbers of a holder's leases, ascending. */
  #sequencesOf(holder: Holder): number[] {
    if (holder.count === 0) return []
    const isOwn = (owner: number): boolean =>
      isGrantId(owner) && this.#table.grantOf(owner).holder === holder
    return this.#state.window.inFlightOf(isOwn, holder.count)
  }

  // ---- Subscribers ----------------------------------------------------------------------------------------------

  /**
   * Counts a holder's leases towards its new subscriber. Returns the subscribers of the holder's
   * earlier connections.
   */
  subscribe(subscriber: Subscriber, named: LeaseHolder): Subscriber[] {
    this.#table.link(subscriber, named)
    return this.#table
      .holdersOf(named.id)
      .flatMap((one) => (one.connection < named.connection ? (one.subscriber ?? []) : []))
  }

  /**
   * Separates a subscriber that has left from its leases, which stay in flight.
   *
   * @param inFlight how many messages the subscriber's connection had in flight, from all sources.
   * @param isInterrupted whether an nsqd caused the subscriber to leave. The leases then keep their
   * deadlines, and no grace period starts.
   */
  release(subscriber: Subscriber, inFlight: number, isInterrupted: boolean): void {
    const holder = this.#table.linkedTo(subscriber)
    if (holder === undefined) return
    this.#table.unlink(holder)
    if (!isInterrupted) this.#depart(holder, inFlight === 1, subscriber)
  }

  /**
   * Starts the grace period of a holder whose connection, to any node, has closed.
   *
   * @param inFlight how many messages the connection had in flight, from all logs.
   * @param isInterrupted whether the connection closed because an nsqd is stopping. Only the leases
   * of a plain connection end in that case, and they do not count as failed.
   */
  disconnect(
    { id, connection }: LeaseHolder,
    inFlight?: number,
    isInterrupted = false,
    leaving: Leaving = {},
  ): void {
    for (const holder of this.#table.holdersOf(id)) {
      if (holder.connection !== connection) continue
      const { subscriber, count, graceMs } = holder
      const all = inFlight ?? (subscriber === undefined ? count : totalInFlight(subscriber))
      this.#table.unlink(holder)
      if (!isInterrupted) this.#depart(holder, all === 1, leaving)
      else if (graceMs === 0 && this.isServed) {
        for (const sequence of this.#sequencesOf(holder)) this.#endings.interrupted(sequence)
      }
    }
  }

  #depart(
    holder: Holder,
    wasAlone: boolean,
    { isSilent = false, isClosing = false }: Leaving,
  ): void {
    if (holder.count === 0 || !hasConnection(holder) || holder.departure !== undefined) return
    const { window, times } = this.#state
    const atMs = this.#clock.now()
    holder.departure = { atMs, wasAlone, wasSilent: isSilent, wasClosing: isClosing }
    this.#channel.checkpoints.markChanged()
    for (const sequence of this.#sequencesOf(holder)) {
      if (holder.graceMs === 0 && this.isServed) this.expired(sequence)
      else
        times.moveDeadline(sequence, Math.min(window.deadlineOf(sequence), atMs + holder.graceMs))
    }
  }

  /**
   * Turns a plain subscriber's messages in flight into leases, so that they outlast a handover. The
   * subscriber can still respond to the messages by id on this node.
   */
  convert(subscriber: Subscriber, named: LeaseHolder): { token: number; sequences: number[] } {
    const { window, messages } = this.#state
    const token = this.#table.nextToken()
    if (subscriber.inFlight === 0) return { token, sequences: [] }
    const earlier = this.#table.linkedTo(subscriber)
    const sequences = [
      ...(earlier === undefined ? [] : this.#sequencesOf(earlier)),
      ...window.inFlightOf((owner) => owner === subscriber.id, subscriber.inFlight),
    ].toSorted((a, b) => a - b)
    const grant = this.#table.grant(this.#table.link(subscriber, named), token)
    for (const sequence of sequences) messages.transfer(sequence, grant)
    this.#channel.checkpoints.markChanged()
    return { token, sequences }
  }

  /** The leases that count towards a subscriber, ascending. */
  leasedTo(subscriber: Subscriber): { sequence: number; token: number }[] {
    const holder = this.#table.linkedTo(subscriber)
    const sequences = holder === undefined ? [] : this.#sequencesOf(holder)
    return sequences.map((sequence) => ({ sequence, token: this.#grantOf(sequence).token }))
  }

  // ---- Time -----------------------------------------------------------------------------------------------------

  /** Called when a lease has reached its deadline. */
  expired(sequence: number): void {
    const grant = this.#grantOf(sequence)
    // Start another period instead. The holder is not at fault if this node would not have accepted
    // a renewal.
    if (!this.isServed || this.#host.isStopping) this.#startPeriod(sequence)
    else this.#endings.expired(sequence, grant, this.#longestMsOf(sequence, grant.holder))
  }

  /**
   * Gives every lease a whole period. Called when holders can reach the channel again, since they
   * could not renew before.
   */
  resume(): void {
    for (const sequence of this.#state.window.inFlightOf(isGrantId, this.count)) {
      this.#startPeriod(sequence)
    }
  }

  #startPeriod(sequence: number): void {
    const { periodMs, graceMs, departure } = this.#grantOf(sequence).holder
    const waitMs = departure === undefined || graceMs === 0 ? periodMs : Math.min(periodMs, graceMs)
    this.#state.times.expectDeadline(sequence, this.#clock.now() + waitMs)
  }

  // ---- Checkpoints ----------------------------------------------------------------------------------------------

  /** @param isExact whether every later change will be saved before a client learns of it. */
  save(isExact: boolean): SavedLeases {
    const holders = saveLeases(this.#table, this.#state, this.#channel.checkpoints.wallOffsetMs)
    const interruptions = this.#state.messages.interruptions?.save()
    const { runs } = this.#state.messages
    const stopped = runs && [...runs.stopped]
    return { logEnd: this.#state.log.committedSequence, isExact, holders, interruptions, stopped }
  }

  /**
   * Puts the leases of a checkpoint back in flight.
   *
   * @param takes whether a message is still unsettled. Such a message must have no cells yet.
   */
  restore(saved: SavedLeases, takes: (sequence: number) => boolean): void {
    const now = this.#clock.now()
    const { wallOffsetMs } = this.#channel.checkpoints
    this.#savedEnd = saved.logEnd
    restoreLeases(saved, this.#table, this.#state, { now, wallOffsetMs, takes })
    this.resume()
  }

  /** Ends the restored leases, because their holders died with the last process. */
  failRestored({ isExact }: SavedLeases): void {
    const { window } = this.#state
    const sequences = window.inFlightOf(isGrantId, this.count)
    // Blame a job for the crash only if the checkpoint is exact. Otherwise the checkpoint may list
    // a job that had already finished.
    const isAlone = sequences.map((one) => isExact && this.#grantOf(one).holder.count === 1)
    for (const [i, sequence] of sequences.entries()) {
      const departure = {
        atMs: this.#clock.now(),
        wasAlone: isAlone[i]!,
        wasSilent: false,
        wasClosing: false,
      }
      this.#endings.departed(sequence, this.#grantOf(sequence), departure)
    }
  }

  /**
   * Ends a restored lease if the message `successor` replaced the leased message after the
   * checkpoint was taken. The lease had probably ended by then, and the replacement must survive
   * the crash.
   */
  superseded(sequence: number, successor: number): void {
    if (successor < this.#savedEnd) return
    if (this.#state.messages.leaseOf(sequence) !== undefined) this.#endings.interrupted(sequence)
  }
}

function refusal(found: number): LeaseOutcome {
  if (found === UNSAVED) return 'unsaved'
  return found === LOST ? 'lost' : 'elsewhere'
}
