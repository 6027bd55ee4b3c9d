const MAX_MESSAGES = 1_024
const MAX_MESSAGE_BYTES = 64 * 1_024 * 1_024
const MAX_WAITING = 16_384
/** The queue yields to the event loop after this long, so that slow listeners do not delay acks. */
const SLICE_MS = 5

interface Delivery {
  readonly run: () => void
  /** The size of a message; `undefined` for events. */
  readonly bytes: number | undefined
}

/** Delivers events and messages to the application asynchronously, one at a time and in order. */
export class EventQueue {
  readonly #waiting: Delivery[] = []
  #next = 0
  #messages = 0
  #messageBytes = 0
  #immediate: NodeJS.Immediate | undefined

  /** Whether the backlog is so large that input, which could add to it, should be dropped. */
  get isFull(): boolean {
    return this.#waiting.length - this.#next >= MAX_WAITING
  }

  /** Adds an event, which is never dropped. */
  add(run: () => void): void {
    this.#push({ run, bytes: undefined })
  }

  /** Adds a message, or drops it and returns `false` if the queue is full. */
  addMessage(run: () => void, bytes: number): boolean {
    if (this.#messages >= MAX_MESSAGES) return false
    if (this.#messageBytes + bytes > MAX_MESSAGE_BYTES) return false
    this.#messages++
    this.#messageBytes += bytes
    this.#push({ run, bytes })
    return true
  }

  close(): void {
    if (this.#immediate !== undefined) clearImmediate(this.#immediate)
    this.#waiting.length = 0
    this.#next = 0
  }

  #push(delivery: Delivery): void {
    this.#waiting.push(delivery)
    this.#immediate ??= setImmediate(() => this.#drain())
  }

  #drain(): void {
    const endMs = performance.now() + SLICE_MS
    while (this.#next < this.#waiting.length && performance.now() < endMs) {
      const { run, bytes } = this.#waiting[this.#next++]!
      if (bytes !== undefined) {
        this.#messages--
        this.#messageBytes -= bytes
      }
      run()
    }
    this.#waiting.splice(0, this.#next)
    this.#next = 0
    const isDone = this.#waiting.length === 0
    this.#immediate = isDone ? undefined : setImmediate(() => this.#drain())
  }
}
