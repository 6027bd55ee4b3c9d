// Decides what a lease that ends without a response means for its message.

import type { Clock } from '../../time/clock.ts'
import { hasConnection, type Owner, type Subscriber } from '../consumers/subscriber.ts'
import type { ChannelState } from '../state.ts'
import type { ReportedFailure } from '../../window/outcomes.ts'
import type { Departure, Grant } from './holder.ts'
import type { Crash } from './interruptions.ts'

const SILENT =
  'the worker stopped renewing its lease but did not disconnect: its event loop was blocked, or its machine or network was down'
const NOT_RENEWED =
  'the worker stopped renewing its lease: it crashed, was killed or frozen, or its network was down'
const TOO_LONG = 'the handler ran longer than max_run_time'

export interface LostWorker {
  /** Undefined if the worker was stopping on purpose. */
  readonly crash: Crash | undefined
  /** When the worker disconnected, or was found to be silent. */
  readonly sinceMs: number
  /** The error to report, if the worker has fallen silent. */
  readonly silence: string | undefined
}

/** The part of `Retries` that leases use. */
export interface LeaseFailures {
  failed(
    sequence: number,
    why: 'timed out',
    consumer: Owner,
    delayMs: number,
    counts: boolean,
    report?: ReportedFailure,
  ): void
  connectionLost(sequence: number, consumer: Owner, wasAlone: boolean): void
  workerLost(sequence: number, consumer: Owner, worker: LostWorker): void
  interrupted(sequence: number): void
  deliverSoon(sequence: number): void
}

interface EndingChannel {
  readonly checkpoints: { markChanged(): void }
  ready(subscriber: Subscriber): void
}

export class LeaseEndings {
  readonly #channel: EndingChannel
  readonly #clock: Clock
  readonly #state: ChannelState
  readonly #retries: LeaseFailures

  constructor(channel: EndingChannel, clock: Clock, state: ChannelState, retries: LeaseFailures) {
    this.#channel = channel
    this.#clock = clock
    this.#state = state
    this.#retries = retries
  }

  /**
   * Ends a lease that has reached its deadline.
   *
   * @param longestMs how long the lease could have lasted in all.
   */
  expired(sequence: number, grant: Grant, longestMs: number): void {
    const { window } = this.#state
    const { subscriber, departure, isRestored } = grant.holder
    if (departure !== undefined) {
      this.departed(sequence, grant, departure)
    } else if (isRestored && subscriber === undefined) {
      // Do not blame the job. The holder is known only from a checkpoint, and may have responded
      // after that checkpoint and then left.
      this.interrupted(sequence)
    } else if (window.deliveredAtOf(sequence) >= (subscriber?.unconfirmedSinceMs ?? Infinity)) {
      window.uncount(sequence)
      this.#retries.deliverSoon(sequence)
      this.#channel.checkpoints.markChanged()
    } else {
      const cause = this.#causeOf(sequence, grant, longestMs)
      if (cause === SILENT) subscriber?.stalled?.()
      this.#timedOut(sequence, grant, cause)
    }
    if (subscriber !== undefined) this.#channel.ready(subscriber)
  }

  /** Ends a lease whose holder has disconnected and has not come back. */
  departed(
    sequence: number,
    grant: Grant,
    { atMs, wasAlone, wasSilent, wasClosing }: Departure,
  ): void {
    const { isWorker } = grant.holder
    if (isWorker && wasSilent) {
      this.#timedOut(sequence, grant, SILENT)
      return
    }
    this.#state.counts.abandoned += 1
    if (isWorker) {
      const crash = wasClosing ? undefined : crashOf(grant)
      this.#retries.workerLost(sequence, grant, { crash, sinceMs: atMs, silence: undefined })
    } else {
      this.#retries.connectionLost(sequence, grant, wasAlone)
    }
    this.#channel.checkpoints.markChanged()
  }

  /** Ends a lease without counting a failure, as a restart of nsqd ends a plain delivery. */
  interrupted(sequence: number): void {
    this.#retries.interrupted(sequence)
    this.#channel.checkpoints.markChanged()
  }

  #timedOut(sequence: number, grant: Grant, error: string | undefined): void {
    if (error === SILENT || error === NOT_RENEWED) {
      const crash = grant.holder.isClosing ? undefined : crashOf(grant)
      const worker = { crash, sinceMs: this.#clock.now(), silence: error }
      this.#retries.workerLost(sequence, grant, worker)
    } else {
      this.#retries.failed(sequence, 'timed out', grant, 0, true, { isRejected: false, error })
    }
    this.#state.counts.timedOut += 1
    if (error === NOT_RENEWED) this.#state.counts.unrenewed += 1
    this.#channel.checkpoints.markChanged()
  }

  /** Why the lease of a connected holder has expired, as a text for the message's dead letter. */
  #causeOf(sequence: number, { holder }: Grant, longestMs: number): string | undefined {
    const now = this.#clock.now()
    const deliveredAtMs = this.#state.window.deliveredAtOf(sequence)
    // A worker renews at least four times a period, so half a period without a renewal means
    // silence.
    const isSilent = now - Math.max(holder.renewedAtMs, deliveredAtMs) > holder.periodMs / 2
    // A worker renews in real time, so its silence means nothing while a test advances the clock.
    const isJumping = (this.#clock.jumpLeftMs?.() ?? 0) > 0
    const isTooLong = now >= deliveredAtMs + longestMs
    if (holder.isWorker && !isJumping) {
      if (isSilent) return hasConnection(holder) ? SILENT : NOT_RENEWED
      // The worker renews its other leases, so the HTTP response that carried this lease never
      // reached the worker.
      if (!hasConnection(holder) && !isTooLong) return NOT_RENEWED
    }
    return isTooLong ? TOO_LONG : undefined
  }
}

/**
 * The crash that all leases of a lost worker share. Those leases end one by one, so the number of
 * candidates is taken when the first ends, while the holder still counts them all.
 */
function crashOf({ holder }: Grant): Crash {
  return (holder.crash ??= { candidates: holder.count })
}
