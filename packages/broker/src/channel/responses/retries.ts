// Handles every failed delivery and every deferred message that comes due.

import { CLIENT_MAX_ATTEMPTS } from '../../settings/overrides.ts'
import type { Alarms } from '../../time/alarms.ts'
import type { Clock } from '../../time/clock.ts'
import { DeadLetters, type DeadLetterSource, type DeadLetterHost } from '../dead/dead-letters.ts'
import type { ChannelValues } from '../../settings/table.ts'
import type { Owner, Subscriber } from '../consumers/subscriber.ts'
import { DEAD_LETTERING, WAITING } from '../../window/cells.ts'
import type { Messages } from '../messages.ts'
import type { Wakeups } from '../wakeups.ts'
import { countsInterruptions, type Failure, type RetryPolicy, waitAfter } from './failures.ts'
import { Grant } from '../leases/holder.ts'
import { LastErrors } from '../leases/last-errors.ts'
import { LostJobs } from './lost-jobs.ts'
import { policyOfMessage } from './message-retries.ts'
import type { ChannelContext } from '../host.ts'
import type { Logger } from '../../base/logger.ts'
import { WarningThreshold } from '../../base/warning-threshold.ts'
import type { Redelivery } from '../delivery/redelivery.ts'
import type { ChannelCounts } from '../stats/stats.ts'
import type { ChannelState } from '../state.ts'
import type { ReportedFailure } from '../../window/outcomes.ts'
import type { WindowView } from '../../window/window.ts'

/** The longest random delay for a suspect, as a fraction of the message timeout. */
const SUSPECT_JITTER = 0.25

/** `isSilent` is set if nsqd itself reports the failure, for a worker that has fallen silent. */
type Report = ReportedFailure & { readonly isSilent?: boolean }

interface RetryingLog extends DeadLetterSource {
  readonly isEphemeral: boolean
  readonly channel: { readonly subscribers: readonly Subscriber[] }
  readonly settings: ChannelValues
}

interface RetryingHost<C> extends DeadLetterHost<C> {
  readonly releasedSequence: number
  readonly logger: Logger
}

/** Decides whether a failed message is redelivered now, redelivered later or dead-lettered. */
export class Retries<C extends RetryingLog> {
  readonly #channelLog: C
  readonly #host: RetryingHost<C>
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #random: () => number
  readonly #window: WindowView
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #redelivery: Redelivery
  readonly #counts: ChannelCounts
  readonly #maxDelayMs: number
  readonly #invalidHeaders = new WarningThreshold()
  #invalidCount = 0
  /** Created for the first dead letter. */
  #dead: DeadLetters<C> | undefined
  /** The dead letters of crashed workers that no other worker has been told of yet. */
  #lost: LostJobs | undefined

  constructor(channelLog: C, host: RetryingHost<C>, shared: ChannelContext, state: ChannelState) {
    this.#channelLog = channelLog
    this.#host = host
    this.#clock = shared.clock
    this.#alarms = shared.alarms
    this.#random = shared.random
    this.#maxDelayMs = shared.limits.maxReqTimeoutMs ?? Infinity
    this.#window = state.window
    this.#messages = state.messages
    this.#wakeups = state.wakeups
    this.#redelivery = state.redelivery
    this.#counts = state.counts
  }

  /**
   * A message was requeued or has timed out.
   *
   * @param consumer the subscriber that had it, if known.
   * @param delayMs the requested delay; 0 means the `retry` backoff, or no delay without one.
   * @param counts whether the failure counts as an attempt.
   * @param forcesBackoff whether the message's backoff, if it has one, replaces `delayMs`.
   */
  failed(
    sequence: number,
    why: 'requeued' | 'timed out',
    consumer: Owner | undefined,
    delayMs = 0,
    counts = true,
    report?: Report,
    forcesBackoff = false,
  ): void {
    const attempts = this.#window.attemptsOf(sequence)
    const policy = this.#policyOf(sequence)
    const { maxAttempts } = policy
    const isRejected = report?.isRejected === true
    if (counts || isRejected) this.#countFailure(attempts === 1)
    if (isRejected || (counts && maxAttempts > 0 && attempts >= maxAttempts)) {
      this.#deadLetter(sequence, isRejected ? 'rejected' : why, consumer, report)
      return
    }
    if (!counts) this.#window.uncount(sequence)
    if (report?.error !== undefined && consumer instanceof Grant) {
      this.#messages.lastErrors ??= new LastErrors()
      this.#messages.lastErrors.add(sequence, this.#window.attemptsOf(sequence), report.error)
    }
    const isReplaced = forcesBackoff && policy.retry !== 'off'
    const waitMs = delayMs > 0 && !isReplaced ? delayMs : this.#backoffMs(attempts, policy)
    if (waitMs > 0) this.#messages.defer(sequence, this.#clock.now() + waitMs)
    else this.#deliverLater(sequence)
  }

