import type { Clock } from '@tsq/broker'
import { LRUCache } from 'lru-cache'

const MAX_ATTEMPTS = 50
/** One attempt expires per interval. */
const REFILL_MS = 1_000
const MAX_ADDRESSES = 10_000
/** Attempts of one address that wait for its running ones. */
const MAX_WAITING = 1_000

interface Attempts {
  running: number
  /** Each is told whether it may run. */
  readonly waiting: ((mayRun: boolean) => void)[]
}

/**
 * Limits how often an address may try secrets that are not known to be valid: a burst of 50, then one per second. Guesses
 * cannot flood the auth servers, and clients that were refused during an outage of those servers recover quickly.
 */
export class AuthRateLimiter {
  readonly #clock: Clock
  /** When all attempts of each address will have expired. */
  readonly #clearAt = new LRUCache<string, number>({
    maxSize: MAX_ADDRESSES,
    sizeCalculation: () => 1,
  })
  readonly #attempts = new Map<string, Attempts>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Runs an attempt, which counts unless it succeeds. Running attempts may all fail, so they count for now. One that they
   * put over the limit waits for their outcome, and is refused only if enough have failed.
   *
   * @param check resolves with whether the secret is valid.
   * @returns undefined if the attempt was refused.
   */
  async attempt(address: string, check: () => Promise<boolean>): Promise<boolean | undefined> {
    const attempts = this.#attempts.get(address) ?? { running: 0, waiting: [] }
    if (this.begin(address)) {
      attempts.running++
      this.#attempts.set(address, attempts)
    } else {
      if (attempts.running === 0 || attempts.waiting.length >= MAX_WAITING) return undefined
      if (!(await new Promise<boolean>((resolve) => attempts.waiting.push(resolve))))
        return undefined
    }
    try {
      const isValid = await check()
      if (isValid) this.#refund(address)
      return isValid
    } finally {
      this.#end(address, attempts)
    }
  }

  #end(address: string, attempts: Attempts): void {
    attempts.running--
    while (attempts.waiting.length > 0 && this.begin(address)) {
      attempts.running++
      attempts.waiting.shift()!(true)
    }
    if (attempts.running > 0) return
    this.#attempts.delete(address)
    for (const refuse of attempts.waiting) refuse(false)
  }

  /** Counts an attempt. Returns false, without counting it, if the address is over the limit. */
  begin(address: string): boolean {
    const now = this.#clock.now()
    const clearAt = Math.max(this.#clearAt.peek(address) ?? 0, now) + REFILL_MS
    if (clearAt - now > MAX_ATTEMPTS * REFILL_MS) return false
    this.#clearAt.set(address, clearAt)
    return true
  }

  #refund(address: string): void {
    const clearAt = this.#clearAt.peek(address)
    if (clearAt !== undefined) this.#clearAt.set(address, clearAt - REFILL_MS)
  }
}
