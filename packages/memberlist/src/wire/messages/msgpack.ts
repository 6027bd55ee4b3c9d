// The subset of msgpack that Go's memberlist writes: maps with string keys, and the old "raw" type
// for strings and bytes.

import { WireError } from '../wire-error.ts'

const FIRST_BYTES = 1_024
const MAX_FIELDS = 64
/** The maximum number of nested values in an unknown field. */
const MAX_SKIPPED = 1_024
const TWO_POW_32 = 4_294_967_296
const EMPTY = Buffer.alloc(0)

export class Writer {
  #bytes = Buffer.allocUnsafe(FIRST_BYTES)
  #length = 0

  byte(value: number): void {
    this.#reserve(1)
    this.#bytes[this.#length++] = value
  }

  #uint16(value: number): void {
    this.#reserve(2)
    this.#length = this.#bytes.writeUInt16BE(value, this.#length)
  }

  #uint32(value: number): void {
    this.#reserve(4)
    this.#length = this.#bytes.writeUInt32BE(value, this.#length)
  }

  /** Copies bytes as they are. */
  copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length)
    this.#bytes.set(bytes, this.#length)
    this.#length += bytes.length
  }

  fields(count: number): void {
    this.byte(0x80 | count)
  }

  unsigned(value: number): void {
    if (value < 0x80) return this.byte(value)
    if (value < 0x1_00) {
      this.byte(0xcc)
      this.byte(value)
    } else if (value < 0x1_0000) {
      this.byte(0xcd)
      this.#uint16(value)
    } else {
      this.byte(0xce)
      this.#uint32(value)
    }
  }

  /** Go's `int`, never negative here. It uses the signed types, so 200 takes an int16. */
  signed(value: number): void {
    if (value < 0x80) return this.byte(value)
    if (value < 0x8000) {
      this.byte(0xd1)
      this.#uint16(value)
    } else {
      this.byte(0xd2)
      this.#uint32(value)
    }
  }

  boolean(value: boolean): void {
    this.byte(value ? 0xc3 : 0xc2)
  }

  nil(): void {
    this.byte(0xc0)
  }

  text(value: string): void {
    const length = Buffer.byteLength(value)
    this.#rawHeader(length)
    this.#reserve(length)
    this.#length += this.#bytes.write(value, this.#length)
  }

  raw(value: Uint8Array): void {
    this.#rawHeader(value.length)
    this.copy(value)
  }

  #rawHeader(length: number): void {
    if (length < 32) return this.byte(0xa0 | length)
    if (length < 0x1_0000) {
      this.byte(0xda)
      this.#uint16(length)
    } else {
      this.byte(0xdb)
      this.#uint32(length)
    }
  }

  /** Returns a copy of the output, and resets the writer. */
  take(): Buffer {
    const taken = Buffer.from(this.#bytes.subarray(0, this.#length))
    this.#length = 0
    if (this.#bytes.length > 64 * FIRST_BYTES) this.#bytes = Buffer.allocUnsafe(FIRST_BYTES)
    return taken
  }

  #reserve(count: number): void {
    const needed = this.#length + count
    if (needed <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(needed, 2 * this.#bytes.length))
    larger.set(this.#bytes.subarray(0, this.#length))
    this.#bytes = larger
  }
}

/**
 * Reads values sequentially. At the end of the input, `isShort` is set and all further values are
 * empty or zero. Malformed input throws a `WireError`.
 */
export class Reader {
  readonly #bytes: Buffer
  #at: number
  #isShort = false

  /** @param bytes borrowed; `raw` returns views into it. */
  constructor(bytes: Buffer, at = 0) {
    this.#bytes = bytes
    this.#at = at
  }

  get at(): number {
    return this.#at
  }

  get isShort(): boolean {
    return this.#isShort
  }

  fields(): number {
    const head = this.#byte()
    if (this.#isShort) return 0
    const count = this.#countOf(head, 0x80, 0xde)
    if (count === undefined) throw new WireError(`expected a map, not 0x${head.toString(16)}`)
    if (count > MAX_FIELDS) throw new WireError(`a map of ${count} fields > ${MAX_FIELDS}`)
    return count
  }

  /** Moves past the next text if it is `expected`. */
  skipIfNext(expected: Buffer): boolean {
    const from = this.#at
    const to = from + expected.length
    const bytes = this.#bytes
    if (to > bytes.length) return false
    for (let i = 0; i < expected.length; i++) if (bytes[from + i] !== expected[i]) return false
    this.#at = to
    return true
  }

  /** @throws {WireError} unless it is an integer from 0 to `max` */
  integer(max: number): number {
    const value = this.#anyInteger()
    if (value > max || value < 0) throw new WireError(`${value} is not from 0 to ${max}`)
    return value
  }

  boolean(): boolean {
    const head = this.#byte()
    if (head === 0xc3) return true
    if (head === 0xc2 || head === 0xc0 || this.#isShort) return false
    throw new WireError(`expected true or false, not 0x${head.toString(16)}`)
  }

  text(): string {
    return this.raw().toString()
  }

  /** Text or bytes in any of their forms; nil is empty. */
  raw(): Buffer {
    const head = this.#byte()
    if (head === 0xc0 || this.#isShort) return EMPTY
    const length = this.#rawLength(head)
    if (length === undefined) throw new WireError(`expected bytes, not 0x${head.toString(16)}`)
    return this.#take(length)
  }

  /** Moves past a value of any kind. */
  skip(): void {
    let left = 1
    for (let skipped = 0; left > 0 && !this.#isShort; skipped++) {
      if (skipped === MAX_SKIPPED) throw new WireError(`a field of over ${MAX_SKIPPED} values`)
      left += this.#skipOne() - 1
    }
  }

  /** Returns how many values are inside. */
  #skipOne(): number {
    const head = this.#byte()
    if (head < 0x80 || head >= 0xe0 || (head >= 0xc0 && head <= 0xc3)) return 0
    const fields = this.#countOf(head, 0x80, 0xde)
    if (fields !== undefined) return 2 * fields
    const items = this.#countOf(head, 0x90, 0xdc)
    if (items !== undefined) return items
    this.#take(this.#rawLength(head) ?? this.#fixedLength(head))
    return 0
  }

  #countOf(head: number, fix: number, head16: number): number | undefined {
    if ((head & 0xf0) === fix) return head & 0x0f
    if (head === head16) return this.#unsigned(2)
    if (head === head16 + 1) return this.#unsigned(4)
    return undefined
  }

  #rawLength(head: number): number | undefined {
    if (head >= 0xa0 && head < 0xc0) return head & 0x1f
    if (head === 0xd9 || head === 0xc4) return this.#unsigned(1)
    if (head === 0xda || head === 0xc5) return this.#unsigned(2)
    if (head === 0xdb || head === 0xc6) return this.#unsigned(4)
    return undefined
  }

  /** The length of numbers and extensions after their first byte. */
  #fixedLength(head: number): number {
    if (head === 0xca) return 4
    if (head === 0xcb) return 8
    if (head >= 0xcc && head <= 0xcf) return 1 << (head - 0xcc)
    if (head >= 0xd0 && head <= 0xd3) return 1 << (head - 0xd0)
    if (head >= 0xd4 && head <= 0xd8) return 1 + (1 << (head - 0xd4))
    if (head >= 0xc7 && head <= 0xc9) return 1 + this.#unsigned(1 << (head - 0xc7))
    throw new WireError(`invalid msgpack type 0x${head.toString(16)}`)
  }

  #anyInteger(): number {
    const head = this.#byte()
    if (head < 0x80) return head
    if (head >= 0xe0) return head - 0x100
    if (head >= 0xcc && head <= 0xcf) return this.#unsigned(1 << (head - 0xcc))
    if (head >= 0xd0 && head <= 0xd3) {
      const length = 1 << (head - 0xd0)
      const value = this.#unsigned(length)
      const half = 2 ** (8 * length - 1)
      return value < half ? value : value - 2 * half
    }
    if (head === 0xc0) return 0
    throw new WireError(`expected a number, not 0x${head.toString(16)}`)
  }

  #unsigned(length: number): number {
    if (length === 8) return this.#unsigned(4) * TWO_POW_32 + this.#unsigned(4)
    const from = this.#at
    if (!this.#advance(length)) return 0
    return this.#bytes.readUIntBE(from, length)
  }

  #take(length: number): Buffer {
    const from = this.#at
    return this.#advance(length) ? this.#bytes.subarray(from, this.#at) : EMPTY
  }

  #byte(): number {
    const from = this.#at
    return this.#advance(1) ? this.#bytes[from]! : 0
  }

  #advance(count: number): boolean {
    if (this.#isShort || count > this.#bytes.length - this.#at) {
      this.#isShort = true
      return false
    }
    this.#at += count
    return true
  }
}