  /**
   * The connection closed while the message was in flight. After its first attempt it is redelivered at once. After
   * later ones it waits for its timeout, as in NSQ, so that a crash loop cannot use up its attempts in seconds.
   *
   * @param wasAlone whether the connection had no other message in flight. Otherwise any of them may have caused a crash.
   */
  connectionLost(sequence: number, consumer: Owner, wasAlone: boolean): void {
    const attempts = this.#window.attemptsOf(sequence)
    const policy = this.#policyOf(sequence)
    const isExhausted = policy.maxAttempts > 0 && attempts >= policy.maxAttempts
    if (isExhausted && wasAlone) {
      this.#countFailure(true)
      this.#deadLetter(sequence, 'connection lost', consumer)
      return
    }
    if (isExhausted) this.#repeatLastAttempt(sequence)
    let isSuspect = false
    let due = this.#clock.now() + this.#backoffMs(attempts, policy)
    if (attempts > 1 || isExhausted) {
      const extraMs = consumer.msgTimeoutMs * this.#extraTimeouts(attempts, wasAlone, policy)
      due = Math.max(due, this.#window.deadlineOf(sequence) + extraMs)
      isSuspect = policy.maxAttempts > 0
    }
    if (due <= this.#clock.now()) this.deliverSoon(sequence)
    else this.#messages.defer(sequence, due)
    // Mark the message last, because the mark overwrites its owner.
    if (isSuspect) this.#window.markSuspect(sequence)
  }

  /**
   * A worker has disconnected and has not come back for its lease. Its grace has spaced out a crash
   * loop already. A suspect reserves a whole worker for as long as it runs, so a message becomes
   * one only instead of being dead-lettered for a crash that another may have caused.
   *
   * @param sinceMs when it disconnected. The backoff counts from then.
   */
  workerLost(sequence: number, consumer: Owner, wasAlone: boolean, sinceMs: number): void {
    const attempts = this.#window.attemptsOf(sequence)
    const policy = this.#policyOf(sequence)
    const isLast = policy.maxAttempts > 0 && attempts >= policy.maxAttempts
    if (isLast && wasAlone) {
      this.#countFailure(true)
      this.#deadLetter(sequence, 'connection lost', consumer)
      return
    }
    if (isLast) this.#repeatLastAttempt(sequence)
    const dueAt = isLast ? sinceMs : sinceMs + this.#backoffMs(attempts, policy)
    if (dueAt > this.#clock.now()) this.#messages.defer(sequence, dueAt)
    else this.deliverSoon(sequence)
    if (isLast) this.#window.markSuspect(sequence)
  }

  /** nsqd stops serving the log while the message is in flight. */
  interrupted(sequence: number): void {
    if (!countsInterruptions(this.#channelLog.settings)) this.#window.uncount(sequence)
    this.deliverSoon(sequence)
  }

  #countFailure(isFirst: boolean): void {
    this.#counts.failures += 1
    if (isFirst) this.#counts.failedMessages += 1
  }

  #policyOf(sequence: number): RetryPolicy {
    const { settings, name } = this.#channelLog
    if (!settings.messageRetries) return settings
    return policyOfMessage(this.#host.log, sequence, settings, this.#maxDelayMs, (row) => {
      if (!this.#invalidHeaders.advance(++this.#invalidCount)) return
      this.#host.logger.warn(
        `channel(${name}): ignoring a header ##${row.name}, which must be ${row.allowed} (${this.#invalidCount} so far)`,
        { about: 'input' },
      )
    })
  }

  /**
   * Keeps the attempt count of a suspect at its limit. The window does that by itself, unless each
   * message may have a limit of its own.
   */
  #repeatLastAttempt(sequence: number): void {
    if (this.#channelLog.settings.messageRetries) this.#window.uncount(sequence)
  }

  #backoffMs(attempts: number, policy: RetryPolicy): number {
    const { settings } = this.#channelLog
    const share = settings.retryJitter > 0 ? 1 - settings.retryJitter * this.#random() : 1
    return waitAfter(attempts, policy) * share
  }

  /** How long a lost message waits beyond its timeout, in message timeouts. */
  #extraTimeouts(attempts: number, wasAlone: boolean, { maxAttempts }: RetryPolicy): number {
    // Makes up for the immediate redelivery: the last attempt that clients accept comes no sooner than in NSQ.
    const mayBeDiscarded = maxAttempts === 0 || maxAttempts > CLIENT_MAX_ATTEMPTS
    if (mayBeDiscarded && attempts === CLIENT_MAX_ATTEMPTS - 1) return 1
    // One crash closes a worker's connections to every nsqd. Their suspects must not all return at the same moment.
    return maxAttempts > 0 && wasAlone ? this.#random() * SUSPECT_JITTER : 0
  }

