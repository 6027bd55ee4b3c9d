import type { QueueConnector } from './connector.ts'

const INTERVAL_MS = 10_000

/**
 * Renews a queue's declared schedules until it is closed, so that they outlast the start of an older
 * release that lacks them.
 */
export class ScheduleRenewal {
  readonly #connector: QueueConnector
  readonly #timer = setInterval(() => void this.#renew(), INTERVAL_MS).unref()
  #isRenewing = false

  constructor(connector: QueueConnector) {
    this.#connector = connector
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  async #renew(): Promise<void> {
    if (this.#isRenewing) return
    this.#isRenewing = true
    // Calls and workers report an nsqd that they cannot reach, and the next renewal tries again.
    await this.#connector.renewSchedules().catch(() => undefined)
    this.#isRenewing = false
  }
}
