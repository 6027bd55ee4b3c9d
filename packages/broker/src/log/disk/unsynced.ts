interface ResolvedPosition {
  readonly sequence: number
  readonly ms: number
}

const NONE: ResolvedPosition = { sequence: Infinity, ms: Infinity }

/** Tracks the messages that a power cut could lose: written, but not yet synced. */
export class Unsynced {
  /** The first message written since the last sync began. */
  #written = NONE
  /** The first message of the sync in progress. */
  #syncing = NONE
  /** The first message of a failed sync. A retry would prove nothing, since the kernel may have dropped the pages. */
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

  /** @param end of everything written so far, none of which will be synced again. */
  syncFailed(end: number): void {
    if (this.#failed === NONE) this.#failed = this.#syncing
    this.#failedEnd = end
    this.#syncing = NONE
    this.#written = NONE
  }

  /**
   * When the oldest unsynced message was written; Infinity if there is none.
   *
   * @param isPending whether a message of the range, end exclusive, is still needed. Losing the others is harmless.
   */
  sinceMs(isPending: (from: number, to: number) => boolean): number {
    if (this.#failed !== NONE && !isPending(this.#failed.sequence, this.#failedEnd)) {
      this.#failed = NONE
    }
    return Math.min(this.#failed.ms, this.#syncing.ms, this.#written.ms)
  }
}
