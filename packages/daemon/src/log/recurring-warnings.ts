import type { Logger } from './logger.ts'

const INTERVAL_MS = 60_000
const MAX_PER_INTERVAL = 100

/** Logs each warning about a client's input once a minute for as long as its cause recurs, so that the log tells a current problem from a past one. */
export class RecurringWarnings {
  readonly #logger: Logger
  readonly #now: () => number
  readonly #logged = new Set<string>()
  #intervalEndMs = -Infinity

  constructor(logger: Logger, now: () => number = () => performance.now()) {
    this.#logger = logger
    this.#now = now
  }

  /** Whether this minute's limit has been reached. */
  isFull(): boolean {
    return this.#logged.size >= MAX_PER_INTERVAL && this.#now() < this.#intervalEndMs
  }

  /** @param key warnings with the same key count as one. */
  warn(text: string, key = text): void {
    const nowMs = this.#now()
    if (nowMs >= this.#intervalEndMs) {
      this.#logged.clear()
      this.#intervalEndMs = nowMs + INTERVAL_MS
    }
    if (this.#logged.has(key) || this.isFull()) return
    this.#logged.add(key)
    const note = this.isFull() ? 'no more of these are logged this minute' : 'logged once a minute'
    this.#logger.warn(`${text} (${note})`, { about: 'input' })
  }
}
