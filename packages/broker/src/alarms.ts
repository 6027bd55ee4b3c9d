import { type OnDefect, rethrow } from './assert.ts'
import type { Clock } from './clock.ts'

/** A target of {@link Alarms}, which owns `alarmAt` and `alarmSlot`. */
export interface Sleeper {
  /** When it will be called, or Infinity. */
  alarmAt: number
  /** Its index in the heap, or -1. */
  alarmSlot: number
  /** Does a bounded amount of due work. Returns the next wake time, or Infinity; a time up to `now` means that work remains. */
  wake(now: number): number
}

/** How long due alarms run before yielding to the event loop. */
const STRETCH_MS = 4
/** The delay before a target that threw is called again. */
export const RETRY_MS = 1_000

/** One timer for all channels, so that a channel with nothing due costs nothing. */
export class Alarms {
  readonly #clock: Clock
  readonly #onDefect: OnDefect
  /** A binary heap by `alarmAt`, with each sleeper in it at most once. */
  readonly #heap: Sleeper[] = []
  #cancel: (() => void) | undefined
  #timerAt = Infinity

  constructor(clock: Clock, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#onDefect = onDefect
  }

  get size(): number {
    return this.#heap.length
  }

  /** Calls `sleeper` no later than at `time`. */
  set(sleeper: Sleeper, time: number): void {
    if (time >= sleeper.alarmAt) return
    this.#put(sleeper, time)
    this.#arm()
  }

  /** Does not call the sleeper again. */
  drop(sleeper: Sleeper): void {
    const slot = sleeper.alarmSlot
    if (slot === -1) return
    sleeper.alarmAt = Infinity
    sleeper.alarmSlot = -1
    const last = this.#heap.pop()!
    if (last === sleeper) return
    this.#place(last, slot)
    this.#sink(slot)
    this.#rise(last.alarmSlot)
  }

  close(): void {
    this.#cancel?.()
    for (const sleeper of this.#heap.splice(0)) {
      sleeper.alarmAt = Infinity
      sleeper.alarmSlot = -1
    }
  }

  #arm(): void {
    const first = this.#heap[0]
    if (first === undefined || first.alarmAt >= this.#timerAt) return
    this.#cancel?.()
    this.#timerAt = first.alarmAt
    this.#cancel = this.#clock.after(first.alarmAt - this.#clock.now(), () => this.#ring())
  }

  #ring(): void {
    this.#timerAt = Infinity
    const now = this.#clock.now()
    while (this.#heap.length > 0 && this.#heap[0]!.alarmAt <= now) {
      const sleeper = this.#heap[0]!
      this.drop(sleeper)
      const next = this.#wake(sleeper, now)
      if (next < sleeper.alarmAt) this.#put(sleeper, next)
      if (this.#clock.now() - now > STRETCH_MS) break
    }
    this.#arm()
  }

  #wake(sleeper: Sleeper, now: number): number {
    try {
      return sleeper.wake(now)
    } catch (error) {
      this.#onDefect(error)
      return now + RETRY_MS
    }
  }

  /** `time` must be earlier than the target's current alarm. */
  #put(sleeper: Sleeper, time: number): void {
    sleeper.alarmAt = time
    if (sleeper.alarmSlot === -1) this.#place(sleeper, this.#heap.length)
    this.#rise(sleeper.alarmSlot)
  }

  #place(sleeper: Sleeper, slot: number): void {
    this.#heap[slot] = sleeper
    sleeper.alarmSlot = slot
  }

  #rise(slot: number): void {
    const sleeper = this.#heap[slot]!
    let at = slot
    while (at > 0) {
      const parent = this.#heap[(at - 1) >> 1]!
      if (parent.alarmAt <= sleeper.alarmAt) break
      const freed = parent.alarmSlot
      this.#place(parent, at)
      at = freed
    }
    this.#place(sleeper, at)
  }

  #sink(slot: number): void {
    const heap = this.#heap
    const sleeper = heap[slot]!
    let at = slot
    for (;;) {
      let child = at * 2 + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && heap[child + 1]!.alarmAt < heap[child]!.alarmAt) child += 1
      if (heap[child]!.alarmAt >= sleeper.alarmAt) break
      this.#place(heap[child]!, at)
      at = child
    }
    this.#place(sleeper, at)
  }
}
