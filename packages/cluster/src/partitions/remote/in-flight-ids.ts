// Hot: runs for every message that a relay delivers.

import { readIdPrefix, readSequenceBits } from '@tsq/protocol'

/** The ids and deadlines of one consumer's messages. Deadlines must be set in ascending order. */
export class InFlightIds {
  size = 0
  /** By prefix and sequence number, earliest first. A log has more than one prefix only after a restore. */
  readonly #deadlines = new Map<number, Map<number, number>>()

  set(source: Buffer, offset: number, deadline: number): void {
    const prefix = readIdPrefix(source, offset)
    let deadlines = this.#deadlines.get(prefix)
    if (deadlines === undefined) this.#deadlines.set(prefix, (deadlines = new Map()))
    const sequence = readSequenceBits(source, offset, prefix)
    if (!deadlines.delete(sequence)) this.size += 1
    deadlines.set(sequence, deadline)
  }

  /** Returns whether it had the id. */
  delete(source: Buffer, offset: number): boolean {
    const prefix = readIdPrefix(source, offset)
    return this.deleteSequence(prefix, readSequenceBits(source, offset, prefix))
  }

  deleteSequence(prefix: number, sequence: number): boolean {
    const had = this.#deadlines.get(prefix)?.delete(sequence) === true
    if (had) this.size -= 1
    return had
  }

  /** Deletes the ids that are due. Returns the next deadline. */
  expire(nowMs: number): number {
    let next = Infinity
    for (const deadlines of this.#deadlines.values()) {
      for (const [sequence, deadline] of deadlines) {
        if (deadline > nowMs) {
          next = Math.min(next, deadline)
          break
        }
        deadlines.delete(sequence)
        this.size -= 1
      }
    }
    return next
  }
}
