// Hot: how a numbered batch is stored, and how its messages get their ids back.
//
// The first message gets one more header, and the others follow it as they were published:
//
//   {"##batch":"<id of the first message> <count> <sequence number of the first message>"}
//
// See docs/dev/delivery.md#numbered-batches.

import {
  HEADERS_LENGTH_BYTES,
  isBatchId,
  readUint32,
  TIMESTAMP_OFFSET,
  withHeaders,
  writeIdIndex,
} from '@tsq/protocol'

import { delayOf } from '../base/delay.ts'

/** Size of a message's length in an MPUB. */
const SIZE_BYTES = 4
const BATCH_START = Buffer.from('{"##batch":"')
const BATCH_HEADER = /^\{"##batch":"(\S+) (\d+) (\d+)"/
const ID_START = '{"##id":"'
const ID_AT = HEADERS_LENGTH_BYTES + ID_START.length
const COMMA = 0x2c
const CLOSING_BRACE = 0x7d

/** The checked body of an MPUB or MPUB_EXT that names an id. */
export interface NumberedBatch {
  readonly id: string
  /** The messages follow each other from `start` on, each after its size. */
  readonly source: Buffer
  readonly start: number
  readonly count: number
  /** The total size of the messages. */
  readonly bytes: number
  /** Whether every message has headers, which then begin with `{"` and have no `##id`. */
  readonly hasHeaders: boolean
  /** Whether any message has `##defer`. */
  readonly hasDelays: boolean
}

/** Where the body begins in the message at `start`. */
export function bodyStartIn({ source, hasHeaders }: NumberedBatch, start: number): number {
  return hasHeaders ? start + HEADERS_LENGTH_BYTES + source.readUInt16BE(start) : start
}

/** The first message of a batch as it is stored: length(uint16) JSON body. */
export function firstMessageOf(batch: NumberedBatch, count: number, sequence: number): Buffer {
  const { source, start, hasHeaders } = batch
  const message = start + SIZE_BYTES
  const body = bodyStartIn(batch, message)
  const member = `{"##batch":"${batch.id} ${count} ${sequence}"`
  const others = hasHeaders
    ? `,${source.toString('latin1', message + HEADERS_LENGTH_BYTES + 1, body)}`
    : '}'
  const end = message + readUint32(source, start)
  return withHeaders(Buffer.from(member + others, 'latin1'), source.subarray(body, end))
}

/** Encodes the messages of one batch with their ids in `##id`, one at a time and in the same buffer. */
export class NumberedMessages {
  /** The current message, up to {@link end}: length(uint16) JSON body. */
  bytes: Buffer
  bodyStart = 0
  end = 0
  /** Where the quoted id ends. */
  readonly #idEnd: number

  constructor(batchId: string) {
    this.bytes = Buffer.from(`\0\0${ID_START}${batchId}"`, 'latin1')
    this.#idEnd = this.bytes.length
  }

  /** Makes the message at `index` the current one. Its headers in `source`, if any, end where its body begins. */
  set(index: number, source: Buffer, headers: number, body: number, end: number): void {
    const idEnd = this.#idEnd
    // The comma takes the place of the opening brace.
    const copied = headers === body ? body : headers + 1
    this.bodyStart = idEnd + 1 + body - copied
    this.end = this.bodyStart + end - body
    if (this.end > this.bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.end, 2 * this.bytes.length))
      this.bytes.copy(larger, 0, 0, idEnd)
      this.bytes = larger
    }
    const { bytes } = this
    bytes.writeUInt16BE(this.bodyStart - HEADERS_LENGTH_BYTES, 0)
    writeIdIndex(bytes, ID_AT, index)
    bytes[idEnd] = headers === body ? CLOSING_BRACE : COMMA
    source.copy(bytes, idEnd + 1, copied, end)
  }
}

/**
 * Visits the messages of a batch, each with its id in `##id`. The message is borrowed for the call.
 *
 * @param skipped how many messages at the start are left out.
 */
export function forEachNumbered(
  batch: NumberedBatch,
  visit: (message: Buffer, end: number, delayMs: number) => void,
  skipped = 0,
): void {
  const { source, count, hasHeaders, hasDelays } = batch
  const messages = new NumberedMessages(batch.id)
  for (let i = 0, at = batch.start; i < count; i++) {
    const start = at + SIZE_BYTES
    at = start + readUint32(source, at)
    if (i < skipped) continue
    const headers = hasHeaders ? start + HEADERS_LENGTH_BYTES : start
    messages.set(i, source, headers, bodyStartIn(batch, start), at)
    visit(messages.bytes, messages.end, hasDelays ? delayOf(source, start) : 0)
  }
}

/** The total size of the first `count` messages of a batch. */
export function bytesOfFirst(batch: NumberedBatch, count: number): number {
  if (count === batch.count) return batch.bytes
  const { source, start } = batch
  let at = start
  for (let i = 0; i < count; i++) at += SIZE_BYTES + readUint32(source, at)
  return at - start - count * SIZE_BYTES
}

/** A numbered batch that was found in a log. */
export class StoredBatch {
  readonly messages: NumberedMessages
  readonly firstSequence: number
  readonly endSequence: number
  readonly #timestampHigh: number
  readonly #timestampLow: number

  /**
   * The batch that begins with the message whose frame is at `at`. A consumer may have published the
   * header again with another message. That copy begins no batch, since it names another sequence number.
   */
  static at(
    sequence: number,
    frames: Buffer,
    at: number,
    headers: number,
    body: number,
  ): StoredBatch | undefined {
    for (let i = 0; i < BATCH_START.length; i++)
      if (frames[headers + i] !== BATCH_START[i]) return undefined
    const [, id = '', count, first] =
      BATCH_HEADER.exec(frames.toString('latin1', headers, body)) ?? []
    if (!isBatchId(id) || Number(first) !== sequence) return undefined
    return new StoredBatch(id, sequence, Number(count), frames, at)
  }

  private constructor(id: string, sequence: number, count: number, frames: Buffer, at: number) {
    this.messages = new NumberedMessages(id)
    this.firstSequence = sequence
    this.endSequence = sequence + count
    this.#timestampHigh = readUint32(frames, at + TIMESTAMP_OFFSET)
    this.#timestampLow = readUint32(frames, at + TIMESTAMP_OFFSET + 4)
  }

  /**
   * Whether a later message belongs to the batch. A copy of the log may end within the batch, and
   * continue with other messages under the same numbers. Those have another timestamp.
   */
  has(sequence: number, frames: Buffer, at: number): boolean {
    return (
      sequence < this.endSequence &&
      readUint32(frames, at + TIMESTAMP_OFFSET) === this.#timestampHigh &&
      readUint32(frames, at + TIMESTAMP_OFFSET + 4) === this.#timestampLow
    )
  }
}
