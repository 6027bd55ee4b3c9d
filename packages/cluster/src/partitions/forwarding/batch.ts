// Hot: every message of a partitioned topic is written to a batch, and read from it by the leader.
//
// batch    => (target message*)*
// target   => kind(uint8 = 1) size(uint32) JSON { topic, generation, channel?, extraDelayMs?, isReturn? }
// message  => kind(uint8) size(uint32) sender(uint32) delay(uint32, ms) bytes
// response => (result(float64) idPrefix(uint32))* JSON [ refusal ]
//
// There is one result for each message: its sequence number, 0 for a duplicate, or -n for the nth refusal.
// The result 0.25 refuses only its own message, whose id belongs to other content. A node that does not know it sees a duplicate.
// A probe is a message that is only looked up in the deduplication window. Its result is 1 if it is not a duplicate.
// With `track_ids`, a probe that supersedes a message is stored. The two kinds of replacement need the feature `jobs`. Their result
// is 0.5 higher if an earlier message was pending, so 0.5 itself means that it is running.

import { readUint32, writeUint32 } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { TARGET, type Target } from '../peers/messages.ts'
import type { BatchBuffers } from './batch-buffers.ts'

export const KIND = {
  target: 1,
  plain: 2,
  withHeaders: 3,
  withdrawn: 4,
  plainProbe: 5,
  probeWithHeaders: 6,
  replacement: 7,
  replacementProbe: 8,
} as const
export type MessageKind = (typeof KIND)[Exclude<keyof typeof KIND, 'target' | 'withdrawn'>]
export const DUPLICATE = 0
export const NOT_FOUND = 1
export const TAKEN = 0.25
export const WAS_PENDING = 0.5
export const PREFIX_OFFSET = 8
export const RESULT_BYTES = 12

const ENTRY_BYTES = 5
export const MESSAGE_HEADER_BYTES = ENTRY_BYTES + 8
const FIRST_CAPACITY = 2_048
/** The largest delay that fits in a message's field, about 50 days. */
const MAX_DELAY_MS = 2 ** 32 - 1

export function encodeTarget(target: Target): Buffer {
  const body = json.toBytes(TARGET, target)
  const entry = Buffer.concat([Buffer.alloc(ENTRY_BYTES), body])
  entry[0] = KIND.target
  writeUint32(entry, 1, body.length)
  return entry
}

function decodeTarget(bytes: Buffer, start: number, end: number): Target {
  return json.parse(TARGET, bytes.toString('utf8', start, end))
}

function withExtraDelay(target: Buffer, extraDelayMs: number): Buffer {
  return encodeTarget({ ...decodeTarget(target, ENTRY_BYTES, target.length), extraDelayMs })
}

export class BatchWriter {
  length = 0
  readonly #buffers: BatchBuffers
  #bytes: Buffer = Buffer.allocUnsafe(FIRST_CAPACITY)
  #target: Buffer | undefined

  constructor(buffers: BatchBuffers) {
    this.#buffers = buffers
  }

  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.length)
  }

  /** Copies a message. Returns its offset, for {@link withdraw}. @param target from {@link encodeTarget}. */
  add(
    target: Buffer,
    kind: MessageKind,
    sender: number,
    delayMs: number,
    source: Buffer,
    start: number,
    end: number,
  ): number {
    if (delayMs > MAX_DELAY_MS) {
      const extended = withExtraDelay(target, delayMs - MAX_DELAY_MS)
      return this.add(extended, kind, sender, MAX_DELAY_MS, source, start, end)
    }
    this.#reserve(target.length + MESSAGE_HEADER_BYTES + end - start)
    const bytes = this.#bytes
    if (target !== this.#target) this.length += target.copy(bytes, this.length)
    this.#target = target
    const at = this.length
    bytes[at] = kind
    writeUint32(bytes, at + 1, end - start)
    writeUint32(bytes, at + ENTRY_BYTES, sender)
    writeUint32(bytes, at + ENTRY_BYTES + 4, delayMs)
    this.length += MESSAGE_HEADER_BYTES + source.copy(bytes, at + MESSAGE_HEADER_BYTES, start, end)
    return at
  }

  /** Copies a message's entry from another batch. Returns its offset. */
  copy(target: Buffer, entry: Buffer): number {
    this.#reserve(target.length + entry.length)
    if (target !== this.#target) this.length += target.copy(this.#bytes, this.length)
    this.#target = target
    const at = this.length
    this.length += entry.copy(this.#bytes, at)
    return at
  }

  /** Makes the leader skip a message. */
  withdraw(offset: number): void {
    this.#bytes[offset] = KIND.withdrawn
  }

  /** Gives up the buffer for reuse. Neither this writer nor its {@link bytes} may be used afterwards. */
  release(): void {
    if (this.#bytes.length > FIRST_CAPACITY) this.#buffers.give(this.#bytes)
  }

  #reserve(bytes: number): void {
    const needed = this.length + bytes
    if (needed <= this.#bytes.length) return
    const larger = this.#buffers.take(needed, Math.max(4 * this.#bytes.length, needed))
    this.#bytes.copy(larger, 0, 0, this.length)
    this.#bytes = larger
  }
}

/** A cursor over the entries of a batch. The fields describe the current one. */
export class BatchReader {
  kind = 0
  sender = 0
  delayMs = 0
  start = 0
  end = 0
  readonly #bytes: Buffer
  #targetStart = 0
  #targetEnd = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Returns false at the end. @throws {RangeError} if the batch is truncated or has an unknown entry. */
  next(): boolean {
    const bytes = this.#bytes
    const at = this.end
    if (at === bytes.length) return false
    this.kind = bytes[at]!
    this.start = at + (this.kind === KIND.target ? ENTRY_BYTES : MESSAGE_HEADER_BYTES)
    const isKnown = this.kind >= KIND.target && this.kind <= KIND.replacementProbe
    if (!isKnown || this.start > bytes.length) throw new RangeError('invalid batch')
    this.end = this.start + readUint32(bytes, at + 1)
    if (this.end > bytes.length) throw new RangeError('invalid batch')
    if (this.kind === KIND.target) {
      this.#targetStart = this.start
      this.#targetEnd = this.end
      return true
    }
    this.sender = readUint32(bytes, at + ENTRY_BYTES)
    this.delayMs = readUint32(bytes, at + ENTRY_BYTES + 4)
    if (this.delayMs === MAX_DELAY_MS) this.delayMs += this.target().extraDelayMs ?? 0
    return true
  }

  /** The entry of the latest target, as from {@link encodeTarget}. */
  targetEntry(): Buffer {
    return this.#bytes.subarray(this.#targetStart - ENTRY_BYTES, this.#targetEnd)
  }

  /** The latest target. */
  target(): Target {
    return decodeTarget(this.#bytes, this.#targetStart, this.#targetEnd)
  }
}
