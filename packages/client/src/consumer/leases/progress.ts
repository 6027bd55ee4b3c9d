// Sends the progress of one run. Only the latest value counts, so most values of a tight loop are
// never sent. See docs/dev/results.md#progress.

import { performance } from 'node:perf_hooks'

const MIN_INTERVAL_MS = 100
/** How many values may follow each other sooner. A handler that then blocks its thread could not send the last one later. */
const BURST = 8
/** nsqd keeps progress only in memory, so it is repeated for a node that has restarted or taken over. */
const REPEAT_MS = 2_000

export class Progress {
  readonly #sendNow: (json: string) => void
  #json = ''
  #sentAtMs = -Infinity
  /** When the values so far would all have been sent, at the steady rate. */
  #paidAtMs = -Infinity
  #timer: NodeJS.Timeout | undefined

  /** @param sendNow must not wait for the end of the turn, since the handler may block it. */
  constructor(sendNow: (json: string) => void) {
    this.#sendNow = sendNow
  }

  report(json: string): void {
    if (json === this.#json) return
    this.#json = json
    const leftMs = this.#paidAtMs - (BURST - 1) * MIN_INTERVAL_MS - performance.now()
    if (leftMs <= 0) this.#send()
    else this.#timer ??= setTimeout(() => this.#send(), leftMs).unref()
  }

  /** The value to send with a renewal, if it is time to repeat it. */
  takeRepeat(nowMs: number): string | undefined {
    if (nowMs - this.#sentAtMs < REPEAT_MS) return undefined
    this.#sentAtMs = nowMs
    return this.#json
  }

  #send(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#sentAtMs = performance.now()
    this.#paidAtMs = Math.max(this.#paidAtMs, this.#sentAtMs) + MIN_INTERVAL_MS
    this.#sendNow(this.#json)
  }
}
