import { MAX_PRIORITY } from '@tsq/protocol'

import { WarningThreshold } from '../../base/warning-threshold.ts'
import type { ChannelValues } from '../../settings/table.ts'
import { MAX_HELD, MAX_KEYS } from '../order/indexer.ts'
import type { ChannelCounts } from './stats.ts'

/** Logs a channel's counters that point to a configuration mistake, at growing intervals. */
export class ChannelWarnings {
  readonly #counts: ChannelCounts
  readonly #warn: (text: string) => void
  readonly #missingKeys = new WarningThreshold()
  readonly #overflows = new WarningThreshold()
  readonly #priorities = new WarningThreshold()
  #hasBeenFull = false

  constructor(counts: ChannelCounts, warn: (text: string) => void) {
    this.#counts = counts
    this.#warn = warn
  }

  checkMissingKeys({ orderBy, fairBy }: ChannelValues): void {
    const { missingKey } = this.#counts
    if (!this.#missingKeys.advance(missingKey)) return
    const effects = [
      ...(orderBy === 'off' ? [] : [`order_by=${orderBy} are delivered unordered`]),
      ...(fairBy === 'off' ? [] : [`fair_by=${fairBy} share one queue`]),
    ]
    this.#warn(
      `messages without a value for ${effects.join(', and those without one for ')} (${missingKey} so far)`,
    )
  }

  checkPriorities(invalidCount: number): void {
    if (!this.#priorities.advance(invalidCount)) return
    this.#warn(
      `a ##priority that is not an integer from -${MAX_PRIORITY} to ${MAX_PRIORITY} counts as 0 (${invalidCount} so far)`,
    )
  }

  /** Logged once. */
  indexIsFull(): void {
    if (this.#hasBeenFull) return
    this.#hasBeenFull = true
    this.#warn(
      `the key index is at its limit of ${MAX_HELD} waiting messages, ${MAX_KEYS} keys, or an eighth of the memory for all indexes; newer messages wait, whatever their key`,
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
