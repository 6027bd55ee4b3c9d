import type { ConnectionModel } from './connection-model.ts'
import type { Message } from './message.ts'

/** Which changes to messages survive a crash. */
export interface Interruption {
  readonly isPowerCut: boolean
  readonly durableMs: number
  readonly operatorDurableMs: number
}

/** The expected state of one message in one channel: whether it must be delivered, and whether it may. */
export class ExpectedMessage {
  readonly message: Message
  /** The channel may or may not have it, for example because it was created during the publish. */
  isUncertain = false
  /** When it was finished, or dropped by an operator. */
  settledMs: number | undefined
  /** A crash may have undone its settlement. */
  mayBeRedelivered = false
  /** The connection that has it in flight. After a timeout this stays set until the next delivery. */
  holder: ConnectionModel | undefined
  /** The node that last delivered it, or else accepted it. */
  servedBy: number
  deliveredMs = 0
  deadlineMs = 0
  /** When it may be delivered. */
  dueMs: number
  /** How often it was delivered, and how many of these deliveries nsqd must remember. */
  attempts = 0
  durableAttempts = 0
  /** The process that served it has ended since its last delivery. */
  wasInterrupted = false
  /** The time and attempt number of each delivery that nsqd must remember. */
  #deliveries: [atMs: number, attempts: number][] = []
  /** The time of its first ordered delivery that nsqd must remember; -Infinity if there is none. */
  orderedAtMs = -Infinity
  /** When it was last delivered or requeued. */
  changedMs = 0
  /** Whether an operator dropped it, which is saved immediately. */
  isDropped = false
  /** Whether nsqd confirmed its cancellation. */
  isCancelled = false
  /** It was delivered as often as `max_attempts` allows, so it may be a dead letter. */
  isExhausted = false
  /** The most dead letters that it may have produced. `deadLetters` has the ids of those seen. */
  maxDeadLetters = 0
  /** How many of them date from before the channel was last reset. */
  earlierDeadLetters = 0
  readonly deadLetters = new Set<string>()

  constructor(message: Message) {
    this.message = message
    this.dueMs = message.dueMs
    this.servedBy = message.nodeId
  }

  get isRequired(): boolean {
    const { outcome, mayBeLost } = this.message
    return (
      this.settledMs === undefined && outcome === 'acknowledged' && !mayBeLost && !this.isUncertain
    )
  }

  get isAllowed(): boolean {
    return this.settledMs === undefined || this.mayBeRedelivered
  }

  /** Whether it may have been dead-lettered. */
  mayBeDead(nowMs: number): boolean {
    return this.isExhausted && (this.holder === undefined || this.deadlineMs <= nowMs)
  }

  delivered(nowMs: number, attempts: number, maxAttempts: number): void {
    this.release()
    if (attempts >= maxAttempts && !this.isExhausted) {
      this.isExhausted = true
      this.maxDeadLetters += 1
    }
    this.settledMs = undefined
    this.mayBeRedelivered = false
    // If it was cancelled, a power cut has undone that.
    this.isCancelled = false
    this.wasInterrupted = false
    this.attempts = attempts
    this.durableAttempts = attempts
    this.deliveredMs = nowMs
    this.changedMs = nowMs
    this.#deliveries.push([nowMs, attempts])
  }

  /** Its last allowed attempt succeeded. @param isClean see `Model.isClean`. */
  lastAttemptSucceeded(isClean: boolean): void {
    if (!this.isExhausted) return
    this.isExhausted = false
    // After a power cut, it may already have produced a dead letter.
    if (isClean) this.maxDeadLetters -= 1
  }

  isInFlight(nowMs: number): boolean {
    return this.holder !== undefined && this.deadlineMs > nowMs
  }

  /** Its dead letter was returned, and continues as a new message. @param isClean see `Model.isClean`. */
  deadLetterReturned(nowMs: number, isClean: boolean): void {
    // After a power cut, the original may still be in the channel and in flight.
    if (!isClean && this.isInFlight(nowMs)) return
    this.settle(nowMs)
    this.mayBeRedelivered = !isClean
  }

  /** A crash may have undone a seek of its channel. */
  forgetSeek(): void {
    this.isUncertain = true
    // The attempts from before the seek count again.
    this.attempts = Infinity
  }

  settle(nowMs: number, isDropped = false): void {
    this.settledMs = nowMs
    this.isDropped = isDropped
    this.mayBeRedelivered = false
    this.release()
  }

  /** It must not be delivered again, even after a kill. */
  cancelled(nowMs: number): void {
    this.settle(nowMs, true)
    this.isCancelled = true
  }

  release(): void {
    this.holder?.held.delete(this)
    this.holder = undefined
  }

  /**
   * The process that served it has died.
   *
   * Changes up to `durableMs` survive, and later ones may. `operatorDurableMs` is the same for operators' changes.
   */
  interrupted({ durableMs, operatorDurableMs, isPowerCut }: Interruption): void {
    this.wasInterrupted = true
    this.release()
    const settledDurableMs = this.isDropped ? operatorDurableMs : durableMs
    const isCertain = this.isCancelled && !isPowerCut
    if (this.settledMs !== undefined && this.settledMs > settledDurableMs && !isCertain) {
      this.mayBeRedelivered = true
    }
    if (this.changedMs > durableMs) this.dueMs = Math.min(this.dueMs, this.message.dueMs)
    this.#deliveries = this.#deliveries.filter(([atMs]) => atMs <= durableMs)
    if (this.orderedAtMs > durableMs) this.orderedAtMs = -Infinity
    this.durableAttempts = this.#deliveries.at(-1)?.[1] ?? 0
  }
}
