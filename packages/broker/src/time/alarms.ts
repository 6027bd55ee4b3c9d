import { type OnDefect, rethrow } from '../base/assert.ts'
import type { Clock } from './clock.ts'

/** A target of {@link Alarms}, which owns `alarmAt` and `alarmSlot`. */
export interface AlarmTarget {
  /** When it will be called, or Infinity. */
  alarmAt: number
  /** Its index in the heap, or -1. */
  alarmSlot: number
  /** Does a bounded amount of due work. Returns the next wake time, or Infinity; a time up to `now` means that work remains. */
  wake(now: number): number
}

/** How long due alarms run before yielding to the event loop. */
const SLICE_MS = 4
/** The delay before a target that threw is called again. */
export const RETRY_MS = 1_000

/** One timer for all channels, so that a channel with nothing due costs nothing. */
export class Alarms {
  readonly #clock: Clock
  readonly #onDefect: OnDefect
  /** A binary heap by `alarmAt`, with each sleeper in it at most once. */
  readonly #heap: AlarmTarget[] = []
  #cancel: (() => void) | undefined
  #timerAt = Infinity

  constructor(clock: Clock, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#onDefect = onDefect
  }

  get size(): number {
    return this.#heap.length
  }

  /** Calls `target` no later than at `time`. */
  set(target: AlarmTarget, time: number): void {
    if (time >= target.alarmAt) return
    this.#put(target, time)
    this.#arm()
  }

  /** Does not call the sleeper again. */
  drop(target: AlarmTarget): void {
    const slot = target.alarmSlot
    if (slot === -1) return
    target.alarmAt = Infinity
    target.alarmSlot = -1
    const last = this.#heap.pop()!
    if (last === target) return
    this.#place(last, slot)
    this.#siftDown(slot)
    this.#siftUp(last.alarmSlot)
  }

  close(): void {
    this.#cancel?.()
    for (const target of this.#heap.splice(0)) {
      target.alarmAt = Infinity
      target.alarmSlot = -1
    }
  }

  #arm(): void {
    const first = this.#heap[0]
    if (first === undefined || first.alarmAt >= this.#timerAt) return
    this.#cancel?.()
    this.#timerAt = first.alarmAt
    this.#cancel = this.#clock.after(first.alarmAt - this.#clock.now(), () => this.#fire())
  }

  #fire(): void {
    this.#timerAt = Infinity
    const now = this.#clock.now()
    while (this.#heap.length > 0 && this.#heap[0]!.alarmAt <= now) {
      const target = this.#heap[0]!
      this.drop(target)
      const next = this.#wake(target, now)
      if (next < target.alarmAt) this.#put(target, next)
      if (this.#clock.now() - now > SLICE_MS) break
    }
    this.#arm()
  }

  #wake(target: AlarmTarget, now: number): number {
    try {
      return target.wake(now)
    } catch (error) {
      this.#onDefect(error)
      return now + RETRY_MS
    }
  }

  /** `time` must be earlier than the target's current alarm. */
  #put(target: AlarmTarget, time: number): void {
    target.alarmAt = time
    if (target.alarmSlot === -1) this.#place(target, this.#heap.length)
    this.#siftUp(target.alarmSlot)
  }

  #place(target: AlarmTarget, slot: number): void {
    this.#heap[slot] = target
    target.alarmSlot = slot
  }

  #siftUp(slot: number): void {
    const target = this.#heap[slot]!
    let at = slot
    while (at > 0) {
      const parent = this.#heap[(at - 1) >> 1]!
      if (parent.alarmAt <= target.alarmAt) break
      const freed = parent.alarmSlot
      this.#place(parent, at)
      at = freed
    }
    this.#place(target, at)
  }

  #siftDown(slot: number): void {
    const heap = this.#heap
    const target = heap[slot]!
    let at = slot
    for (;;) {
      let child = at * 2 + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && heap[child + 1]!.alarmAt < heap[child]!.alarmAt) child += 1
      if (heap[child]!.alarmAt >= target.alarmAt) break
      this.#place(heap[child]!, at)
      at = child
    }
    this.#place(target, at)
  }
}
