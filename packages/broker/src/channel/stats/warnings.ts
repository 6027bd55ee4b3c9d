import { WarningThreshold } from '../../warning-threshold.ts'
import type { ChannelCounts } from './stats.ts'

/** Logs a channel's counters that point to a configuration mistake, at growing intervals. */
export class ChannelWarnings {
  readonly #counts: ChannelCounts
  readonly #warn: (text: string) => void
  readonly #missingKeys = new WarningThreshold()
  readonly #overflows = new WarningThreshold()

  constructor(counts: ChannelCounts, warn: (text: string) => void) {
    this.#counts = counts
    this.#warn = warn
  }

  checkMissingKeys(orderBy: string): void {
    const { missingKey } = this.#counts
    if (!this.#missingKeys.advance(missingKey)) return
    this.#warn(
      `messages without a value for order_by=${orderBy} are delivered unordered (${missingKey} so far)`,
    )
  }

  /** For a durable channel of an ephemeral topic. NSQ spills it to disk, so its users do not expect it to drop messages. */
  checkOverflow(): void {
    const { dropped } = this.#counts
    if (!this.#overflows.advance(dropped)) return
    const advice =
      'An ephemeral topic keeps at most --mem-queue-size messages; use a durable topic to keep all'
    this.#warn(`dropped ${dropped} messages so far. ${advice}`)
  }
}
