// record => length(int32)  timestamp(int64, ns)  attempts(uint16)  id(16 bytes, ASCII hex)  body

import fs from 'node:fs'

import { MESSAGE_HEADER_BYTES, MESSAGE_ID_BYTES, readUint32, TIMESTAMP_BYTES } from '@tsq/protocol'

export const LENGTH_BYTES = 4
export const RECORD_ATTEMPTS_OFFSET = LENGTH_BYTES + TIMESTAMP_BYTES
export const RECORD_ID_OFFSET = RECORD_ATTEMPTS_OFFSET + 2
export const RECORD_HEADER_BYTES = LENGTH_BYTES + MESSAGE_HEADER_BYTES
const MIN_LENGTH = MESSAGE_HEADER_BYTES + 1
const WINDOW_BYTES = 128 * 1024
/** The first byte of a timestamp in ns, in 2006 and in 2099. */
const EARLIEST = 0x10
const LATEST = 0x38

/** Part of a file without a readable message. */
export interface UnreadRange {
  readonly file: string
  readonly fromByte: number
  readonly toByte: number
}

/**
 * Finds the records of a data file. There are no checksums. So a record counts as valid if its length fits into the file, and it is
 * followed by another record or the end of the file, or at least has a valid message header. After damaged bytes it searches for the next
 * length and header, where NSQ's nsqd would skip the rest of the file.
 */
export class RecordScanner {
  /** Offset of the record that `next` found. */
  offset = 0
  length = 0
  readonly unread: UnreadRange[] = []
  readonly #file: string
  readonly #descriptor: number
  readonly #bytes: number
  #next: number
  readonly #window = Buffer.allocUnsafe(WINDOW_BYTES)
  #windowStart = 0
  #windowLength = 0

  constructor(file: string, descriptor: number, fromByte: number, bytes: number) {
    this.#file = file
    this.#descriptor = descriptor
    this.#next = fromByte
    this.#bytes = bytes
  }

  next(): boolean {
    if (this.#next >= this.#bytes) return false
    const from = this.#next
    const at = this.#isRecord(from) ? from : this.#search(from + 1)
    if (at !== from) {
      this.unread.push({ file: this.#file, fromByte: from, toByte: at === -1 ? this.#bytes : at })
    }
    if (at === -1) {
      this.#next = this.#bytes
      return false
    }
    this.offset = at
    this.length = this.#lengthAt(at)
    this.#next = at + LENGTH_BYTES + this.length
    return true
  }

  /** The header of the record just found. Borrowed until the next call. */
  header(): Buffer {
    const at = this.#load(this.offset, RECORD_HEADER_BYTES)
    return this.#window.subarray(at, at + RECORD_HEADER_BYTES)
  }

  #isRecord(offset: number): boolean {
    const length = this.#lengthAt(offset)
    if (length === -1) return false
    const end = offset + LENGTH_BYTES + length
    if (end === this.#bytes) return true
    if (this.#lengthAt(end) !== -1 && this.#hasHeader(end)) return true
    // No record follows. If another message begins inside this one, its length is wrong.
    if (!this.#hasHeader(offset)) return false
    const next = this.#search(offset + 1)
    return next === -1 || next >= end
  }

  /** The length field at an offset, or -1 if no record can begin there. */
  #lengthAt(offset: number): number {
    if (offset + RECORD_HEADER_BYTES >= this.#bytes) return -1
    const length = readUint32(this.#window, this.#load(offset, LENGTH_BYTES))
    const fits = length >= MIN_LENGTH && offset + LENGTH_BYTES + length <= this.#bytes
    return fits ? length : -1
  }

  /** Whether a message header follows the length: an id of hex digits, and a timestamp in this century. */
  #hasHeader(offset: number): boolean {
    const at = this.#load(offset, RECORD_HEADER_BYTES)
    const year = this.#window[at + LENGTH_BYTES]!
    return year >= EARLIEST && year <= LATEST && isHexId(this.#window, at + RECORD_ID_OFFSET)
  }

  #search(from: number): number {
    for (let at = from; at + RECORD_HEADER_BYTES < this.#bytes; at++) {
      if (this.#lengthAt(at) !== -1 && this.#hasHeader(at)) return at
    }
    return -1
  }

  /** Loads bytes of the file into the window and returns their offset there. The file must be long enough. */
  #load(offset: number, bytes: number): number {
    const end = this.#windowStart + this.#windowLength
    if (offset >= this.#windowStart && offset + bytes <= end) return offset - this.#windowStart
    this.#windowStart = offset
    this.#windowLength = readFully(this.#descriptor, this.#window, offset)
    return 0
  }
}

/** Reads from `position` until `target` is full or the file ends. Returns the number of bytes read. */
export function readFully(descriptor: number, target: Buffer, position: number): number {
  let length = 0
  while (length < target.length) {
    const read = fs.readSync(descriptor, target, length, target.length - length, position + length)
    if (read === 0) break
    length += read
  }
  return length
}

export function isHexId(bytes: Buffer, offset: number): boolean {
  for (let i = offset; i < offset + MESSAGE_ID_BYTES; i++) {
    const byte = bytes[i]!
    const isDigit = byte >= 0x30 && byte <= 0x39
    if (!isDigit && !(byte >= 0x61 && byte <= 0x66)) return false
  }
  return true
}
