// Handles every failed delivery and every deferred message that comes due.

import { CLIENT_MAX_ATTEMPTS } from '../../settings/overrides.ts'
import type { Alarms } from '../../time/alarms.ts'
import type { Clock } from '../../time/clock.ts'
import { DeadLetters, type DeadLetterSource, type DeadLetterHost } from '../dead/dead-letters.ts'
import type { ChannelValues } from '../../settings/table.ts'
import type { Owner, Subscriber } from '../consumers/subscriber.ts'
import { DEAD_LETTERING, IN_FLIGHT, WAITING } from '../../window/cells.ts'
import type { Messages } from '../messages.ts'
import type { Wakeups } from '../wakeups.ts'
import { countsInterruptions, type Failure, type RetryPolicy, waitAfter } from './failures.ts'
import type { LostWorker } from '../leases/endings.ts'
import { Grant } from '../leases/holder.ts'
import { type Crash, Interruptions } from '../leases/interruptions.ts'
import { MAX_UNHANDLED_MS, unhandledDelayMs, UnhandledJobs } from '../leases/unhandled-jobs.ts'
import type { Throttle } from '../rate/throttle.ts'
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
const SUSPECT_WARNING_MS = 60_000
/** For the dead letter of a replaced run that has reported no error of its own. */
const UNFINISHED: ReportedFailure = {
  isRejected: false,
  error: 'it was replaced while it ran, and that run did not finish',
}

/** `isSilent` is set if nsqd itself reports the failure, for a worker that has fallen silent. */
type Report = ReportedFailure & { readonly isSilent?: boolean }

interface RetryingLog extends DeadLetterSource {
  readonly isEphemeral: boolean
  readonly isExiting: boolean
  readonly channel: {
    readonly subscribers: readonly Subscriber[]
    readonly throttle: Throttle | undefined
  }
  readonly settings: ChannelValues
}

