// Detects that nsqd is waiting for messages to be finished. An ordered channel sends one message per key, which can be
// far fewer than the RDY count, and the protocol does not signal this.
//
// A message that arrives long after it was published indicates a backlog. With a backlog, nsqd pauses only if it cannot
// send more. Without one, a pause may just be a quiet topic, where frequent syncs would make the batches small, so the
// threshold doubles after each reported pause.

/** Longer than NSQ's output buffering, and than the usual difference between two clocks. */
const BACKLOG_AGE_MS = 1_000
const BACKLOG_PAUSE_MS = 2

export class StallDetector {
  readonly #onStall: () => void
  readonly #maxPauseMs: number
  /** The pause to wait for without a backlog. */
  #pauseMs = BACKLOG_AGE_MS
  #hasBacklog = false
  #timer: NodeJS.Timeout | undefined

  /** @param maxPauseMs the time after which messages are finished anyway */
  constructor(maxPauseMs: number, onStall: () => void) {
    this.#maxPauseMs = maxPauseMs
    this.#onStall = onStall
  }

  /** Call it for each group of messages that arrive together. @param ageMs of the first one */
  arrived(ageMs: number): void {
    if (ageMs >= BACKLOG_AGE_MS) {
      this.#hasBacklog = true
      this.#pauseMs = BACKLOG_AGE_MS
    }
    clearTimeout(this.#timer)
    const pauseMs = this.#hasBacklog ? BACKLOG_PAUSE_MS : this.#pauseMs
    if (pauseMs < this.#maxPauseMs) this.#timer = setTimeout(this.#onPause, pauseMs)
  }

  /** Call it when no message is unfinished any more. */
  reset(): void {
    clearTimeout(this.#timer)
    this.#hasBacklog = false
  }

  readonly #onPause = (): void => {
    if (!this.#hasBacklog) this.#pauseMs *= 2
    this.#onStall()
  }
}
