// One direction of a TLS connection.
//
// record => type(1)  version(2)  length(2)  content

import type { Layer } from '../direction.ts'
import type { Opened, Opener } from './opener.ts'
import { RECORD_HEADER_BYTES } from './opener.ts'

const KEY_CHANGES = 20
const HANDSHAKE = 22
const DATA = 23
const MAJOR_VERSION = 3
const MAX_CONTENT_BYTES = 16_384 + 256
/** A handshake message in TLS 1.3: the sender goes on with another key. */
const KEY_UPDATE = 24

/** No record that is sealed is shorter. */
const LEAST_BYTES = 22
/** Each try costs some microseconds. So many must do to find the way back. */
const MAX_TRIES = 4_096
/** In TLS 1.2 the end of the handshake is the first thing that is sealed. */
const FIRST_RECORDS = 1
const FIRST_BUFFER_BYTES = 512

/** What both directions have in common. */
export interface TlsWatcher {
  /** Whether everything must be held, since the keys aren't known yet. */
  readonly isWaiting: boolean
  hold(act: () => void, bytes: number): void
  /** A part of the handshake that isn't encrypted. */
  onHandshake(message: Buffer, at: number): void
  /** Something is encrypted. Returns undefined if it can't be read. */
  findOpener(at: number): Opener | undefined
}

/** Hands out what is in the records. Behind missing bytes it finds the next one that can be opened. */
export class TlsStream implements Layer {
  readonly encoding = 'tls'
  /** Bytes received, and those in records that were decrypted or belong to the handshake. */
  #receivedBytes = 0
  #usedBytes = 0
  /** Encrypted records before the first that could be opened. With a wrong key they are not the handshake. */
  #handshakeBytes = 0
  readonly #watcher: TlsWatcher
  readonly #inside: Layer
  /** The record that is read, or what is searched. */
  #record = Buffer.alloc(0)
  #length = 0
  /** How much of the record was not captured. */
  #missing = 0
  #opener: Opener | undefined
  /** Whether something could be opened. What comes before that belongs to the handshake. */
  #isOpen = false
  #isSearching = false
  /** Bytes are missing that may have been data. */
  #isDoubtful = false
  /** Nothing can be read any more. */
  #isClosed = false
  /** The number of the next record, and how many of those before it may be missing. */
  #number = 0
  #skipped = FIRST_RECORDS
  #tries = MAX_TRIES

  /** @param inside gets what was encrypted */
  constructor(watcher: TlsWatcher, inside: Layer) {
    this.#watcher = watcher
    this.#inside = inside
  }

  get skippedBytes(): number {
    const usedBytes = this.#usedBytes + (this.#isOpen ? this.#handshakeBytes : 0)
    return this.#receivedBytes - usedBytes - this.pendingBytes
  }

  get pendingBytes(): number {
    return this.#isClosed || this.#isSearching ? 0 : this.#length
  }

  read(bytes: Buffer, at: number): void {
    this.#receivedBytes += bytes.length
    this.#read(bytes, at)
  }

