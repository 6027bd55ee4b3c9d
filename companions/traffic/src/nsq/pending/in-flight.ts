// Hot: every delivery, FIN, REQ and TOUCH.

import { InFlightTable } from './in-flight-table.ts'

const MS = 1_000
/** nsqd's own defaults, for clients that negotiate nothing. */
const MSG_TIMEOUT = 60_000 * MS
const MAX_MSG_TIMEOUT = 900_000 * MS
/** nsqd scans for timeouts ten times a second, so it still accepts a slightly late FIN. */
const GRACE = 250 * MS

/** The consumer has the message. */
const IN_FLIGHT = 0
const TIMED_OUT = 1
/** The client's stream has a hole, so it may have finished the message. */
const UNCERTAIN = 2
/** The delivery was parsed from a guessed position. */
const GUESSED = 3

/** Tracks a consumer's in-flight messages and infers their timeouts. Times are capture times. */
export class InFlight {
  /** Callers read its columns by position. */
  readonly table = new InFlightTable()
  /** Messages that are certainly in flight. */
  count = 0
  msgTimeout = MSG_TIMEOUT
  maxMsgTimeout = MAX_MSG_TIMEOUT
  /** A lower bound for the next timeout. */
  #nextDueAt = Number.POSITIVE_INFINITY
  readonly #onTimeout: (position: number, at: number) => void

  /** @param onTimeout called with each timed-out message and the time of its timeout */
  constructor(onTimeout: (position: number, at: number) => void) {
    this.#onTimeout = onTimeout
  }

  /**
   * @param isTimed false if `at` is only an upper bound for the time of the delivery.
   * @param isSure false where the delivery is only a guess.
   */
  deliver(
    source: Buffer,
    idAt: number,
    at: number,
    isTimed: boolean,
    attempts: number,
    bytes: number,
    isSure: boolean,
  ): void {
    const { table } = this
    const before = table.size
    const position = table.put(source, idAt)
    if (position === -1) return
    const wasInFlight = table.size === before && table.state[position] === IN_FLIGHT
    // A redelivery near the deadline shows a timeout. An earlier one means that a REQ was not captured.
    const dueBefore = table.dueAt[position]!
    if (wasInFlight && at > dueBefore - GRACE) this.#onTimeout(position, Math.min(at, dueBefore))
    if (!wasInFlight && isSure) this.count += 1
    const dueAt = at + this.msgTimeout
    table.deliveredAt[position] = isTimed ? at : Number.NaN
    table.dueAt[position] = dueAt
    table.attempts[position] = attempts
    table.touches[position] = 0
    table.bytes[position] = bytes
    table.state[position] = isSure ? IN_FLIGHT : GUESSED
    if (dueAt < this.#nextDueAt) this.#nextDueAt = dueAt
  }

  touch(position: number, at: number): void {
    const { table } = this
    const dueAt = at + this.msgTimeout
    const last = table.deliveredAt[position]! + this.maxMsgTimeout
    table.touches[position]! += 1
    table.dueAt[position] = dueAt > last ? last : dueAt
  }

  /** FIN or REQ. */
  settle(position: number): void {
    if (this.table.state[position] === IN_FLIGHT) this.count -= 1
    this.table.remove(position)
  }

  /** Marks all messages as uncertain, because the client's FINs may be missed from now on. */
  markUncertain(): void {
    this.table.forEach((position) => {
      if (this.table.state[position] === IN_FLIGHT) this.table.state[position] = UNCERTAIN
    })
    this.count = 0
  }

  hasTimedOut(position: number): boolean {
    return this.table.state[position] === TIMED_OUT
  }

  isGuessed(position: number): boolean {
    return this.table.state[position] === GUESSED
  }

  /** Keeps the guessed deliveries, but no longer as evidence for a later guess. */
  keepGuesses(): void {
    this.table.forEach((position) => {
      if (this.table.state[position] === GUESSED) this.table.state[position] = UNCERTAIN
    })
  }

  dropGuesses(): void {
    this.table.forEach((position) => {
      if (this.table.state[position] === GUESSED) this.table.remove(position)
    })
  }

  /** Reports the messages that have timed out by `now`. */
  advanceTo(now: number): void {
    if (now < this.#nextDueAt + GRACE) return
    const { table } = this
    let next = Number.POSITIVE_INFINITY
    table.forEach((position) => {
      const dueAt = table.dueAt[position]!
      if (now < dueAt + GRACE) next = Math.min(next, dueAt)
      else if (table.state[position] === IN_FLIGHT) {
        // It stays in the table, to distinguish a late FIN from one for a message that was never seen.
        table.state[position] = TIMED_OUT
        table.dueAt[position] = dueAt + this.maxMsgTimeout
        next = Math.min(next, dueAt + this.maxMsgTimeout)
        this.count -= 1
        this.#onTimeout(position, dueAt)
      } else table.remove(position)
    })
    this.#nextDueAt = next
  }
}
