// The record format of replica streams. A record holds the entries of one or more event-loop turns.
//
// record => magic("TSQR") crc(uint32) version(uint8 = 1) reserved(3 bytes) term(uint32) writer(8 bytes) entry*
// entry  => kind(uint8) more(uint8) reserved(uint16) topic(uint32) bytes(uint32) body
//
// The CRC is CRC-32C over all following bytes. `writer` is random for each term, so that an owner can recognize its records.
// `topic` is the topic's epoch on the node that created the stream, or 0 if the entry has no topic.
//
// With `more`, the body continues in the next entry of the same kind and topic. That may be in a later record, and entries of
// other topics may come in between.

import { crc32c } from '@node-rs/crc32'
import { readUint32, writeUint32 } from '@tsq/protocol'

export const RECORD_HEADER_BYTES = 24
export const ENTRY_HEADER_BYTES = 12
/** Longer bodies are fragmented, so that one large message does not delay the others. */
export const MAX_PART_BYTES = 256 * 1024

const MAGIC = 0x54535152
const VERSION = 1
const CRC_OFFSET = 4
const CHECKED_OFFSET = 8
const TERM_OFFSET = 12
const WRITER_OFFSET = 16
export const WRITER_BYTES = 8

const MORE_OFFSET = 1
const TOPIC_OFFSET = 4
const BYTES_OFFSET = 8

/** Entry kinds. Numbers are never reused. */
export const ENTRY = {
  /** An owner record that starts a term or updates it, for example to reserve epochs. */
  owner: 1,
  /** The owner record of a graceful shutdown. It ends the term. */
  stopped: 2,
  /** The content of `topic.json`. */
  topic: 3,
  /** A batch, as in a segment. */
  batch: 4,
  /** A channel's name and its checkpoint. */
  channel: 5,
  channelGone: 6,
  topicGone: 7,
  /** The content of `settings.json`. */
  settings: 8,
  /** A channel's name and the changes since its previous entry. */
  channelChanges: 9,
} as const

export type EntryKind = (typeof ENTRY)[keyof typeof ENTRY]

/** A record that is being filled. Its buffer is reused. */
export class RecordBuffer {
  readonly #bytes: Buffer
  #length = RECORD_HEADER_BYTES

  /** @param limitBytes the longest record; at least a header and some bytes of an entry. */
  constructor(limitBytes: number) {
    this.#bytes = Buffer.allocUnsafeSlow(limitBytes)
  }

  get isEmpty(): boolean {
    return this.#length === RECORD_HEADER_BYTES
  }

  /** The largest body that still fits. Negative if not even an entry header does. */
  get room(): number {
    return this.#bytes.length - this.#length - ENTRY_HEADER_BYTES
  }

  clear(): void {
    this.#length = RECORD_HEADER_BYTES
  }

  /**
   * Adds an entry, or part of one. The bytes are copied.
   *
   * @param parts at most {@link room} bytes together.
   * @throws {RangeError} for more.
   * @param isMore whether the body continues in a later entry.
   */
  add(kind: EntryKind, topic: number, parts: readonly Uint8Array[], isMore: boolean): void {
    const bytes = this.#bytes
    const start = this.#length
    let at = start + ENTRY_HEADER_BYTES
    if (at > bytes.length) throw new RangeError('the record is full')
    for (const part of parts) {
      bytes.set(part, at)
      at += part.length
    }
    writeUint32(bytes, start, 0)
    bytes[start] = kind
    bytes[start + MORE_OFFSET] = isMore ? 1 : 0
    writeUint32(bytes, start + TOPIC_OFFSET, topic)
    writeUint32(bytes, start + BYTES_OFFSET, at - start - ENTRY_HEADER_BYTES)
    this.#length = at
  }

  /** The encoded record, valid until {@link clear}. */
  finish(term: number, writer: Uint8Array): Buffer {
    const record = this.#bytes.subarray(0, this.#length)
    writeUint32(record, 0, MAGIC)
    writeUint32(record, CHECKED_OFFSET, 0)
    record[CHECKED_OFFSET] = VERSION
    writeUint32(record, TERM_OFFSET, term)
    record.set(writer, WRITER_OFFSET)
    writeUint32(record, CRC_OFFSET, crc32c(record.subarray(CHECKED_OFFSET)))
    return record
  }
}

/** A decoded record. The bodies share its buffer. */
export interface StreamRecord {
  readonly term: number
  readonly writer: Buffer
  readonly entries: readonly Entry[]
}

export interface Entry {
  /** May be one that this version does not know. */
  readonly kind: number
  readonly topic: number
  readonly body: Buffer
  readonly isMore: boolean
}

/** Compares the headers, which identify a record. */
export function isSameRecord(a: Uint8Array, b: Uint8Array): boolean {
  return (
    Buffer.compare(a.subarray(0, RECORD_HEADER_BYTES), b.subarray(0, RECORD_HEADER_BYTES)) === 0
  )
}

/** Whether two records are of one term. Its number does not tell, since NATS may have forgotten a term. */
export function hasSameWriter(a: Uint8Array, b: Uint8Array): boolean {
  const end = WRITER_OFFSET + WRITER_BYTES
  return Buffer.compare(a.subarray(WRITER_OFFSET, end), b.subarray(WRITER_OFFSET, end)) === 0
}

/** Decodes a record; undefined if it is invalid or damaged. */
export function readRecord(bytes: Buffer): StreamRecord | undefined {
  if (bytes.length < RECORD_HEADER_BYTES || readUint32(bytes, 0) !== MAGIC) return undefined
  if (readUint32(bytes, CRC_OFFSET) !== crc32c(bytes.subarray(CHECKED_OFFSET))) return undefined
  if (bytes[CHECKED_OFFSET] !== VERSION) return undefined
  const entries: Entry[] = []
  let at = RECORD_HEADER_BYTES
  while (at < bytes.length) {
    const start = at + ENTRY_HEADER_BYTES
    if (start > bytes.length) return undefined
    const end = start + readUint32(bytes, at + BYTES_OFFSET)
    if (end > bytes.length) return undefined
    entries.push({
      kind: bytes[at]!,
      topic: readUint32(bytes, at + TOPIC_OFFSET),
      body: bytes.subarray(start, end),
      isMore: bytes[at + MORE_OFFSET] === 1,
    })
    at = end
  }
  const writer = bytes.subarray(WRITER_OFFSET, WRITER_OFFSET + WRITER_BYTES)
  return { term: readUint32(bytes, TERM_OFFSET), writer, entries }
}
