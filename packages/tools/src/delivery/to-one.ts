import { withRetries, NotDelivered, type Delivery } from './delivery.ts'
import type { Destinations } from './destinations.ts'
import type { Pool } from './pool.ts'

interface ToOneSettings<M> {
  readonly destinations: Destinations<M>
  readonly pool: Pool
  /** Number of retries of all destinations, with back-off, before a message is requeued. */
  readonly retries: number
}

/** Sends each message to one destination: the pool's choice, or if that fails each of the others in turn. */
export class ToOne<M> implements Delivery<M> {
  readonly #destinations: Destinations<M>
  readonly #pool: Pool
  readonly #retries: number

  constructor({ destinations, pool, retries }: ToOneSettings<M>) {
    this.#destinations = destinations
    this.#pool = pool
    this.#retries = retries
  }

  deliver(message: M, _id: string, stop: AbortSignal): Promise<void> {
    return withRetries(this.#retries, stop, () => this.#tryEach(message))
  }

  async #tryEach(message: M): Promise<void> {
    const tried = new Set<number>()
    let lastError: unknown
    for (;;) {
      const index = this.#pick(tried)
      if (index === undefined) {
        const reason = lastError instanceof Error ? lastError.message : 'no endpoint is available'
        throw new NotDelivered(reason, false, lastError)
      }
      tried.add(index)
      try {
        const tookMs = await this.#destinations.send(index, message)
        this.#pool.succeeded(index, tookMs)
        return
      } catch (error) {
        this.#pool.failed(index)
        lastError = error
      }
    }
  }

  /** Skips destinations that have their full share of requests, unless there is no other. */
  #pick(tried: ReadonlySet<number>): number | undefined {
    const isUntried = (index: number): boolean => !tried.has(index)
    const isFree = (index: number): boolean => isUntried(index) && !this.#destinations.isFull(index)
    return this.#pool.pick(isFree) ?? this.#pool.pick(isUntried)
  }
}
