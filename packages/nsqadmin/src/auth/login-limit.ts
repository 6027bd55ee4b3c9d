import { createHmac, randomBytes } from 'node:crypto'

import { LRUCache } from 'lru-cache'

const WINDOW_MS = 5 * 60_000
/** For one name from one address. An address as a whole may have more, since it may be a proxy. */
const MAX_FAILURES = 5
const MAX_FAILURES_PER_ADDRESS = 50
const MAX_KEPT = 10_000

interface Failures {
  count: number
  readonly since: number
}

/** Slows down guessing of passwords. Each wrong one counts once, so that a script with an old password blocks nobody. */
export class LoginLimit {
  readonly #now: () => number
  /** Read with `peek`, so that the oldest window is evicted first. */
  readonly #failures = new LRUCache<string, Failures>({ max: MAX_KEPT })
  readonly #digestKey = randomBytes(32)
  /** Digests of the logins that have failed. Users change only at a restart. */
  readonly #wrong = new LRUCache<string, true>({ max: MAX_KEPT })

  constructor(now: () => number) {
    this.#now = now
  }

  /** How long the next attempt has to wait; 0 if it doesn't. */
  waitMs(address: string, user: string): number {
    return Math.max(
      this.#waitOf(address, MAX_FAILURES_PER_ADDRESS),
      this.#waitOf(`${address} ${user}`, MAX_FAILURES),
    )
  }

  hasFailed(address: string, user: string, password: string): boolean {
    return this.#wrong.get(this.#digestOf(address, user, password)) === true
  }

  failed(address: string, user: string, password: string): void {
    if (this.hasFailed(address, user, password)) return
    this.#wrong.set(this.#digestOf(address, user, password), true)
    this.#count(address)
    this.#count(`${address} ${user}`)
  }

  succeeded(address: string, user: string): void {
    this.#failures.delete(`${address} ${user}`)
  }

  #digestOf(...login: string[]): string {
    return createHmac('sha256', this.#digestKey).update(JSON.stringify(login)).digest('base64')
  }

  #waitOf(key: string, limit: number): number {
    const known = this.#failures.peek(key)
    if (known === undefined || known.count < limit) return 0
    return Math.max(0, known.since + WINDOW_MS - this.#now())
  }

  #count(key: string): void {
    const now = this.#now()
    const known = this.#failures.peek(key)
    if (known !== undefined && known.since + WINDOW_MS > now) {
      known.count += 1
      return
    }
    this.#failures.set(key, { count: 1, since: now })
  }
}
