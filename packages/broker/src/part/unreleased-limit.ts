import { UnreadBytes } from '../channel/sizes/unread-bytes.ts'
import { SequenceSet } from '../window/sequence-set.ts'
import { Holes } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { MaxDepth } from '../settings/table.ts'

/**
 * Measures a topic's unreleased messages against a `max_depth` that drops. As in a channel,
 * deferred messages do not count: they are never dropped, so counting them would evict all others.
 */
export class UnreleasedLimit {
  readonly #log: TopicLog
  /** The unreleased deferred messages below `#scannedEnd`. */
  readonly #deferred = new SequenceSet()
  #scannedEnd = 0
  readonly #bytes: UnreadBytes

  constructor(log: TopicLog) {
    this.#log = log
    this.#bytes = new UnreadBytes(log, {
      window: { droppedAhead: new Holes() },
      deferral: { ahead: this.#deferred },
    })
  }

  /**
   * Returns the sequence number below which the range's messages exceed the limit. The result may
   * be too low, but is never too high.
   */
  firstWithin(from: number, to: number, { messages, bytes }: MaxDepth): number {
    const mayExceed =
      messages < Infinity
        ? to - from > messages
        : bytes < Infinity && this.#bytes.upperBound(from) > bytes
    if (!mayExceed || !this.#scan(from, to)) return from
    return messages < Infinity
      ? this.#firstOfNewest(from, to, messages)
      : this.#bytes.firstWithin(from, to, bytes)
  }

  /**
   * Where the newest `messages` that are not deferred begin. The first step back allows for every
   * deferred message of the range. Those that turn out to lie before it need no room, which moves the
   * start forward, perhaps past further ones.
   */
  #firstOfNewest(from: number, to: number, messages: number): number {
    let count = messages + this.#deferred.count
    for (let start = from; ;) {
      const next = this.#log.countBack(to, count)
      const passed = next > start ? this.#deferred.countIn(start, next) : 0
      if (passed === 0) return next
      count -= passed
      start = next
    }
  }

  /**
   * Finds the deferred messages among the new ones. Returns false if a segment cannot be read now.
   */
  #scan(from: number, to: number): boolean {
    const deferred = this.#deferred
    while (deferred.next() < from) deferred.delete(deferred.next())
    const start = Math.max(from, this.#scannedEnd)
    const add = (sequence: number): void => {
      if (this.#log.exists(sequence)) deferred.add(sequence)
    }
    if (!this.#log.forEachDeferred(start, add, to)) return false
    this.#scannedEnd = to
    return true
  }
}
