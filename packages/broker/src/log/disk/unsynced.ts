interface Start {
  readonly sequence: number
  readonly ms: number
}

const NONE: Start = { sequence: Infinity, ms: Infinity }

/** Knows what a power cut may still take from a log: messages that were written, but are not known to be on the device. */
export class Unsynced {
  /** Where those begin that were written since the last sync began. */
  #written = NONE
  /** Where those begin that are being synced. */
  #syncing = NONE
  /** Where those begin that could not be synced. Another try would prove nothing, since the system may have dropped them. */
  #failed = NONE
  #failedEnd = 0

  written(sequence: number, nowMs: number): void {
    if (this.#written === NONE) this.#written = { sequence, ms: nowMs }
  }

  syncBegins(): void {
    this.#syncing = this.#written
    this.#written = NONE
  }

  synced(): void {
    this.#syncing = NONE
  }

  /** @param end of all that was written until now: nobody syncs it any more. */
  syncFailed(end: number): void {
    if (this.#failed === NONE) this.#failed = this.#syncing
    this.#failedEnd = end
    this.#syncing = NONE
    this.#written = NONE
  }

  /**
   * When the oldest of them was written; Infinity if there are none.
   *
   * @param isOwed whether a message of the range, end exclusive, is still needed. Others may be lost.
   */
  sinceMs(isOwed: (from: number, to: number) => boolean): number {
    if (this.#failed !== NONE && !isOwed(this.#failed.sequence, this.#failedEnd)) {
      this.#failed = NONE
    }
    return Math.min(this.#failed.ms, this.#syncing.ms, this.#written.ms)
  }
}
