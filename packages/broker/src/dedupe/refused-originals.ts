// In a synced log, a failed sync refuses publishes whose messages stay in the log and are
// delivered. Storing their retries would deliver them twice, and acknowledging the retries as
// duplicates would promise messages that may not be on the device.
//
// So their retries are refused until the disk works again. The messages are then written and synced
// once more, and read back. If they are intact, a retry is an ordinary duplicate. Otherwise their
// ids are forgotten, and a retry is stored.

import type { Clock } from '../time/clock.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { diskFailure } from '../log/outcomes.ts'

/** As often as a failed disk is probed. */
const CHECK_MS = 1_000

/** The messages of a log whose sync has failed, while their ids are neither valid nor forgotten. */
export class RefusedOriginals {
  readonly #log: TopicLog
  readonly #clock: Clock
  readonly #forget: (from: number, to: number) => void
  readonly #ranges = new Holes()
  /** The error of the last failed sync. Undefined while there are no such messages. */
  #cause: Error | undefined

  /** @param forget frees the ids of a range of messages, end exclusive. */
  constructor(log: TopicLog, clock: Clock, forget: (from: number, to: number) => void) {
    this.#log = log
    this.#clock = clock
    this.#forget = forget
  }

  add(from: number, to: number, cause: Error): void {
    if (this.#cause === undefined) this.#clock.after(CHECK_MS, () => this.#syncNext())
    this.#cause = cause
    this.#ranges.add(from, to)
  }

  /** @throws {PublishFailure} if one of the messages `from`…`to` (exclusive) is among them. */
  check(from: number, to: number): void {
    if (this.#cause !== undefined && this.#ranges.countIn(from, to) > 0)
      throw diskFailure(this.#cause)
  }

  #syncNext(): void {
    const log = this.#log
    const [range] = this.#ranges.ranges()
    if (range === undefined || log.isClosed) {
      this.#cause = undefined
    } else if (log.failure !== undefined) {
      this.#clock.after(CHECK_MS, () => this.#syncNext())
    } else {
      log.syncRangeLater(range, (error) => {
        if (error !== null || !this.#isIntact(range)) this.#forget(...range)
        const settled = new Holes()
        settled.add(...range)
        this.#ranges.subtract(settled)
        this.#syncNext()
      })
    }
  }

  /** The kernel may have dropped the pages before they were written again. */
  #isIntact([from, to]: Range): boolean {
    try {
      for (const { firstSequence, endSequence } of this.#log.segmentsBelow(Infinity)) {
        if (endSequence <= from || firstSequence >= to) continue
        const scanner = this.#log.scanFrom(Math.max(from, firstSequence), to)
        while (scanner?.next() === true);
        if (scanner?.damages.length !== 0) return false
      }
      return true
    } catch {
      // A second copy is better than none.
      return false
    }
  }
}
