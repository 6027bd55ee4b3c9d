// Hot: `finish` runs for every message.

import type { HandlerResult } from '@tsq/protocol'

import { CLIENT_MAX_ATTEMPTS } from '../../settings/overrides.ts'
import type { Clock } from '../../time/clock.ts'
import type { ChannelValues } from '../../settings/table.ts'
import type { Owner, Subscriber } from '../consumers/subscriber.ts'
import { Completions } from '../leases/completions.ts'
import type { Grant } from '../leases/holder.ts'
import type { Messages } from '../messages.ts'
import type { ChannelState } from '../state.ts'
import type { LatencyWindow } from '../stats/latency-window.ts'
import type { ChannelCounts } from '../stats/stats.ts'
import type { RunLimits } from '../time/run-limits.ts'
import type { ReportedFailure, ResponseOutcome, RequeueKind } from '../../window/outcomes.ts'
import { IN_FLIGHT } from '../../window/cells.ts'
import type { WindowView } from '../../window/window.ts'
import type { DeliveredIds } from './delivered-ids.ts'
import { reportedAttempts } from './failures.ts'

interface RespondingLog {
  readonly settings: ChannelValues
  readonly tracksIds: boolean
  readonly channel: { readonly latency: LatencyWindow | undefined }
  readonly checkpoints: { markChanged(): void }
  ready(subscriber: Subscriber): void
}

interface Failures {
  failed(
    sequence: number,
    why: 'requeued' | 'timed out',
    consumer: Owner | undefined,
    delayMs?: number,
    counts?: boolean,
    report?: ReportedFailure,
    forcesBackoff?: boolean,
  ): void
  excused(sequence: number, consumer: Owner, report: ReportedFailure): void
  deliverSoon(sequence: number): void
}

/**
 * Handles FIN, REQ, TOUCH and timeouts for the messages of one log. Each method reads the message
 * id from the 16 bytes at `offset` of `source`.
 */
export class Responses {
  readonly #channelLog: RespondingLog
  readonly #ids: DeliveredIds
  readonly #clock: Clock
  readonly #runLimits: RunLimits
  readonly #window: WindowView
  readonly #messages: Messages
  readonly #counts: ChannelCounts
  readonly #retries: Failures

  constructor(
    channelLog: RespondingLog,
    shared: { readonly clock: Clock },
    state: ChannelState,
    retries: Failures,
  ) {
    this.#channelLog = channelLog
    this.#ids = state.ids
    this.#clock = shared.clock
    this.#runLimits = state.runLimits
    this.#window = state.window
    this.#messages = state.messages
    this.#counts = state.counts
    this.#retries = retries
  }

