// With one record in flight, producers that await their responses split into two groups that take
// turns, and each producer waits for two round trips. A short wait for the producers that were just
// acknowledged puts both groups into one record, which doubles their throughput.

import type { Clock } from '@tsq/broker'

/**
 * The wait lasts this share of the last round trip, within these limits. The minimum is 2 ms
 * because a timer of 1 ms may fire almost at once.
 */
const ROUND_TRIP_SHARE = 0.5
const MIN_WAIT_MS = 2
const MAX_WAIT_MS = 10
/** The same for batches of many senders, whose nodes first wait for those senders (`ReturningSenders`). */
const GATHERED = { roundTrips: 3, maxMs: 12 }
/** Shorter round trips are not worth a wait. */
const MIN_ROUND_TRIP_MS = 0.5
/** This share of the expected amount ends the wait, because message sizes vary. */
const ENOUGH = 0.8
/** After a wait has timed out, this many records are sent without waiting, by default. */
const BACKOFF_RECORDS = 4

/** Decides whether the next record should wait for more publishes. */
export class GroupCommit {
  readonly #clock: Pick<Clock, 'now' | 'after'>
  readonly #onTimeout: () => void
  readonly #backoffRecords: number
  /** The amount that ends the wait; 0 while nothing is expected. */
  #expected = 0
  #untilMs = 0
  #backoff = 0
  #cancel: (() => void) | undefined

  constructor(
    clock: Pick<Clock, 'now' | 'after'>,
    onTimeout: () => void,
    backoffRecords = BACKOFF_RECORDS,
  ) {
    this.#clock = clock
    this.#onTimeout = onTimeout
    this.#backoffRecords = backoffRecords
  }

  /**
   * Called when a record is acknowledged.
   *
   * @param amount the bytes, or forwarded batches, in that record plus those that are waiting.
   * @param isGathered whether those batches have many senders each.
   */
  acknowledged(amount: number, roundTripMs: number, isGathered = false): void {
    const wantedMs = roundTripMs * (isGathered ? GATHERED.roundTrips : ROUND_TRIP_SHARE)
    const waitMs = Math.min(
      Math.max(wantedMs, MIN_WAIT_MS),
      isGathered ? GATHERED.maxMs : MAX_WAIT_MS,
    )
    if (this.#backoff > 0) this.#backoff -= 1
    else if (roundTripMs >= MIN_ROUND_TRIP_MS) this.#expected = amount * ENOUGH
    this.#untilMs = this.#clock.now() + waitMs
  }

  /**
   * Whether to delay the next record. If so, call this again when more data is waiting, or at
   * `onTimeout`.
   */
  shouldWait(waiting: number): boolean {
    if (this.#expected === 0) return false
    const leftMs = this.#untilMs - this.#clock.now()
    if (waiting >= this.#expected || leftMs <= 0) {
      this.stop()
      return false
    }
    this.#cancel ??= this.#clock.after(leftMs, () => {
      this.stop()
      this.#backoff = this.#backoffRecords
      this.#onTimeout()
    })
    return true
  }

  /** Ends the current wait. */
  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
    this.#expected = 0
  }
}
