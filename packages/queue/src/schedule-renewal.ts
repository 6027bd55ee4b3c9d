import type { QueueConnector } from './connector.ts'

const INTERVAL_MS = 10_000

/**
 * Renews a queue's declared schedules while it has a worker, so that they outlast the start of an older
 * release that lacks them.
 */
export class ScheduleRenewal {
  readonly #connector: QueueConnector
  #timer: NodeJS.Timeout | undefined
  #isRenewing = false

  constructor(connector: QueueConnector) {
    this.#connector = connector
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.#renew(), INTERVAL_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  async #renew(): Promise<void> {
    if (this.#isRenewing) return
    this.#isRenewing = true
    // The worker reports an nsqd that it cannot reach, and the next renewal tries again.
    await this.#connector.renewSchedules().catch(() => undefined)
    this.#isRenewing = false
  }
}