  finish(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome {
    const { latency } = this.#channelLog.channel
    const sequence = this.#sequenceAt(source, offset)
    const publishedAt = latency === undefined ? 0 : this.#window.publishedAtOf(sequence)
    const isGivenUp = this.#counts.hasExceededClientLimit && this.#isGivenUp(subscriber, sequence)
    if (isGivenUp) this.#counts.givenUp += 1
    const outcome = this.#messages.finish(sequence, subscriber, isGivenUp ? 'unknown' : 'completed')
    if (outcome !== 'done') return this.#finishConverted(subscriber, sequence)
    if (this.#channelLog.tracksIds && !isGivenUp)
      (this.#messages.completions ??= new Completions()).add(sequence)
    latency?.record(publishedAt)
    this.#responded(subscriber)
    return 'done'
  }

  /**
   * Finishes a message that a handover has converted to a lease since its delivery. Otherwise
   * returns why the subscriber cannot finish the message.
   */
  #finishConverted(subscriber: Subscriber, sequence: number): ResponseOutcome {
    const outcome = this.#checkOwner(subscriber, sequence)
    if (outcome === 'done') this.finishLease(sequence, this.#messages.leaseOf(sequence)!)
    return outcome
  }

  /** Finishes a leased message. Returns false unless the message is in flight under this grant. */
  finishLease(sequence: number, grant: Grant, result?: HandlerResult): boolean {
    const { latency } = this.#channelLog.channel
    const publishedAt = latency === undefined ? Number.NaN : this.#window.publishedAtOf(sequence)
    if (this.#messages.finish(sequence, grant, 'completed', result) !== 'done') return false
    this.#messages.completions ??= new Completions()
    this.#messages.completions.add(sequence)
    if (!Number.isNaN(publishedAt)) latency!.record(publishedAt)
    this.#responded(grant.holder.subscriber)
    return true
  }

  /**
   * Like {@link finishLease} for up to `max` consecutive messages. Returns how many it has
   * finished.
   */
  finishLeases(first: number, max: number, grant: Grant): number {
    if (this.#channelLog.channel.latency !== undefined) {
      let done = 0
      while (done < max && this.finishLease(first + done, grant)) done += 1
      return done
    }
    const count = this.#messages.finishRange(first, max, grant)
    if (count === 0) return 0
    this.#messages.completions ??= new Completions()
    this.#messages.completions.addRange(first, first + count)
    this.#responded(grant.holder.subscriber)
    return count
  }

  /**
   * Whether a FIN probably means that the client has discarded the message. By default, NSQ's
   * clients finish a message on its sixth attempt without handling it. A FIN at a later attempt
   * does not count, since that client evidently has another limit.
   */
  #isGivenUp(subscriber: Subscriber, sequence: number): boolean {
    if (subscriber.mayDiscard !== true || this.#checkOwner(subscriber, sequence) !== 'done')
      return false
    const attempts = reportedAttempts(this.#window.attemptsOf(sequence), this.#channelLog.settings)
    return attempts === CLIENT_MAX_ATTEMPTS + 1
  }

  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind,
  ): ResponseOutcome {
    const sequence = this.#sequenceAt(source, offset)
    const outcome = this.#checkOwner(subscriber, sequence)
    if (outcome !== 'done') return outcome
    this.#requeue(sequence, subscriber, delayMs, kind)
    this.#responded(subscriber)
    return 'done'
  }

  requeueLease(sequence: number, grant: Grant, delayMs: number, kind: RequeueKind): void {
    this.#requeue(sequence, grant, delayMs, kind)
    this.#responded(grant.holder.subscriber)
  }

  #requeue(sequence: number, owner: Owner, delayMs: number, kind: RequeueKind): void {
    this.#counts.requeued += 1
    if (kind === 'unread') {
      this.#counts.givenBack += 1
      this.#window.uncount(sequence)
      this.#retries.deliverSoon(sequence)
    } else if (typeof kind !== 'string' && kind.excuse !== undefined) {
      if (kind.excuse === 'interrupted') this.#counts.givenBack += 1
      this.#retries.excused(sequence, owner, kind)
    } else {
      const { countRequeues, forceRetry } = this.#channelLog.settings
      const isAttempt = kind !== 'postponed' && countRequeues
      const forcesBackoff = kind !== 'postponed' && forceRetry
      const report = typeof kind === 'string' ? undefined : kind
      this.#retries.failed(sequence, 'requeued', owner, delayMs, isAttempt, report, forcesBackoff)
    }
  }

  touch(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome {
    const sequence = this.#sequenceAt(source, offset)
    const outcome = this.#checkOwner(subscriber, sequence)
    if (outcome !== 'done') return outcome
    // --msg-timeout may exceed --max-msg-timeout, and a TOUCH must never shorten a message's
    // timeout.
    const limitMs = this.#runLimits.limitOf(sequence, this.#channelLog.settings.maxRunTimeMs)
    const longestMs = Math.max(limitMs, subscriber.msgTimeoutMs)
    const cap = this.#window.deliveredAtOf(sequence) + longestMs
    this.#window.setDeadline(sequence, Math.min(this.#clock.now() + subscriber.msgTimeoutMs, cap))
    return 'done'
  }

  takeBack(subscriber: Subscriber, source: Buffer, offset: number): void {
    const sequence = this.#sequenceAt(source, offset)
    if (this.#checkOwner(subscriber, sequence) === 'done') this.undoDelivery(sequence)
  }

  /** Requeues a message in flight that never reached its consumer. */
  undoDelivery(sequence: number): void {
    const grant = this.#messages.leaseOf(sequence)
    const subscriber =
      grant === undefined ? this.#messages.ownerOf(sequence) : grant.holder.subscriber
    this.#window.uncount(sequence)
    this.#retries.deliverSoon(sequence)
    this.#responded(subscriber)
  }

  timedOut(sequence: number): void {
    const subscriber = this.#messages.ownerOf(sequence)
    if (this.#window.deliveredAtOf(sequence) >= (subscriber.unconfirmedSinceMs ?? Infinity)) {
      this.undoDelivery(sequence)
      return
    }
    this.#retries.failed(sequence, 'timed out', subscriber)
    this.#counts.timedOut += 1
    this.#responded(subscriber)
  }

  #responded(subscriber: Subscriber | undefined): void {
    this.#channelLog.checkpoints.markChanged()
    if (subscriber !== undefined) this.#channelLog.ready(subscriber)
  }

  #sequenceAt(source: Buffer, offset: number): number {
    return this.#ids.sequenceAt(source, offset, this.#window.cursor)
  }

  #checkOwner(subscriber: Subscriber, sequence: number): ResponseOutcome {
    if (this.#window.stateOf(sequence) !== IN_FLIGHT) return 'not in flight'
    return this.#messages.subscriberIdOf(sequence) === subscriber.id ? 'done' : 'not owned'
  }
}
