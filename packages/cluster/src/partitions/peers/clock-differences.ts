import { type Clock, type Logger, systemMsOf } from '@tsq/broker'
import { formatDuration } from '@tsq/protocol'

import type { Status } from './status.ts'

/** As in `tsq status` and the alert rules. */
const MAX_DIFFERENCE_MS = 2_000
/** An announcement that was delayed looks like a clock that is behind, so the least delayed of this period counts. */
const PERIOD_MS = 15_000
const REPEAT_MS = 600_000

interface Samples {
  readonly startMs: number
  aheadMs: number
}

/** Warns of a node whose system clock differs from this one's. */
export class ClockDifferences {
  readonly #clock: Clock
  readonly #logger: Logger
  /** By process. */
  readonly #samples = new Map<string, Samples>()
  readonly #warnedMs = new Map<string, number>()

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock
    this.#logger = logger
  }

  /** Call with every announcement. */
  observe({ id, address, wallMs }: Status): void {
    const nowMs = this.#clock.now()
    const aheadMs = wallMs - systemMsOf(this.#clock)
    const samples = this.#samples.get(id)
    // After a silence, a burst of old announcements may arrive.
    if (samples === undefined || nowMs - samples.startMs > 2 * PERIOD_MS) {
      this.#forgetOld(nowMs)
      this.#samples.set(id, { startMs: nowMs, aheadMs })
      return
    }
    samples.aheadMs = Math.max(samples.aheadMs, aheadMs)
    if (nowMs - samples.startMs < PERIOD_MS) return
    this.#samples.delete(id)
    const ms = Math.abs(samples.aheadMs)
    if (ms <= MAX_DIFFERENCE_MS || this.#warnedMs.has(id)) return
    this.#warnedMs.set(id, nowMs)
    const difference = `${formatDuration(Math.round(ms / 1_000) * 1_000)} ${samples.aheadMs > 0 ? 'ahead of' : 'behind'}`
    this.#logger.warn(
      `the clock of ${address} is ${difference} this node's; synchronize the clocks`,
      { about: 'clock' },
    )
  }

  #forgetOld(nowMs: number): void {
    for (const [id, { startMs }] of this.#samples)
      if (nowMs - startMs > 2 * PERIOD_MS) this.#samples.delete(id)
    for (const [id, ms] of this.#warnedMs) if (nowMs - ms > REPEAT_MS) this.#warnedMs.delete(id)
  }
}
