// The records that a limit on their count, and a full disk, must spare. See docs/dev/children.md#reading-the-children.

import { publishedMsAt } from '../log/reading/frame-time.ts'
import { findOne } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'

export class NeededRecords {
  readonly #log: TopicLog
  readonly #neededFromMs: () => number
  /** The last boundary that was found. It holds for as long as its time does. */
  #known: { readonly fromMs: number; readonly sequence: number } | undefined

  /** @param neededFromMs the Unix time from which records are needed; Infinity if none is. */
  constructor(log: TopicLog, neededFromMs: () => number) {
    this.#log = log
    this.#neededFromMs = neededFromMs
  }

  /** The first of the records `from`…`to` (exclusive) that is needed or cannot be read, or else `to`. */
  firstIn(from: number, to: number): number {
    const fromMs = this.#neededFromMs()
    if (fromMs === Infinity) return to
    if (this.#known?.fromMs === fromMs) return Math.min(this.#known.sequence, to)
    let [low, high] = [from, to]
    while (low < high) {
      const middle = low + Math.floor((high - low) / 2)
      const found = findOne(this.#log, this.#log.holes.skip(middle))
      if (found.kind === 'frame' && publishedMsAt(found.bytes, found.start) < fromMs)
        low = middle + 1
      else high = middle
    }
    if (low < to) this.#known = { fromMs, sequence: low }
    return low
  }
}