interface RetryingHost<C> extends DeadLetterHost<C> {
  readonly releasedSequence: number
  readonly logger: Logger
  readonly intake: { idOf(sequence: number): string }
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
  readonly #held: ChannelState['held']
  readonly #redelivery: Redelivery
  readonly #counts: ChannelCounts
  readonly #maxDelayMs: number
  readonly #invalidHeaders = new WarningThreshold()
  #invalidCount = 0
  #nextSuspectWarningMs = 0
  /** Created for the first dead letter. */
  #dead: DeadLetters<C> | undefined
  /** The dead letters of crashed workers, until another worker has been told of them. */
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
    this.#held = state.held
    this.#redelivery = state.redelivery
    this.#counts = state.counts
  }

  /**
   * Handles a message that was requeued or has timed out.
   *
   * @param consumer the subscriber that had the message, if known.
   * @param delayMs the requested delay; 0 means the `retry` backoff, or no delay if there is no
   * backoff.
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
    if (this.#messages.interruptions?.awaitsStart(sequence) === true && !counts)
      this.#channelLog.channel.throttle?.refund()
    else if (why === 'requeued') this.#messages.handled(sequence)
    if (counts || isRejected) this.#countFailure(attempts === 1)
    const isExhausted = counts && maxAttempts > 0 && attempts >= maxAttempts
    if (isRejected || isExhausted) {
      this.#deadLetter(sequence, isRejected ? 'rejected' : why, consumer, report)
      return
    }
    if (this.#isReplaced(sequence)) {
      this.#deadLetter(sequence, why, consumer, report?.error === undefined ? UNFINISHED : report)
      return
    }
    this.#keepRun(sequence, consumer)
    if (!counts) this.#window.uncount(sequence)
    if (consumer instanceof Grant) this.#keepError(sequence, report?.error)
    const isReplaced = forcesBackoff && policy.retry !== 'off'
    const waitMs = delayMs > 0 && !isReplaced ? delayMs : this.#backoffMs(attempts, policy)
    if (waitMs > 0) this.#messages.defer(sequence, this.#clock.now() + waitMs)
    else this.#deliverLater(sequence)
  }

  /**
   * Handles a message that was in flight when its connection closed. After its first attempt, the
   * message is redelivered without waiting for its timeout. After a later attempt it waits for its
   * timeout, as in NSQ, so that a crash loop cannot use up the attempts in seconds.
   *
   * @param wasAlone whether the connection had no other message in flight. Only then is this
   * message the likely cause of a crash.
   */
  connectionLost(sequence: number, consumer: Owner, wasAlone: boolean): void {
    const attempts = this.#window.attemptsOf(sequence)
    const policy = this.#policyOf(sequence)
    const isExhausted = policy.maxAttempts > 0 && attempts >= policy.maxAttempts
    const isFatal = isExhausted && wasAlone
    if (isFatal || this.#isReplaced(sequence)) {
      this.#countFailure(true)
      this.#deadLetter(sequence, 'connection lost', consumer, isFatal ? undefined : UNFINISHED)
      return
    }
    this.#keepRun(sequence, consumer)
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
    // Mark the message last, because the mark is stored in the cell that holds the message's owner.
    if (isSuspect) this.#window.markSuspect(sequence)
  }

  /**
   * Handles a leased message whose worker has fallen silent, or has disconnected and not come back.
   * With `max_attempts`, the run uses no attempt. The message needs no backoff either, since the
   * wait for the worker has already slowed down any crash loop.
   */
  workerLost(sequence: number, consumer: Owner, { crash, sinceMs, silence }: LostWorker): void {
    const policy = this.#policyOf(sequence)
    if (policy.maxAttempts > 0 || this.#isReplaced(sequence)) {
      this.#interruptRun(sequence, consumer, policy, crash, silence)
      return
    }
    this.#keepRun(sequence, consumer)
    // Without `max_attempts` the attempt count rises as in NSQ, and the backoff slows down a crash
    // loop that nothing else would end.
    const dueAt = sinceMs + this.#backoffMs(this.#window.attemptsOf(sequence), policy)
    this.#keepError(sequence, silence)
    if (dueAt > this.#clock.now()) this.#messages.defer(sequence, dueAt)
    else this.deliverSoon(sequence)
  }

  /**
   * Handles a message that a worker has requeued without a failure: the run was interrupted, or the
   * worker has no handler for the job.
   */
  excused(sequence: number, consumer: Owner, report: ReportedFailure): void {
    const policy = this.#policyOf(sequence)
    if (report.excuse === 'unhandled') this.#passOn(sequence, consumer, policy, report)
    else this.#interruptRun(sequence, consumer, policy, undefined, undefined)
  }

  #interruptRun(
    sequence: number,
    consumer: Owner,
    { maxAttempts }: RetryPolicy,
    crash: Crash | undefined,
    silence: string | undefined,
  ): void {
    // A run that was told to stop is its job's last attempt, and no interruption.
    if (this.#messages.runs?.stopped.has(sequence) === true) {
      this.#keepRun(sequence, consumer)
      return this.deliverSoon(sequence)
    }
    let fatalCount = 0
    if (maxAttempts > 0) {
      const interruptions = (this.#messages.interruptions ??= new Interruptions())
      const wasSuspect = interruptions.isSuspect(sequence)
      fatalCount = interruptions.add(sequence, crash, maxAttempts)
      if (!wasSuspect && interruptions.isSuspect(sequence)) this.#warnOfSuspect(sequence)
    }
    if (fatalCount === 0 && !this.#isReplaced(sequence)) {
      this.#keepRun(sequence, consumer)
      this.#window.uncount(sequence)
      this.#keepError(sequence, silence)
      this.deliverSoon(sequence)
      return
    }
    const isSilent = silence !== undefined
    const crashes = `its worker crashed or stopped during ${fatalCount} runs in a row`
    const error = silence ?? (fatalCount === 0 ? UNFINISHED.error : crashes)
    this.#countFailure(true)
    this.#deadLetter(sequence, isSilent ? 'timed out' : 'connection lost', consumer, {
      isRejected: false,
      error,
      isSilent,
    })
  }

  /**
   * A replaced run gets no further attempt, and its replacement may be other work. So only a dead
   * letter shows that the job was not done. A run that was told to stop is cancelled instead.
   */
  #isReplaced(sequence: number): boolean {
    const { replacedRuns, runs } = this.#messages
    return replacedRuns?.has(sequence) === true && runs?.stopped.has(sequence) !== true
  }

  #warnOfSuspect(sequence: number): void {
    // Limit the rate of this warning, because one crash can make suspects of all of a worker's
    // jobs.
    if (this.#clock.now() < this.#nextSuspectWarningMs) return
    this.#nextSuspectWarningMs = this.#clock.now() + SUSPECT_WARNING_MS
    this.#host.logger.warn(
      `channel(${this.#channelLog.name}): job ${this.#host.intake.idOf(sequence)} has lost its worker twice, and is suspected of crashing it; tsq find shows the job`,
      { about: 'jobs' },
    )
  }

  #passOn(sequence: number, consumer: Owner, policy: RetryPolicy, report: ReportedFailure): void {
    const now = this.#clock.now()
    const jobs = (this.#messages.unhandled ??= new UnhandledJobs())
    const forMs = jobs.add(sequence, now)
    this.#channelLog.channel.throttle?.refund()
    // The job has not started, so a replacement takes its place like that of any waiting job.
    const hasLostSuccessor = this.#messages.replacedRuns?.hasLostSuccessor(sequence) === true
    if ((forMs >= MAX_UNHANDLED_MS && policy.maxAttempts > 0) || hasLostSuccessor) {
      this.#countFailure(true)
      this.#deadLetter(sequence, 'requeued', consumer, report)
      return
    }
    this.#window.uncount(sequence)
    this.#keepError(sequence, report.error)
    this.#messages.defer(sequence, now + unhandledDelayMs(forMs, this.#random()))
    const level = jobs.levelToLog(forMs)
    if (level === undefined) return
    const said = `${consumer.name}: ${report.error ?? 'no handler'}`.replaceAll(/\p{Cc}/gu, ' ')
    this.#host.logger[level](
      `channel(${this.#channelLog.name}): jobs are waiting for a worker that has a handler for them; start one within a day, or cancel them (${said})`,
      { lasts: () => this.#messages.unhandled === jobs && !this.#channelLog.isExiting },
    )
  }

  #keepRun(sequence: number, consumer: Owner | undefined): void {
    if (consumer === undefined || this.#messages.recorder === undefined) return
    const startedMs = Math.floor(this.#deliveredMsOf(sequence))
    this.#messages.lastErrors ??= new LastErrors()
    this.#messages.lastErrors.addRun(sequence, { startedMs, by: consumer.name })
  }

  /** When the delivery of a message in flight began, in Unix ms. */
  #deliveredMsOf(sequence: number): number {
    return this.#window.deliveredAtOf(sequence) + this.#clock.wallMs() - this.#clock.now()
  }

  #keepError(sequence: number, error: string | undefined): void {
    if (error === undefined) return
    this.#messages.lastErrors ??= new LastErrors()
    this.#messages.lastErrors.add(sequence, this.#window.attemptsOf(sequence), error)
  }

  /** Requeues a message that is in flight when nsqd stops serving its log. */
  interrupted(sequence: number): void {
    if (this.#isReplaced(sequence)) {
      this.#deadLetter(sequence, 'connection lost', undefined, UNFINISHED)
      return
    }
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
   * Keeps the attempt count of a suspect at its limit. The window normally caps the count itself,
   * but cannot with `message_retries`, where each message may have a limit of its own.
   */
  #repeatLastAttempt(sequence: number): void {
    if (this.#channelLog.settings.messageRetries) this.#window.uncount(sequence)
  }

  /**
   * Takes one attempt back from each waiting message that has reached the window's limit, so that
   * its next delivery repeats the last attempt. Call this before `message_retries` lifts that
   * limit. Returns whether there were any such messages.
   */
  repeatLastAttempts(): boolean {
    const window = this.#window
    const capped: number[] = []
    window.forEachUnsettled((sequence, state) => {
      const isWaiting = state !== IN_FLIGHT && state !== DEAD_LETTERING
      if (isWaiting && window.attemptsOf(sequence) === window.maxAttempts) capped.push(sequence)
    })
    for (const sequence of capped) window.uncount(sequence)
    return capped.length > 0
  }

  #backoffMs(attempts: number, policy: RetryPolicy): number {
    const { settings } = this.#channelLog
    const share = settings.retryJitter > 0 ? 1 - settings.retryJitter * this.#random() : 1
    return waitAfter(attempts, policy) * share
  }

  /**
   * How long a message whose connection was lost waits beyond its timeout, as a multiple of the
   * message timeout.
   */
  #extraTimeouts(attempts: number, wasAlone: boolean, { maxAttempts }: RetryPolicy): number {
    // Wait one more timeout, to make up for the immediate first redelivery. The last attempt that
    // clients accept then comes no sooner than in NSQ.
    const mayBeDiscarded = maxAttempts === 0 || maxAttempts > CLIENT_MAX_ATTEMPTS
    if (mayBeDiscarded && attempts === CLIENT_MAX_ATTEMPTS - 1) return 1
    // Add jitter. One crash closes a worker's connections to every nsqd, and the suspects of all
    // those nodes must not return at the same moment.
    return maxAttempts > 0 && wasAlone ? this.#random() * SUSPECT_JITTER : 0
  }

  /**
   * Queues a message whose delay has ended. A retry goes behind the backlog, as in NSQ. Otherwise a
   * consumer that backs off during an outage would keep testing with the same few messages, until
   * it discarded them.
   */
  cameDue(sequence: number): void {
    if (this.#window.attemptsOf(sequence) > 0) this.#deliverLater(sequence)
    else this.deliverSoon(sequence)
  }

  /**
   * Queues a message ahead of the backlog. Use this only for messages that no consumer has
   * rejected.
   */
  deliverSoon(sequence: number): void {
    // Queue first, so that a message in state WAITING is in the queue even if something throws.
    this.#redelivery.pushFirst(sequence)
    this.#messages.move(sequence, WAITING)
    this.#wakeups.requestTurn()
  }

  #deliverLater(sequence: number): void {
    this.#redelivery.pushBehind(sequence, this.#held.position(), this.#host.releasedSequence)
    this.#messages.move(sequence, WAITING)
    this.#wakeups.requestTurn()
  }

  // ---- Dead letters ---------------------------------------------------------------------------------------------

  get storesDeadLetters(): boolean {
    return !this.#channelLog.isEphemeral && !this.#host.log.isEphemeral
  }

  expired(sequence: number): void {
    this.#deadLetter(sequence, 'expired', undefined)
    if (this.#window.stateOf(sequence) === DEAD_LETTERING) this.#window.markExpired(sequence)
  }

  /** Dead-letters a parent that waits for its children, without running it. */
  childFailed(parent: number, error: string): void {
    this.#messages.move(parent, WAITING)
    this.#deadLetter(parent, 'child failed', undefined, { isRejected: true, error })
  }

  #deadLetter(sequence: number, why: Failure, consumer: Owner | undefined, report?: Report): void {
    // A stopped run ends as a cancellation, also on its last attempt. The next turn removes it.
    if (why !== 'expired' && this.#messages.runs?.stopped.has(sequence) === true) {
      this.#keepRun(sequence, consumer)
      this.deliverSoon(sequence)
      return
    }
    const interruptions = this.#messages.interruptionsOf(sequence)
    this.#messages.forgetHistory(sequence)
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
    const startedMs = consumer
      ? this.#deliveredMsOf(sequence)
      : this.#messages.lastErrors?.latest(sequence)?.run?.startedMs
    const runs =
      this.#channelLog.settings.keepFinished === 'off' ? undefined : { startedMs, interruptions }
    this.#dead.add(sequence, why, consumer, runs ? { error: undefined, ...report, runs } : report)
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

  /** The error of a message whose dead letter is not acknowledged yet. */
  fatalErrorOf(sequence: number): string | undefined {
    return this.#dead?.errorOf(sequence)
  }

  get unstoredCount(): number {
    return this.#dead?.unstoredCount ?? 0
  }

  unstored(): Iterable<number> {
    return this.#dead?.unstored() ?? []
  }

  /**
   * Queues messages for delivery again, with their attempts reset, unless their dead letters have
   * already been written. Returns how many were queued.
   */
  returnUnstored(sequences: ReadonlySet<number>): number {
    const withdrawn = this.#dead?.withdraw(sequences) ?? []
    for (const sequence of withdrawn.toSorted((a, b) => a - b)) {
      this.#window.resetAttempts(sequence)
      this.deliverSoon(sequence)
    }
    // Restart the key scheduler, because these messages may already have released their keys.
    if (withdrawn.length > 0) this.#messages.order?.restart()
    return withdrawn.length
  }

  /** Forgets the dead letters that have not been stored yet. */
  clear(): void {
    this.#dead?.clear()
  }

  /** Called when the channel is deleted. */
  stop(): void {
    this.#dead?.stop()
  }
}
