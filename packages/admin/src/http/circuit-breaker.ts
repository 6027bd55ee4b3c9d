import { LRUCache } from 'lru-cache'

/** More servers than any cluster has. Beyond it the oldest entry is dropped. */
const MAX_SERVERS = 1_000

interface Silent {
  readonly sinceMs: number
  isPinging: boolean
}

/** Tracks servers that accept connections but do not respond, such as a stopped process. */
export class CircuitBreaker {
  readonly #servers = new LRUCache<string, Silent>({ max: MAX_SERVERS })
  readonly #ping: (address: string) => Promise<boolean>

  /** @param ping returns whether a server responds at all; it has its own timeout. */
  constructor(ping: (address: string) => Promise<boolean>) {
    this.#ping = ping
  }

  /**
   * How long a server has been unresponsive, in milliseconds; undefined if it responds. Also starts a ping, one at a
   * time, to detect its recovery.
   */
  of(address: string): number | undefined {
    const silent = this.#servers.peek(address)
    if (silent === undefined) return undefined
    if (!silent.isPinging) void this.#probe(address, silent)
    return performance.now() - silent.sinceMs
  }

  /** Call when a request timed out. It pings at once, so that a server that is merely slow gets the next request. */
  add(address: string): void {
    if (this.#servers.has(address)) return
    const silent = { sinceMs: performance.now(), isPinging: false }
    this.#servers.set(address, silent)
    void this.#probe(address, silent)
  }

  /** Call when a server responded. */
  delete(address: string): void {
    this.#servers.delete(address)
  }

  async #probe(address: string, silent: Silent): Promise<void> {
    silent.isPinging = true
    if (await this.#ping(address)) this.delete(address)
    silent.isPinging = false
  }
}
