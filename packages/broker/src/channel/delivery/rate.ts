// Hot if a rate is set: runs for every slice that is delivered.

import type { Alarms, AlarmTarget } from '../../alarms.ts'
import type { Clock } from '../../clock.ts'

/** The bucket holds this much time's worth of tokens. */
const BURST_MS = 100
/** Tolerance for floating-point error when testing for a whole token. */
const ROUNDING = 1e-6

/** A token bucket that limits a channel's deliveries per second. */
export class Rate implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly #perSecond: number
  readonly #capacity: number
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onMore: () => void
  /** Fractional. */
  #tokens: number
  #countedMs: number

  /** @param onMore called when tokens are available again after {@link room} returned 0. */
  constructor(perSecond: number, clock: Clock, alarms: Alarms, onMore: () => void) {
    this.#perSecond = perSecond
    // Always more than one, or the tokens that accrue while an alarm is late would be lost.
    this.#capacity = 1 + (perSecond * BURST_MS) / 1_000
    this.#tokens = this.#capacity
    this.#clock = clock
    this.#alarms = alarms
    this.#onMore = onMore
    this.#countedMs = clock.now()
  }

  /** How many messages may be delivered now. */
  room(): number {
    const now = this.#clock.now()
    const more = ((now - this.#countedMs) * this.#perSecond) / 1_000
    this.#tokens = Math.min(this.#tokens + more, this.#capacity)
    this.#countedMs = now
    const room = Math.floor(this.#tokens + ROUNDING)
    if (room < 1) this.#alarms.set(this, now + ((1 - this.#tokens) * 1_000) / this.#perSecond)
    return room
  }

  take(count: number): void {
    this.#tokens -= count
  }

  wake(): number {
    this.#onMore()
    return Infinity
  }

  stop(): void {
    this.#alarms.drop(this)
  }
}
