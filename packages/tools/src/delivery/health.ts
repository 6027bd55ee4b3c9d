const FIRST_PAUSE_MS = 30_000
const MAX_PAUSE_MS = 900_000

/** Whether a destination is alive, and when a dead one may be retried. */
export class Health {
  #pauseMs = 0
  #retryAtMs = 0

  get isDead(): boolean {
    return this.#pauseMs > 0
  }

  /**
   * Whether a message may be sent now. A dead destination gets one try when its pause is over. If that fails, the
   * next pause is twice as long.
   */
  take(nowMs: number): boolean {
    if (!this.isDead) return true
    if (nowMs < this.#retryAtMs) return false
    this.#pauseMs = Math.min(this.#pauseMs * 2, MAX_PAUSE_MS)
    this.#retryAtMs = nowMs + this.#pauseMs
    return true
  }

  revive(): void {
    this.#pauseMs = 0
  }

  /** A destination that is already dead keeps its pause. */
  fail(nowMs: number): void {
    if (this.isDead) return
    this.#pauseMs = FIRST_PAUSE_MS
    this.#retryAtMs = nowMs + FIRST_PAUSE_MS
  }
}
