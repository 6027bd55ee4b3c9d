// With one record in flight, producers that await their responses split into two groups that take turns, and each waits for two
// round trips. A short wait for those that were just acknowledged puts them all into one record, which doubles their throughput.

import type { Clock } from '@tsq/broker'

/** The wait is at most this part of the last round trip, and at most this long. */
const ROUND_TRIP_SHARE = 0.5
const MAX_WAIT_MS = 10
/** Timers are not finer than this. */
const MIN_WAIT_MS = 1
/** Message sizes vary, so this much of the expected bytes is enough. */
const ENOUGH = 0.8
/** After a wait in vain, this many records go without one. */
const BACKOFF_RECORDS = 16

/** Decides whether the next record should wait for more publishes. */
export class GroupCommit {
  readonly #clock: Pick<Clock, 'now' | 'after'>
  readonly #onTimeout: () => void
  /** 0 while nothing is expected. */
  #expectedBytes = 0
  #untilMs = 0
  #backoff = 0
  #cancel: (() => void) | undefined

  constructor(clock: Pick<Clock, 'now' | 'after'>, onTimeout: () => void) {
    this.#clock = clock
    this.#onTimeout = onTimeout
  }

  /** @param bytes of the acknowledged record and of everything that waits. */
  acknowledged(bytes: number, roundTripMs: number): void {
    const waitMs = Math.min(roundTripMs * ROUND_TRIP_SHARE, MAX_WAIT_MS)
    if (this.#backoff > 0) this.#backoff -= 1
    else if (waitMs >= MIN_WAIT_MS) this.#expectedBytes = bytes * ENOUGH
    this.#untilMs = this.#clock.now() + waitMs
  }

  /** If true, ask again when more bytes wait or at `onTimeout`. */
  shouldWait(waitingBytes: number): boolean {
    if (this.#expectedBytes === 0) return false
    const leftMs = this.#untilMs - this.#clock.now()
    if (waitingBytes >= this.#expectedBytes || leftMs <= 0) {
      this.stop()
      return false
    }
    this.#cancel ??= this.#clock.after(leftMs, () => {
      this.stop()
      this.#backoff = BACKOFF_RECORDS
      this.#onTimeout()
    })
    return true
  }

  /** Ends the current wait. */
  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
    this.#expectedBytes = 0
  }
}