  #read(bytes: Buffer, at: number): void {
    let from = 0
    while (from < bytes.length && !this.#isClosed) {
      if (this.#watcher.isWaiting) {
        const rest = Buffer.from(bytes.subarray(from))
        this.#watcher.hold(() => this.#read(rest, at), rest.length)
        return
      }
      if (this.#isSearching) {
        this.#search(bytes.subarray(from), at)
        return
      }
      from = this.#fill(bytes, from)
      if (!this.#hasHeader) return
      if (!this.#isRecord) this.#lose(0, at)
      else if (this.#left === 0) this.#finish(at)
    }
  }

  skip(length: number, at: number): void {
    if (this.#isClosed) return
    if (this.#watcher.isWaiting) this.#watcher.hold(() => this.skip(length, at), 0)
    else if (this.#isSearching) this.#lose(length, at)
    else if (this.#hasHeader && length <= this.#left) {
      this.#missing += length
      if (this.#left === 0) this.#finish(at)
    } else this.#lose(length, at)
  }

  get #hasHeader(): boolean {
    return this.#length >= RECORD_HEADER_BYTES
  }

  get #isRecord(): boolean {
    return isRecord(this.#record, 0)
  }

  /** How much of the current record is still to come. */
  get #left(): number {
    return recordBytes(this.#record, 0) - this.#length - this.#missing
  }

  /** Takes what belongs to the header, or else to the record. Returns where it stopped. */
  #fill(bytes: Buffer, from: number): number {
    const wanted = this.#hasHeader ? this.#left : RECORD_HEADER_BYTES - this.#length
    const taken = Math.min(wanted, bytes.length - from)
    const length = this.#length + taken
    if (length > this.#record.length) {
      const whole = this.#hasHeader ? recordBytes(this.#record, 0) : FIRST_BUFFER_BYTES
      const wider = Buffer.allocUnsafeSlow(Math.max(whole, FIRST_BUFFER_BYTES))
      this.#record.copy(wider, 0, 0, this.#length)
      this.#record = wider
    }
    bytes.copy(this.#record, this.#length, from, from + taken)
    this.#length = length
    return from + taken
  }

  #finish(at: number): void {
    const record = this.#record.subarray(0, this.#length)
    const isWhole = this.#missing === 0
    const bytes = this.#length + this.#missing
    this.#length = 0
    this.#missing = 0
    const type = record[0]!
    if (type !== DATA) this.#usedBytes += record.length
    if (type === DATA) {
      if (isWhole) this.#open(record, at)
      else this.#miss(bytes, at)
    } else if (type === HANDSHAKE && isWhole && this.#opener === undefined) {
      this.#watcher.onHandshake(record.subarray(RECORD_HEADER_BYTES), at)
    } else if (type !== KEY_CHANGES) this.#skipped += 1
  }

  #open(record: Buffer, at: number): void {
    this.#opener ??= this.#watcher.findOpener(at)
    if (this.#opener === undefined) {
      this.#isClosed = true
      return
    }
    const opened = this.#try(record, this.#skipped)
    if (opened !== undefined) this.#usedBytes += record.length
    else if (!this.#isOpen) this.#handshakeBytes += record.length
    if (opened !== undefined) this.#take(opened, at)
    // Else it belongs to the handshake, which has keys of its own.
    else if (this.#isOpen) this.#lose(record.length, at)
  }

  #take({ type, content }: Opened, at: number): void {
    if (type === HANDSHAKE && content[0] === KEY_UPDATE) {
      this.#opener = this.#opener!.next()
      this.#number = 0
    }
    if (type !== DATA) return
    if (this.#isDoubtful) this.#inside.skip(Number.POSITIVE_INFINITY, at)
    this.#isDoubtful = false
    this.#inside.read(content, at)
  }

  /** A record isn't whole, but it is known where the next one begins. */
  #miss(bytes: number, at: number): void {
    if (!this.#isOpen) {
      this.#isDoubtful = true
      this.#skipped += 1
      return
    }
    this.#number += 1
    this.#inside.skip(bytes - this.#opener!.overheadBytes, at)
  }

  /** It isn't known any more where records begin. */
  #lose(length: number, at: number): void {
    const bytes = length + this.#length + this.#missing
    this.#skipped += Math.ceil(bytes / LEAST_BYTES)
    this.#missing = 0
    if (!this.#isSearching || length > 0) this.#length = 0
    if (this.#isSearching) return
    this.#isSearching = true
    this.#isDoubtful = !this.#isOpen
    if (this.#isOpen) this.#inside.skip(Number.POSITIVE_INFINITY, at)
  }

  #search(bytes: Buffer, at: number): void {
    this.#opener ??= this.#watcher.findOpener(at)
    const all = Buffer.concat([this.#record.subarray(0, this.#length), bytes])
    let from = 0
    /** The first record that isn't whole yet. What looks like one may be anything, so those behind it don't wait for it. */
    let begun = Number.POSITIVE_INFINITY
    for (; from + RECORD_HEADER_BYTES <= all.length && this.#tries > 0; from++) {
      if (all[from] !== DATA || !isRecord(all, from)) continue
      const to = from + recordBytes(all, from)
      if (to > all.length) {
        begun = Math.min(begun, from)
        continue
      }
      const opened = this.#try(
        all.subarray(from, to),
        this.#skipped + Math.ceil(from / LEAST_BYTES),
      )
      if (opened === undefined) continue
      this.#isSearching = false
      this.#length = 0
      this.#usedBytes += to - from
      this.#take(opened, at)
      this.#read(all.subarray(to), at)
      return
    }
    this.#isClosed = this.#tries <= 0 || this.#opener === undefined
    const searched = Math.min(begun, from)
    this.#skipped += Math.ceil(searched / LEAST_BYTES)
    this.#record = all.subarray(searched)
    this.#length = this.#record.length
  }

  /** @param skipped how many records before it may be missing */
  #try(record: Buffer, skipped: number): Opened | undefined {
    for (let number = this.#number; number <= this.#number + skipped; number++) {
      const opened = this.#opener?.open(record, number)
      if (opened !== undefined) {
        this.#isOpen = true
        this.#number = number + 1
        this.#skipped = 0
        this.#tries = MAX_TRIES
        return opened
      }
      this.#tries -= 1
      if (this.#tries <= 0) break
    }
    return undefined
  }
}

/** Whether a header stands there. */
function isRecord(bytes: Buffer, at: number): boolean {
  const type = bytes[at]!
  const isKnown = type >= KEY_CHANGES && type <= DATA && bytes[at + 1] === MAJOR_VERSION
  return isKnown && recordBytes(bytes, at) <= RECORD_HEADER_BYTES + MAX_CONTENT_BYTES
}

/** With the header. */
function recordBytes(bytes: Buffer, at: number): number {
  return RECORD_HEADER_BYTES + bytes.readUInt16BE(at + 3)
}
