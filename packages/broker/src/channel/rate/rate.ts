// Hot if a rate is set: runs for every slice that is delivered.

import type { QuotaUsage } from '../../storage/stored-state.ts'
import type { Alarms, AlarmTarget } from '../../time/alarms.ts'
import type { Clock } from '../../time/clock.ts'
import { parseQuota, type QuotaText } from '../../settings/values/rate.ts'

/** The bucket holds this much time's worth of tokens. */
const BURST_MS = 100
/** Tolerance for floating-point error when testing for a whole token. */
const ROUNDING = 1e-6

/** Limits a channel's deliveries. */
export interface RateLimit {
  /**
   * How many messages may be delivered now.
   *
   * @param wanted how many would be delivered at once without a limit; 0 for a mere estimate.
   */
  room(wanted: number): number
  take(count: number): void
  stop(): void
}

/** A token bucket that limits a channel's deliveries per second. */
export class Rate implements RateLimit, AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly #perSecond: number
  readonly #capacity: number
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onMore: () => void
  /** The tokens in the bucket at `#countedMs`, including a fraction. */
  #tokens: number
  #countedMs: number

  /** @param onMore called when tokens are available again after {@link room} returned 0. */
  constructor(perSecond: number, clock: Clock, alarms: Alarms, onMore: () => void) {
    this.#perSecond = perSecond
    // The capacity must exceed one token, or the tokens that accrue while an alarm is late would be
    // lost.
    this.#capacity = 1 + (perSecond * BURST_MS) / 1_000
    this.#tokens = this.#capacity
    this.#clock = clock
    this.#alarms = alarms
    this.#onMore = onMore
    this.#countedMs = clock.now()
  }

  room(): number {
    const now = this.#clock.now()
    const more = ((now - this.#countedMs) * this.#perSecond) / 1_000
    this.#tokens = Math.min(this.#tokens + more, this.#capacity)
    this.#countedMs = now
    const room = Math.floor(this.#tokens + ROUNDING)
    if (room < 1) this.#alarms.set(this, now + ((1 - this.#tokens) * 1_000) / this.#perSecond)
    return room
  }

  /** How long until a message may be delivered; 0 if one may be now. */
  get waitMs(): number {
    const fullMs = ((1 - ROUNDING - this.#tokens) * 1_000) / this.#perSecond
    return Math.max(this.#countedMs + fullMs - this.#clock.now(), 0)
  }

  take(count: number): void {
    this.#tokens -= count
  }

  refund(): void {
    this.#tokens += 1
    this.#onMore()
  }

  wake(): number {
    this.#onMore()
    return Infinity
  }

  stop(): void {
    this.#alarms.drop(this)
  }
}

/**
 * A quota's period is divided into this many slices. The deliveries of one slice expire together.
 */
const SLICES = 60

/** A sliding window that limits a channel's deliveries per period. */
export class Quota implements RateLimit, AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  /** Whether {@link usage} has grown since the topic's state was written. */
  isUnsaved = false
  readonly #count: number
  readonly #periodMs: number
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onMore: () => void
  readonly #onUsed: () => void
  /**
   * The deliveries of the current period by slice, oldest first. The times are on the broker's
   * clock.
   */
  #slices: { readonly endMs: number; lastMs: number; count: number }[] = []
  #used = 0

  constructor(
    text: QuotaText,
    { clock, alarms }: { readonly clock: Clock; readonly alarms: Alarms },
    onMore: () => void,
    onUsed: () => void,
  ) {
    const { count, periodMs } = parseQuota(text)
    this.#count = count
    this.#periodMs = periodMs
    this.#clock = clock
    this.#alarms = alarms
    this.#onMore = onMore
    this.#onUsed = onUsed
  }

  get usage(): QuotaUsage {
    const offsetMs = this.#clock.wallMs() - this.#clock.now()
    return this.#slices.map(({ lastMs, count }) => [Math.ceil(lastMs + offsetMs), count])
  }

  /** Counts the deliveries from before a restart or a change of the quota. */
  restore(usage: QuotaUsage): void {
    this.#slices = usage.map(([wallMs, count]) => {
      const lastMs = this.#clock.now() - Math.max(0, this.#clock.wallMs() - wallMs)
      return { endMs: lastMs, lastMs, count }
    })
    this.#used = usage.reduce((sum, [, count]) => sum + count, 0)
  }

  /**
   * Takes another node's count if that is higher. The two are not added, because one usually includes
   * the other.
   */
  raiseTo(usage: QuotaUsage): void {
    const sinceMs = this.#clock.wallMs() - this.#periodMs
    const sumOf = (slices: QuotaUsage): number =>
      slices.reduce((sum, [lastMs, count]) => (lastMs > sinceMs ? sum + count : sum), 0)
    if (sumOf(usage) > sumOf(this.usage)) this.restore(usage)
  }

  room(): number {
    const slices = this.#slices
    const now = this.#clock.now()
    while (slices.length > 0 && slices[0]!.lastMs + this.#periodMs <= now)
      this.#used -= slices.shift()!.count
    if (this.#used < this.#count) return this.#count - this.#used
    this.#alarms.set(this, slices[0]!.lastMs + this.#periodMs)
    return 0
  }

  /** How long until a message may be delivered; 0 if one may be now. */
  get waitMs(): number {
    let used = this.#used
    let freeMs = -Infinity
    // After the quota was lowered, more than one slice may have to expire.
    for (const { lastMs, count } of this.#slices) {
      if (used < this.#count) break
      used -= count
      freeMs = lastMs + this.#periodMs
    }
    return Math.max(freeMs - this.#clock.now(), 0)
  }

  take(count: number): void {
    if (count <= 0) return
    const now = this.#clock.now()
    const last = this.#slices.at(-1)
    if (last === undefined || now >= last.endMs) {
      this.#slices.push({ endMs: now + this.#periodMs / SLICES, lastMs: now, count })
    } else {
      last.lastMs = now
      last.count += count
    }
    this.#used += count
    this.isUnsaved = true
    this.#onUsed()
  }

  refund(): void {
    const last = this.#slices.at(-1)
    if (last === undefined) return
    if (--last.count === 0) this.#slices.pop()
    this.#used -= 1
    this.#onMore()
  }

  wake(): number {
    this.#onMore()
    return Infinity
  }

  stop(): void {
    this.#alarms.drop(this)
  }
}

/** Allows no delivery before a time, and then applies the channel's rate limit, if it has one. */
export class TimedPause implements RateLimit, AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  /** In Unix ms; 0 once it has passed. */
  #untilMs: number
  readonly #limit: RateLimit | undefined
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onMore: () => void

  constructor(
    untilMs: number,
    limit: RateLimit | undefined,
    { clock, alarms }: { readonly clock: Clock; readonly alarms: Alarms },
    onMore: () => void,
  ) {
    this.#untilMs = untilMs
    this.#limit = limit
    this.#clock = clock
    this.#alarms = alarms
    this.#onMore = onMore
  }

  room(wanted: number): number {
    const leftMs = this.#untilMs === 0 ? 0 : this.#untilMs - this.#clock.wallMs()
    if (leftMs > 0) {
      this.#alarms.set(this, this.#clock.now() + leftMs)
      return 0
    }
    this.#untilMs = 0
    return this.#limit?.room(wanted) ?? Infinity
  }

  take(count: number): void {
    this.#limit?.take(count)
  }

  wake(): number {
    this.#onMore()
    return Infinity
  }

  stop(): void {
    this.#alarms.drop(this)
  }
}
