import { backoffMs } from '@tsq/daemon'

const BACKOFF = { firstMs: 30_000, maxMs: 900_000 }

/** Whether a destination is alive, and when a dead one may be retried. */
export class Health {
  /** How many pauses have begun since the destination was last alive. */
  #pauses = 0
  #retryAtMs = 0

  get isDead(): boolean {
    return this.#pauses > 0
  }

  /**
   * Whether a message may be sent now. A dead destination gets one try when its pause is over. If that fails, the
   * next pause is twice as long.
   */
  take(nowMs: number): boolean {
    if (!this.isDead) return true
    if (nowMs < this.#retryAtMs) return false
    this.#pause(nowMs)
    return true
  }

  revive(): void {
    this.#pauses = 0
  }

  /** A destination that is already dead keeps its pause. */
  fail(nowMs: number): void {
    if (!this.isDead) this.#pause(nowMs)
  }

  #pause(nowMs: number): void {
    this.#retryAtMs = nowMs + backoffMs(BACKOFF, this.#pauses)
    this.#pauses += 1
  }
}
