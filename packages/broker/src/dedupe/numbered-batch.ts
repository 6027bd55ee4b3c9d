// Hot: how a numbered batch is stored, and how its messages get their ids back.
//
// The first message has one header, and the others follow it as plain messages:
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

/** Size of a message's length in an MPUB. */
const SIZE_BYTES = 4
const BATCH_START = Buffer.from('{"##batch":"')
const BATCH_HEADERS = /^\{"##batch":"(\S+) (\d+) (\d+)"\}$/
const ID_START = '{"##id":"'
const ID_AT = HEADERS_LENGTH_BYTES + ID_START.length

/** The first message of a batch as it is stored: length(uint16) JSON body. */
export function withBatchHeader(
  batchId: string,
  count: number,
  sequence: number,
  body: Buffer,
): Buffer {
  return withHeaders(Buffer.from(`{"##batch":"${batchId} ${count} ${sequence}"}`, 'latin1'), body)
}

/** Encodes the messages of one batch with their ids in `##id`, one at a time and in the same buffer. */
export class NumberedMessages {
  /** The current message, up to {@link end}: length(uint16) JSON body. */
  bytes: Buffer
  end = 0
  readonly bodyStart: number

  constructor(batchId: string) {
    this.bytes = withHeaders(Buffer.from(`${ID_START}${batchId}"}`, 'latin1'), Buffer.alloc(0))
    this.bodyStart = this.bytes.length
  }

  /** Makes the message at `index`, whose body is in `source`, the current one. */
  set(index: number, source: Buffer, start: number, end: number): void {
    this.end = this.bodyStart + end - start
    if (this.end > this.bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.end, 2 * this.bytes.length))
      this.bytes.copy(larger, 0, 0, this.bodyStart)
      this.bytes = larger
    }
    writeIdIndex(this.bytes, ID_AT, index)
    source.copy(this.bytes, this.bodyStart, start, end)
  }
}

/**
 * Visits the `count` messages of a checked MPUB body, each with its id in `##id`. The message is borrowed for the call.
 *
 * @param skipped how many messages at the start are left out.
 */
export function forEachNumbered(
  batchId: string,
  source: Buffer,
  start: number,
  count: number,
  visit: (message: Buffer, end: number) => void,
  skipped = 0,
): void {
  const messages = new NumberedMessages(batchId)
  for (let i = 0, at = start; i < count; i++) {
    const body = at + SIZE_BYTES
    at = body + readUint32(source, at)
    if (i < skipped) continue
    messages.set(i, source, body, at)
    visit(messages.bytes, messages.end)
  }
}

/** The total size of the bodies of the first `count` messages of a checked MPUB body. */
export function bodyBytesOf(source: Buffer, start: number, count: number): number {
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
      BATCH_HEADERS.exec(frames.toString('latin1', headers, body)) ?? []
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
