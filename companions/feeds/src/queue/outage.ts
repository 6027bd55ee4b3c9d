import type { Logger } from '@tsq/daemon'

/** An outage ends after this long without a failure. */
const QUIET_MS = 5_000

/** Logs one line when an outage starts and one when it ends, however many messages fail. */
export class Outage {
  readonly #logger: Logger
  readonly #quietMs: number
  #failures = 0
  #timer: NodeJS.Timeout | undefined

  constructor(logger: Logger, quietMs = QUIET_MS) {
    this.#logger = logger
    this.#quietMs = quietMs
  }

  get isOngoing(): boolean {
    return this.#failures > 0
  }

  failed(error: unknown): void {
    if (this.#failures++ === 0) {
      const text = 'FEEDS: nsqd or the store is failing; messages are requeued until it recovers'
      this.#logger.error(text, { err: error })
    }
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#end(), this.#quietMs).unref()
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  #end(): void {
    this.#logger.info(
      `FEEDS: nsqd and the store have recovered; ${this.#failures} messages were requeued`,
    )
    this.#failures = 0
  }
}
