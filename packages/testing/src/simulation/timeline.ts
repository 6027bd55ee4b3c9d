/** Runs callbacks later: a timeline, the clock of one process, or whatever else receives simulated traffic. */
export interface Scheduler {
  after(ms: number, run: () => void): unknown
}

interface Event {
  readonly at: number
  /** Breaks ties between equal due times, in creation order. */
  readonly order: number
  /** Undefined once it is cancelled. */
  run: (() => void) | undefined
}

const isBefore = (a: Event, b: Event): boolean =>
  a.at < b.at || (a.at === b.at && a.order < b.order)

/** Runs all pending promise callbacks. */
const settle = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve))

/**
 * Simulated time. Events run one after the other, in the order of their due times, and time passes only on request.
 *
 * `advance` and `advanceUntil` are for code that uses only callbacks. `pass`, `until` and `wait` also run the promise
 * callbacks that each event causes before the next event.
 */
export class Timeline implements Scheduler {
  #now: number
  /** A min-heap. */
  readonly #heap: Event[] = []
  #order = 0

  /** @param startMs is not 0 by default, because the broker reads time 0 as "never". */
  constructor(startMs = 1) {
    this.#now = startMs
  }

  get now(): number {
    return this.#now
  }

  /** When the next event is due; Infinity without one. */
  get nextMs(): number {
    const heap = this.#heap
    while (heap.length > 0 && heap[0]!.run === undefined) this.#pop()
    return heap[0]?.at ?? Infinity
  }

  /** Returns a function that cancels the event. */
  after(ms: number, run: () => void): () => void {
    const heap = this.#heap
    const event: Event = { at: this.#now + Math.max(ms, 0), order: this.#order++, run }
    let at = heap.length
    for (; at > 0 && isBefore(event, heap[(at - 1) >> 1]!); at = (at - 1) >> 1) {
      heap[at] = heap[(at - 1) >> 1]!
    }
    heap[at] = event
    return () => (event.run = undefined)
  }

  /** Advances to the next event and runs it. Returns false, and stays where it is, if none is due by `endMs`. */
  step(endMs: number): boolean {
    if (this.nextMs > endMs || this.#heap.length === 0) return false
    const { at, run } = this.#pop()
    this.#now = at
    run!()
    return true
  }

  advance(ms: number): void {
    const endMs = this.#now + ms
    while (this.step(endMs));
    this.#now = endMs
  }

  /** Tests the condition every `stepMs`. Returns false if it does not hold within the limit. */
  advanceUntil(holds: () => boolean, limitMs: number, stepMs = 10): boolean {
    const endMs = this.#now + limitMs
    while (!holds()) {
      if (this.#now >= endMs) return false
      this.advance(Math.min(stepMs, endMs - this.#now))
    }
    return true
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.#now + ms
    await settle()
    while (this.step(endMs)) await settle()
    this.#now = endMs
  }

  /** Tests the condition every `stepMs`. Returns false if it does not hold within the limit. */
  async until(holds: () => boolean, limitMs: number, stepMs = 100): Promise<boolean> {
    const endMs = this.#now + limitMs
    while (!holds()) {
      if (this.#now >= endMs) return false
      await this.pass(Math.min(stepMs, endMs - this.#now))
    }
    return true
  }

  /** Lets time pass until the work is done. */
  async wait<T>(work: Promise<T>, limitMs = 120_000): Promise<T> {
    let isDone = false
    const end = (): boolean => (isDone = true)
    work.then(end, end)
    if (!(await this.until(() => isDone, limitMs))) throw new Error('it never finished')
    return work
  }

  #pop(): Event {
    const heap = this.#heap
    const first = heap[0]!
    const last = heap.pop()!
    let at = 0
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1
      if (!isBefore(heap[child]!, last)) break
      heap[at] = heap[child]!
      at = child
    }
    if (heap.length > 0) heap[at] = last
    return first
  }
}
