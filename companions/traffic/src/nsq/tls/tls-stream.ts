// One direction of a TLS connection.
//
// record => type(1)  version(2)  length(2)  content

import type { Layer } from '../reader.ts'
import type { Plaintext, Decryptor } from './decryptor.ts'
import { RECORD_HEADER_BYTES } from './decryptor.ts'

const CHANGE_CIPHER_SPEC = 20
const HANDSHAKE = 22
const DATA = 23
const MAJOR_VERSION = 3
const MAX_CONTENT_BYTES = 16_384 + 256
/** A TLS 1.3 handshake message: the sender switches to the next key. */
const KEY_UPDATE = 24

/** The size of the shortest encrypted record. */
const MIN_RECORD_BYTES = 22
/** The limit on failed decryptions in a row during a resync. Each costs a few microseconds. */
const MAX_TRIES = 4_096
/** In TLS 1.2 the first encrypted record is the handshake's Finished message. */
const FIRST_RECORDS = 1
const FIRST_BUFFER_BYTES = 512

/** The state that both directions share. */
export interface TlsWatcher {
  /** Whether reads must be deferred until the keys are known. */
  readonly isWaiting: boolean
  hold(action: () => void, bytes: number): void
  /** Called with each unencrypted handshake message. */
  onHandshake(message: Buffer, at: number): void
  /** Called for an encrypted record. Returns undefined if there is no key. */
  findDecryptor(at: number): Decryptor | undefined
}

/** Decrypts records. After a hole it searches for the next one that authenticates. */
export class TlsStream implements Layer {
  readonly encoding = 'tls'
  /** Bytes received, and those in records that were decrypted or belong to the handshake. */
  #receivedBytes = 0
  #usedBytes = 0
  /** Encrypted records before the first that could be decrypted. With a wrong key they are not the handshake. */
  #handshakeBytes = 0
  readonly #watcher: TlsWatcher
  readonly #inside: Layer
  /** The current record, or the bytes being searched. */
  #record = Buffer.alloc(0)
  #length = 0
  /** How much of the record was not captured. */
  #missing = 0
  #decryptor: Decryptor | undefined
  /** Whether a record has been decrypted. Earlier ones belong to the handshake. */
  #hasDecrypted = false
  #isSearching = false
  /** Whether a hole before the first decrypted record may have held application data. */
  #isDoubtful = false
  /** Whether decryption has been abandoned. */
  #isClosed = false
  /** The expected sequence number, and how many records may have been missed since. */
  #number = 0
  #skipped = FIRST_RECORDS
  #tries = MAX_TRIES

  /** @param inside gets the plaintext */
  constructor(watcher: TlsWatcher, inside: Layer) {
    this.#watcher = watcher
    this.#inside = inside
  }

  get skippedBytes(): number {
    const usedBytes = this.#usedBytes + (this.#hasDecrypted ? this.#handshakeBytes : 0)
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

  /** Buffers the rest of the header, or else of the record. Returns where it stopped. */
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
      if (isWhole) this.#decrypt(record, at)
      else this.#miss(bytes, at)
    } else if (type === HANDSHAKE && isWhole && this.#decryptor === undefined) {
      this.#watcher.onHandshake(record.subarray(RECORD_HEADER_BYTES), at)
    } else if (type !== CHANGE_CIPHER_SPEC) this.#skipped += 1
  }

  #decrypt(record: Buffer, at: number): void {
    this.#decryptor ??= this.#watcher.findDecryptor(at)
    if (this.#decryptor === undefined) {
      this.#isClosed = true
      return
    }
    const plaintext = this.#try(record, this.#skipped)
    if (plaintext !== undefined) this.#usedBytes += record.length
    else if (!this.#hasDecrypted) this.#handshakeBytes += record.length
    if (plaintext !== undefined) this.#take(plaintext, at)
    // Before the first success, a failure means a handshake record, which has its own keys.
    else if (this.#hasDecrypted) this.#lose(record.length, at)
  }

  #take({ type, content }: Plaintext, at: number): void {
    if (type === HANDSHAKE && content[0] === KEY_UPDATE) {
      this.#decryptor = this.#decryptor!.next()
      this.#number = 0
    }
    if (type !== DATA) return
    if (this.#isDoubtful) this.#inside.skip(Number.POSITIVE_INFINITY, at)
    this.#isDoubtful = false
    this.#inside.read(content, at)
  }

  /** Handles a record with a hole, after which the next record boundary is still known. */
  #miss(bytes: number, at: number): void {
    if (!this.#hasDecrypted) {
      this.#isDoubtful = true
      this.#skipped += 1
      return
    }
    this.#number += 1
    this.#inside.skip(bytes - this.#decryptor!.overheadBytes, at)
  }

  /** Handles the loss of record boundaries. */
  #lose(length: number, at: number): void {
    const bytes = length + this.#length + this.#missing
    this.#skipped += Math.ceil(bytes / MIN_RECORD_BYTES)
    this.#missing = 0
    if (!this.#isSearching || length > 0) this.#length = 0
    if (this.#isSearching) return
    this.#isSearching = true
    this.#isDoubtful = !this.#hasDecrypted
    if (this.#hasDecrypted) this.#inside.skip(Number.POSITIVE_INFINITY, at)
  }

  #search(bytes: Buffer, at: number): void {
    this.#decryptor ??= this.#watcher.findDecryptor(at)
    const all = Buffer.concat([this.#record.subarray(0, this.#length), bytes])
    let from = 0
    /** The first incomplete candidate. It may be a false match, so later candidates are tried without waiting for it. */
    let begun = Number.POSITIVE_INFINITY
    for (; from + RECORD_HEADER_BYTES <= all.length && this.#tries > 0; from++) {
      if (all[from] !== DATA || !isRecord(all, from)) continue
      const to = from + recordBytes(all, from)
      if (to > all.length) {
        begun = Math.min(begun, from)
        continue
      }
      const plaintext = this.#try(
        all.subarray(from, to),
        this.#skipped + Math.ceil(from / MIN_RECORD_BYTES),
      )
      if (plaintext === undefined) continue
      this.#isSearching = false
      this.#length = 0
      this.#usedBytes += to - from
      this.#take(plaintext, at)
      this.#read(all.subarray(to), at)
      return
    }
    this.#isClosed = this.#tries <= 0 || this.#decryptor === undefined
    const searched = Math.min(begun, from)
    this.#skipped += Math.ceil(searched / MIN_RECORD_BYTES)
    this.#record = all.subarray(searched)
    this.#length = this.#record.length
  }

  /** @param skipped how many records before it may be missing */
  #try(record: Buffer, skipped: number): Plaintext | undefined {
    for (let number = this.#number; number <= this.#number + skipped; number++) {
      const plaintext = this.#decryptor?.decrypt(record, number)
      if (plaintext !== undefined) {
        this.#hasDecrypted = true
        this.#number = number + 1
        this.#skipped = 0
        this.#tries = MAX_TRIES
        return plaintext
      }
      this.#tries -= 1
      if (this.#tries <= 0) break
    }
    return undefined
  }
}

/** Whether a plausible record header is at that offset. */
function isRecord(bytes: Buffer, at: number): boolean {
  const type = bytes[at]!
  const isKnown = type >= CHANGE_CIPHER_SPEC && type <= DATA && bytes[at + 1] === MAJOR_VERSION
  return isKnown && recordBytes(bytes, at) <= RECORD_HEADER_BYTES + MAX_CONTENT_BYTES
}

/** The record's size, including its header. */
function recordBytes(bytes: Buffer, at: number): number {
  return RECORD_HEADER_BYTES + bytes.readUInt16BE(at + 3)
}
