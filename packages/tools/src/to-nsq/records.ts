// Hot: splits chunks of input into records.

import { FatalError } from '../common/fatal-error.ts'

/** No nsqd accepts longer messages. With a wrong delimiter the input must not fill the memory. */
const MAX_RECORD_BYTES = 0x1000_0000

/** Splits the input at each delimiter. Empty records are left out. */
export class RecordSplitter {
  readonly #delimiter: number
  readonly #maxBytes: number
  /** The start of a record whose end has not been read yet. */
  #partial: Buffer[] = []
  #partialBytes = 0

  constructor(delimiter: number, maxBytes = MAX_RECORD_BYTES) {
    this.#delimiter = delimiter
    this.#maxBytes = maxBytes
  }

  /**
   * @param chunk must not change: the records are views of it.
   * @throws {FatalError} when a record is too long.
   */
  push(chunk: Buffer): Buffer[] {
    const records: Buffer[] = []
    let start = 0
    let end = chunk.indexOf(this.#delimiter)
    if (end !== -1 && this.#partialBytes > 0) {
      this.#keep(chunk.subarray(0, end))
      records.push(Buffer.concat(this.#partial))
      this.#forget()
      start = end + 1
      end = chunk.indexOf(this.#delimiter, start)
    }
    for (; end !== -1; end = chunk.indexOf(this.#delimiter, start)) {
      if (end > start) records.push(chunk.subarray(start, end))
      start = end + 1
    }
    if (start < chunk.length) this.#keep(chunk.subarray(start))
    return records
  }

  /** The last record, if the input ends without a delimiter. */
  end(): Buffer[] {
    const rest = this.#partialBytes === 0 ? [] : [Buffer.concat(this.#partial)]
    this.#forget()
    return rest
  }

  #keep(part: Buffer): void {
    if (part.length === 0) return
    this.#partial.push(part)
    this.#partialBytes += part.length
    if (this.#partialBytes > this.#maxBytes) {
      throw new FatalError(
        `a record has more than ${this.#maxBytes} bytes: is the delimiter right?`,
      )
    }
  }

  #forget(): void {
    this.#partial = []
    this.#partialBytes = 0
  }
}
