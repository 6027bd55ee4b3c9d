// The topics whose publishes a pool holds back, because their number of partitions is changing.
//
// Every node refuses such a topic's publishes until its ordered channels have drained. Only a
// publish can show that the change has ended, so the pool tries again at intervals.

import { CHANGING_PARTITIONS } from '@tsq/protocol'
import { ServerError } from '../errors.ts'

/**
 * The option with which `Queue` and `EventBus` make a pool wait. Other pools report the refusal at
 * once. The symbol is registered, so that it need not be among the public exports.
 */
export const WAITS_FOR_PARTITIONS = Symbol.for('tsq.waitsForPartitions')

const INTERVAL_MS = 250

interface Pause {
  waitedMs: number
  /** Undefined while the publishes are being tried again. */
  timer: NodeJS.Timeout | undefined
}

export function isPauseRefusal(error: Error): boolean {
  return error instanceof ServerError && error.serverText.includes(CHANGING_PARTITIONS)
}

export class PoolPauses {
  readonly #limitMs: number
  readonly #wake: () => void
  readonly #pauses = new Map<string, Pause>()

  /**
   * @param limitMs how long a topic's publishes wait. After that, each refusal is reported.
   * @param wake called when a topic's publishes may be sent again.
   */
  constructor(limitMs: number, wake: () => void) {
    this.#limitMs = limitMs
    this.#wake = wake
  }

  holds(topic: string): boolean {
    return this.#pauses.size > 0 && this.#pauses.get(topic)?.timer !== undefined
  }

  /** Returns whether the refused publish is to wait. */
  onRefusal(topic: string): boolean {
    const pause = this.#pauses.get(topic) ?? { waitedMs: 0, timer: undefined }
    if (pause.waitedMs >= this.#limitMs) return false
    this.#pauses.set(topic, pause)
    pause.timer ??= setTimeout(() => {
      pause.waitedMs += INTERVAL_MS
      pause.timer = undefined
      this.#wake()
    }, INTERVAL_MS)
    return true
  }

  onAcknowledged(topic: string): void {
    if (this.#pauses.size > 0 && !this.holds(topic)) this.#pauses.delete(topic)
  }

  clear(): void {
    for (const { timer } of this.#pauses.values()) clearTimeout(timer)
    this.#pauses.clear()
  }
}
