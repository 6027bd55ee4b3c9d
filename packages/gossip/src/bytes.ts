const FIRST_BYTES = 256
const MAX_TEXT_BYTES = 255
const TIME_BYTES = 6

/** Encodes the fields of gossip messages: integers, and strings of up to 255 bytes. */
export class ByteWriter {
  #bytes = Buffer.allocUnsafe(FIRST_BYTES)
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Valid until more is written. */
  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  /** @param size 1 to 6 bytes */
  number(value: number, size: number): this {
    this.#reserve(size)
    this.#bytes.writeUIntBE(value, this.#length, size)
    this.#length += size
    return this
  }

  /** @throws {RangeError} for a text of more than 255 bytes */
  text(text: string): this {
    const size = Buffer.byteLength(text)
    if (size > MAX_TEXT_BYTES) throw new RangeError(`${size} bytes > ${MAX_TEXT_BYTES}: ${text}`)
    this.number(size, 1)
    this.#reserve(size)
    this.#length += this.#bytes.write(text, this.#length)
    return this
  }

  /** @param ms Unix milliseconds. */
  time(ms: number): this {
    return this.number(ms, TIME_BYTES)
  }

  append(bytes: Uint8Array): this {
    this.#reserve(bytes.length)
    this.#bytes.set(bytes, this.#length)
    this.#length += bytes.length
    return this
  }

  #reserve(size: number): void {
    if (this.#length + size <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(2 * this.#bytes.length, this.#length + size))
    this.#bytes.copy(larger)
    this.#bytes = larger
  }
}

/** Decodes what ByteWriter wrote. Every method throws a RangeError on truncated input. */
export class ByteReader {
  readonly #bytes: Buffer
  readonly #latest: number
  #at = 0

  /** @param latest later timestamps are rejected. */
  constructor(bytes: Uint8Array, latest = Infinity) {
    this.#latest = latest
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  number(size: number): number {
    const value = this.#bytes.readUIntBE(this.#at, size)
    this.#at += size
    return value
  }

  time(): number {
    const ms = this.number(TIME_BYTES)
    if (ms <= this.#latest) return ms
    throw new RangeError(`${new Date(ms).toISOString()} is too far in the future`)
  }

  text(): string {
    const end = this.number(1) + this.#at
    if (end > this.#bytes.length) throw new RangeError('truncated string')
    const text = this.#bytes.toString('utf8', this.#at, end)
    this.#at = end
    return text
  }
}
