import { LRUCache } from 'lru-cache'

import { withRetries, NotDelivered, type Delivery } from './delivery.ts'
import { Health } from './health.ts'
import type { Destinations } from './destinations.ts'

/** How many partially delivered messages are remembered. */
const MAX_REMEMBERED = 100_000
/** A full destination counts as slow once one of its requests takes longer than this. */
const SLOW_MS = 1_000

interface ToAllSettings<M> {
  readonly destinations: Destinations<M>
  /** Number of retries, with back-off, for the destinations that failed, before the message is requeued. */
  readonly retries: number
  readonly slowMs?: number
  /** A monotonic clock, in milliseconds. */
  readonly now?: () => number
}

/** The destinations that have not accepted a message yet, and those among them with a request in progress. */
interface PendingDelivery {
  readonly remaining: Set<number>
  readonly running: Set<number>
}

/**
 * Sends each message to all destinations concurrently. On redelivery, only those that have not accepted it get it
 * again. A dead or slow destination is skipped so that the others continue; its messages are requeued.
 */
export class ToAll<M> implements Delivery<M> {
  readonly #destinations: Destinations<M>
  readonly #retries: number
  readonly #slowMs: number
  readonly #now: () => number
  readonly #health: readonly Health[]
  /** An evicted message is sent to all destinations again. */
  readonly #partial = new LRUCache<string, PendingDelivery>({
    maxSize: MAX_REMEMBERED,
    sizeCalculation: () => 1,
  })

  constructor({ destinations, retries, slowMs = SLOW_MS, now = defaultNow }: ToAllSettings<M>) {
    this.#destinations = destinations
    this.#retries = retries
    this.#slowMs = slowMs
    this.#now = now
    this.#health = Array.from({ length: destinations.size }, () => new Health())
  }

  async deliver(message: M, id: string, stop: AbortSignal): Promise<void> {
    const pending = this.#partial.get(id) ?? {
      remaining: new Set(this.#health.keys()),
      running: new Set(),
    }
    this.#partial.delete(id)
    try {
      await withRetries(this.#retries, stop, () => this.#sendRemaining(pending, message))
    } catch (error) {
      this.#partial.set(id, pending)
      throw error
    }
  }

  async #sendRemaining(pending: PendingDelivery, message: M): Promise<void> {
    const errors: string[] = []
    const sending = [...pending.remaining]
      .filter((index) => !pending.running.has(index) && this.#isOpen(index))
      .map((index) => this.#sendOne(index, pending, message, errors))
    await this.#settledOrStuck(Promise.all(sending), pending)
    if (pending.remaining.size === 0) return
    const reason = errors.length > 0 ? errors.join('; ') : 'skipped a failing endpoint'
    throw new NotDelivered(reason, pending.remaining.size < this.#health.length)
  }

  /** Never rejects. The result is recorded even if the caller has stopped waiting. */
  async #sendOne(
    index: number,
    pending: PendingDelivery,
    message: M,
    errors: string[],
  ): Promise<void> {
    pending.running.add(index)
    try {
      await this.#destinations.send(index, message)
      pending.remaining.delete(index)
      this.#health[index]?.revive()
    } catch (error) {
      this.#health[index]?.fail(this.#now())
      errors.push(error instanceof Error ? error.message : String(error))
    } finally {
      pending.running.delete(index)
    }
  }

  /** Stops waiting once all remaining destinations are stuck. */
  async #settledOrStuck(settled: Promise<unknown>, { running }: PendingDelivery): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    const stuck = new Promise<void>((resolve) => {
      timer = setInterval(() => {
        if ([...running].every((index) => this.#isStuck(index, this.#now()))) resolve()
      }, this.#slowMs)
    })
    await Promise.race([settled, stuck])
    clearInterval(timer)
  }

  /** Whether a destination is slow, and has used its share of the concurrent requests. */
  #isStuck(index: number, nowMs: number): boolean {
    const isSlow = this.#destinations.oldestMs(index, nowMs) > this.#slowMs
    return isSlow && this.#destinations.isFull(index)
  }

  #isOpen(index: number): boolean {
    const nowMs = this.#now()
    if (this.#isStuck(index, nowMs)) return false
    // If all of them are dead, no destination is held up by waiting.
    if (this.#health.every(({ isDead }) => isDead)) return true
    return this.#health[index]?.take(nowMs) ?? false
  }
}

function defaultNow(): number {
  return performance.now()
}
