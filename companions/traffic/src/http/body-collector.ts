import type { Flaw } from './exchange.ts'

const NO_BYTES = Buffer.alloc(0)

/** Collects a body up to a limit, or up to its first gap. */
export class BodyCollector {
  /** Its size so far, including the bytes that are not kept. */
  bytes = 0
  keptBytes = 0
  flaw: Flaw | undefined
  readonly #maxBytes: number
  #buffer: Buffer = NO_BYTES

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** @param source copied */
  add(source: Buffer, from: number, to: number): void {
    this.bytes += to - from
    if (this.flaw !== undefined) return
    const length = Math.min(to - from, this.#maxBytes - this.keptBytes)
    if (length < to - from) this.flaw = 'truncated'
    if (length === 0) return
    if (this.keptBytes + length > this.#buffer.length) {
      const size = Math.min(this.#maxBytes, 2 * this.keptBytes + length)
      const grown = Buffer.allocUnsafe(size)
      this.#buffer.copy(grown, 0, 0, this.keptBytes)
      this.#buffer = grown
    }
    this.keptBytes += source.copy(this.#buffer, this.keptBytes, from, from + length)
  }

  miss(length: number): void {
    this.bytes += length
    this.flaw = 'missing'
  }

  /** Returns the kept bytes, which then belong to the caller, and starts over. */
  take(): Buffer {
    const buffer = this.#buffer
    const body = this.keptBytes === buffer.length ? buffer : buffer.subarray(0, this.keptBytes)
    this.#buffer = NO_BYTES
    this.bytes = 0
    this.keptBytes = 0
    this.flaw = undefined
    return body
  }
}
