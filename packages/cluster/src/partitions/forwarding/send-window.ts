import type { Clock } from '@tsq/broker'

/** Smaller batches need no slot. */
export const LARGE_BATCH_BYTES = 32 * 1024
const FIRST_SLOTS = 3
/** One for each shard's publishes, and one for its probes. */
const MAX_SLOTS = 24
/** A faster response adds a slot, and one that takes twice as long halves their number. */
const FAST_MS = 500
/** A leader that does not respond must not hold up the other shards. */
const EXPIRY_MS = 2_000

/**
 * Limits the large batches that a node has in flight to all shards, like TCP's congestion window. On a slow link, one for each
 * shard would delay the leaders' heartbeats until their mandates end.
 */
export class SendWindow {
  readonly #clock: Pick<Clock, 'now' | 'after'>
  /** At most one for each forwarder. */
  readonly #waiting: ((release: () => void) => void)[] = []
  #slots = FIRST_SLOTS
  #used = 0

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#clock = clock
  }

  /** Resolves to the function that releases the slot. */
  acquire(): Promise<() => void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve)
      this.#grant()
    })
  }

  #grant(): void {
    while (this.#used < this.#slots && this.#waiting.length > 0)
      this.#waiting.shift()!(this.#take())
  }

  #take(): () => void {
    const startMs = this.#clock.now()
    let isHeld = true
    const release = (): void => {
      if (!isHeld) return
      isHeld = false
      cancel()
      const tookMs = this.#clock.now() - startMs
      if (tookMs < FAST_MS) this.#slots = Math.min(this.#slots + 1, MAX_SLOTS)
      else if (tookMs > 2 * FAST_MS) this.#slots = Math.ceil(this.#slots / 2)
      this.#used -= 1
      this.#grant()
    }
    const cancel = this.#clock.after(EXPIRY_MS, release)
    this.#used += 1
    return release
  }
}
