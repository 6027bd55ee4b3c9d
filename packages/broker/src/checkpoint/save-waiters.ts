/** Waits for checkpoints of a channel. */
export class SaveWaiters {
  /** For a checkpoint that is not begun. */
  #later: (() => void)[] = []
  /** For the one that is being written. */
  #now: (() => void)[] = []
  #isWriting = false

  /** Calls back once a checkpoint is written that was begun after this call; or when the channel is deleted for good. */
  add(saved: () => void): void {
    this.#later.push(saved)
  }

  /** Calls back once the checkpoint that is being written is, or at once if there is none. */
  addToCurrent(saved: () => void): void {
    if (this.#isWriting) this.#now.push(saved)
    else saved()
  }

  /** A checkpoint is begun, perhaps in place of one that was not finished. */
  began(): void {
    this.#isWriting = true
    this.#now.push(...this.#later)
    this.#later = []
  }

  /** It is written. */
  saved(): void {
    this.#isWriting = false
    const waiting = this.#now
    this.#now = []
    for (const saved of waiting) saved()
  }

  /** All is written, or nothing will be any more. */
  end(): void {
    this.began()
    this.saved()
  }
}
