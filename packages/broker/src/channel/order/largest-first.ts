import { TimeHeap } from '../queues.ts'
import { BEHIND } from './index/entries.ts'
import type { KeyIndex } from './index/key-index.ts'

/** Up to this many keys are compared anew in every turn. */
const FEW_KEYS = 4_096
/** More keys are compared anew only after one drop per this many of them. */
const KEYS_PER_DROP = 64
/** Stands for the messages without a key in a channel that has only `order_by`. */
const NO_KEY = 0

/** Chooses the messages that `when_full=drop_largest` drops: the oldest of the key with the most waiting. */
export class LargestFirst {
  readonly #index: KeyIndex
  /** The keys with waiting messages, by their negated count when they were last compared. */
  readonly #keys = new TimeHeap()
  #drops = 0

  constructor(index: KeyIndex) {
    this.#index = index
  }

  /** Must precede the drops of a turn. */
  compare(): void {
    const { end } = this.#index.groups
    if (end > FEW_KEYS && this.#keys.length > 0 && this.#drops * KEYS_PER_DROP < end) return
    this.#drops = 0
    this.#keys.clear()
    for (let id = NO_KEY; id < end; id++) {
      const count = this.#waitingIn(id)
      if (count > 0) this.#keys.push(-count, id)
    }
  }

  /** The message to drop next, or Infinity. */
  next(): number {
    const keys = this.#keys
    while (keys.length > 0) {
      const id = keys.peekSequence()
      const count = this.#waitingIn(id)
      const isLargest = count >= -keys.peekTime()
      const oldest = isLargest ? this.#oldestOf(id) : 0
      if (oldest !== 0) {
        this.#drops += 1
        return oldest
      }
      keys.pop()
      if (!isLargest && count > 0) keys.push(-count, id)
    }
    return Infinity
  }

  #waitingIn(id: number): number {
    const { lanes, unorderedLane } = this.#index
    if (id !== NO_KEY) return this.#index.waitingIn(id)
    return unorderedLane === 0 ? 0 : lanes.queuedIn(unorderedLane)
  }

  /** 0 if none of its messages can be dropped, for example because they are deferred. */
  #oldestOf(id: number): number {
    const index = this.#index
    const { lanes, keys, entries } = index
    if (index.fairKey === undefined) {
      if (id === NO_KEY) return lanes.oldestOf(index.unorderedLane)
      const first = keys.firstOf(id)
      return this.#ifHeld(first) || this.#ifHeld(keys.secondOf(id))
    }
    // If the lane has nothing queued, this is its newest message, which leads to an ordering key that is stalled.
    const sample = lanes.sampleOf(id)
    if (entries.stateOf(sample) !== BEHIND) return this.#ifHeld(sample)
    const second = keys.secondOf(index.orderKeyOf(sample))
    return (index.laneOf(second) === id && this.#ifHeld(second)) || this.#ifHeld(sample)
  }

  #ifHeld(sequence: number): number {
    return sequence !== 0 && this.#index.isHeld(sequence) ? sequence : 0
  }
}