  /**
   * A delay has ended. A retry queues behind the backlog, as in NSQ. Otherwise a consumer that backs off during an
   * outage would probe with the same few messages until it discards them.
   */
  cameDue(sequence: number): void {
    if (this.#window.attemptsOf(sequence) > 0) this.#deliverLater(sequence)
    else this.deliverSoon(sequence)
  }

  /** Queues a message ahead of the backlog. For messages that no consumer rejected. */
  deliverSoon(sequence: number): void {
    // Queue first, so that a message in state WAITING is in the queue even if something throws.
    this.#redelivery.pushFirst(sequence)
    this.#messages.move(sequence, WAITING)
    this.#wakeups.requestTurn()
  }

  #deliverLater(sequence: number): void {
    this.#redelivery.pushBehind(sequence, this.#window.cursor, this.#host.releasedSequence)
    this.#messages.move(sequence, WAITING)
    this.#wakeups.requestTurn()
  }

  // ---- Dead letters ---------------------------------------------------------------------------------------------

  get storesDeadLetters(): boolean {
    return !this.#channelLog.isEphemeral && !this.#host.log.isEphemeral
  }

  expired(sequence: number): void {
    this.#deadLetter(sequence, 'expired', undefined)
  }

  #deadLetter(sequence: number, why: Failure, consumer: Owner | undefined, report?: Report): void {
    if (!this.storesDeadLetters) {
      this.#channelLog.settler.settleDead(sequence, false)
      return
    }
    const state = {
      window: this.#window,
      wakeups: this.#wakeups,
      clock: this.#clock,
      alarms: this.#alarms,
    }
    this.#dead ??= new DeadLetters(this.#channelLog, this.#host, state)
    this.#dead.add(sequence, why, consumer, report)
    const isLost = why === 'connection lost' || report?.isSilent === true
    if (isLost && consumer instanceof Grant) {
      this.#lost ??= new LostJobs()
      this.#lost.add(
        this.#host.log,
        sequence,
        this.#window.attemptsOf(sequence),
        consumer.holder.id,
      )
    }
    this.#messages.move(sequence, DEAD_LETTERING)
  }

  /** Publishes pending dead letters. */
  sendDeadLetters(): void {
    this.#dead?.send()
    if (this.#lost?.report(this.#channelLog.channel.subscribers) === true) this.#lost = undefined
  }

  get unstoredCount(): number {
    return this.#dead?.unstoredCount ?? 0
  }

  unstored(): Iterable<number> {
    return this.#dead?.unstored() ?? []
  }

  /**
   * Delivers messages again, with their attempts reset, unless their dead letters are written.
   * Returns how many.
   */
  returnUnstored(sequences: ReadonlySet<number>): number {
    const withdrawn = this.#dead?.withdraw(sequences) ?? []
    for (const sequence of withdrawn.toSorted((a, b) => a - b)) {
      this.#window.resetAttempts(sequence)
      this.deliverSoon(sequence)
    }
    // They may have released their keys.
    if (withdrawn.length > 0) this.#messages.order?.restart()
    return withdrawn.length
  }

  /** Forgets the pending dead letters. */
  clear(): void {
    this.#dead?.clear()
  }

  /** Called when the channel is deleted. */
  stop(): void {
    this.#dead?.stop()
  }
}
