// Hot: `sequenceAt` runs for every response, and `record` for every run of deliveries.

import {
  frameBytesAt,
  MESSAGE_ID_OFFSET,
  readIdPrefix,
  readSequenceBits,
  sequenceNear,
} from '@tsq/protocol'

/**
 * Maps the id in a response to a sequence number.
 *
 * A restored log gives out the numbers after its backup again, under a new prefix, while a consumer may still be handling a message
 * that had one of them. Its response must not act on the new message. The log does not store where a prefix ends, but a response
 * counts only for a message that this channel has delivered. So a former prefix is valid up to the last message delivered with it.
 */
export class DeliveredIds {
  readonly #prefixes: readonly number[]
  /** For each prefix, the highest sequence number delivered with it. Undefined if there is only one. */
  readonly #highest: Float64Array | undefined

  /** @param prefixes all that the log has had, starting with the prefix of new messages. */
  constructor(prefixes: readonly number[]) {
    this.#prefixes = prefixes
    this.#highest = prefixes.length > 1 ? new Float64Array(prefixes.length) : undefined
  }

  /** Must be called for everything that is delivered: `count` frames from `start` on, of which the first has the number `first`. */
  record(bytes: Buffer, start: number, first: number, count: number): void {
    const highest = this.#highest
    if (highest === undefined) return
    for (let i = 0, at = start; i < count; i++, at += frameBytesAt(bytes, at)) {
      const prefix = readIdPrefix(bytes, at + MESSAGE_ID_OFFSET)
      if (prefix === this.#prefixes[0]) continue
      const index = this.#prefixes.indexOf(prefix)
      if (index !== -1 && first + i > highest[index]!) highest[index] = first + i
    }
  }

  /** The sequence number of the id at `offset` that is nearest to `reference`; -1 if no delivered message can have that id. */
  sequenceAt(source: Buffer, offset: number, reference: number): number {
    const prefixes = this.#prefixes
    for (let i = 0; i < prefixes.length; i++) {
      const bits = readSequenceBits(source, offset, prefixes[i]!)
      if (bits === -1) continue
      const sequence = sequenceNear(bits, reference)
      return i === 0 || sequence <= this.#highest![i]! ? sequence : -1
    }
    return -1
  }
}
