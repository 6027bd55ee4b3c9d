/** Callbacks that wait for a checkpoint to be written. */
export class SaveWaiters {
  /** Waiting for a checkpoint that has not started yet. */
  #later: (() => void)[] = []
  /** Waiting for the checkpoint in progress. */
  #now: (() => void)[] = []
  #isWriting = false

  /** Whether a checkpoint is in progress, or has failed and will be repeated. */
  get isWriting(): boolean {
    return this.#isWriting
  }

  /** Whether a caller is waiting for the checkpoint in progress. */
  get hasWaiters(): boolean {
    return this.#now.length > 0
  }

  /** Calls back once a checkpoint started after this call is written, or the channel's deletion is persisted. */
  add(saved: () => void): void {
    this.#later.push(saved)
  }

  /** Calls back once the checkpoint in progress is written, or immediately if there is none. */
  addToCurrent(saved: () => void): void {
    if (this.#isWriting) this.#now.push(saved)
    else saved()
  }

  /** Calls back together with the last waiter, of which there must be one. */
  addToLatest(saved: () => void): void {
    const waiting = this.#later.length > 0 ? this.#later : this.#now
    waiting.push(saved)
  }

  /** A checkpoint has started, possibly replacing an unfinished one. */
  began(): void {
    this.#isWriting = true
    this.#now.push(...this.#later)
    this.#later = []
  }

  /** The checkpoint in progress has been written. */
  saved(): void {
    this.#isWriting = false
    const waiting = this.#now
    this.#now = []
    for (const saved of waiting) saved()
  }

  /** Releases all waiters: everything is saved, or nothing more will be. */
  end(): void {
    this.began()
    this.saved()
  }
}
