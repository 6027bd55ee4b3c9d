import type { Clock } from '@tsq/broker'
import type { TimestampNs } from '@tsq/protocol'

/** 2026-01-01T00:00:00Z */
const START_MS = 1_767_225_600_000

interface Event {
  readonly at: number
  readonly order: number
  run: (() => void) | undefined
}

const isBefore = (a: Event, b: Event) => a.at < b.at || (a.at === b.at && a.order < b.order)

/** The simulated time of a whole cluster: events run one after the other, each with the promises that it settles. */
export class Timeline {
  now = 1
  readonly #heap: Event[] = []
  #order = 0

  after(ms: number, run: () => void): () => void {
    const heap = this.#heap
    const event: Event = { at: this.now + Math.max(ms, 0), order: this.#order++, run }
    let at = heap.length
    for (; at > 0 && isBefore(event, heap[(at - 1) >> 1]!); at = (at - 1) >> 1) {
      heap[at] = heap[(at - 1) >> 1]!
    }
    heap[at] = event
    return () => (event.run = undefined)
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

  async pass(ms: number): Promise<void> {
    const endMs = this.now + ms
    await settle()
    while (this.#heap.length > 0 && this.#heap[0]!.at <= endMs) {
      const { at, run } = this.#pop()
      if (run === undefined) continue
      this.now = at
      run()
      await settle()
    }
    this.now = endMs
  }

  /** Returns false if the condition does not hold within the limit. */
  async until(holds: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.now + limitMs
    while (!holds() && this.now < endMs) await this.pass(100)
    return holds()
  }

  /** Lets time pass until the work is done. */
  async wait<T>(work: Promise<T>, limitMs = 120_000): Promise<T> {
    let isDone = false
    const end = () => (isDone = true)
    work.then(end, end)
    if (!(await this.until(() => isDone, limitMs))) throw new Error('it never finished')
    return work
  }
}

/** Runs all pending promise callbacks. */
const settle = () => new Promise<void>((resolve) => process.nextTick(resolve))

/** The clock of one process, which can be paused and killed. */
export class ProcessClock implements Clock {
  isDead = false
  readonly #timeline: Timeline
  readonly #skewMs: number
  #pausedUntilMs = 0
  /** What became due during a pause, in order. */
  readonly #overdue: (() => void)[] = []

  constructor(timeline: Timeline, skewMs: number) {
    this.#timeline = timeline
    this.#skewMs = skewMs
  }

  pauseFor(ms: number): void {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.now() + ms)
  }

  now(): number {
    return this.#timeline.now
  }

  wallMs(): number {
    return Math.floor(START_MS + this.#skewMs + this.now())
  }

  stamp(target: TimestampNs): void {
    const ns = BigInt(this.wallMs()) * 1_000_000n
    target.high = Number(ns >> 32n)
    target.low = Number(ns & 0xffffffffn)
  }

  after(ms: number, run: () => void): () => void {
    let isCancelled = false
    const guarded = () => isCancelled || this.isDead || run()
    const cancel = this.#timeline.after(ms, () => {
      if (this.#overdue.length === 0 && this.#pausedUntilMs <= this.now()) guarded()
      else if (this.#overdue.push(guarded) === 1) this.#resumeLater()
    })
    return () => {
      isCancelled = true
      cancel()
    }
  }

  #resumeLater(): void {
    this.#timeline.after(this.#pausedUntilMs - this.now(), () => {
      if (this.#pausedUntilMs - this.now() < 1e-6) this.#overdue.shift()!()
      if (this.#overdue.length > 0) this.#resumeLater()
    })
  }

  soon(run: () => void): void {
    this.after(0, run)
  }
}
