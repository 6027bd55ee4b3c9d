// checkpoint => magic("TSQC0001") crc(uint32) flags(uint32) cursor absorbed ranges specials (uint64 each)
//               (from(uint64) to(uint64))*                            unsettled, delivered once
//               (sequence(uint64) due(uint64, Unix ms) attempts(uint32))*  unsettled, with a due time or other attempts
//
// Flags: bit 0 means paused, and bits 8 to 31 are the channel's epoch. In a special's attempts, bit 31 marks a dropped
// message ahead of the cursor, and bit 30 a message that has been delivered. Versions that do not know these bits
// deliver the message.
//
// If there are due times, the last range is empty: both its ends are the time of writing, in Unix ms. Versions that do not
// know this skip it.
//
// The CRC is CRC-32C over everything that follows it.

import { crc32c } from '@node-rs/crc32'

import { readUint64, writeUint64 } from '../log/batch.ts'
import { UnsettledMessages } from './unsettled.ts'

const MAGIC = 'TSQC0001'
const CRC_OFFSET = 8
const CHECKED_OFFSET = 12
const HEADER_BYTES = 48
const RANGE_BYTES = 16
const SPECIAL_BYTES = 20
const PAUSED = 1
const EPOCH_SHIFT = 8
const DROPPED = 2 ** 31
const DELIVERED = 2 ** 30

/** A channel's position, without its unsettled messages. */
export interface ChannelPosition {
  /** The next message to be delivered for the first time. */
  readonly cursor: number
  /** Deferred messages below are among the unsettled ones, or settled. */
  readonly absorbed: number
  readonly isPaused: boolean
  /** Below 2^24. */
  readonly epoch: number
  /** When the checkpoint was written, in Unix ms. Stored only together with due times. */
  readonly writtenMs?: number
}

/** The persistent state of a channel. */
export interface ChannelCheckpoint extends ChannelPosition {
  readonly unsettled: UnsettledMessages
  /** Messages ahead of the cursor that are not to be delivered, ascending. */
  readonly dropped: readonly number[]
}

/** Encodes a checkpoint, message by message. */
export class CheckpointEncoder {
  /** The header and the ranges. */
  readonly #head: Buffer
  readonly #specials: Buffer
  readonly #dropped: readonly number[]
  readonly #writtenMs: number | undefined
  #hasDueTimes = false
  #droppedCount = 0
  #headBytes = HEADER_BYTES
  #specialBytes = 0
  #rangeEnd = -1

  /**
   * @param dropped as in {@link ChannelCheckpoint}.
   * @param max the maximum number of messages to add. Overestimating is cheap, since untouched pages are not resident.
   */
  constructor(position: ChannelPosition, dropped: readonly number[], max: number) {
    this.#dropped = dropped
    this.#writtenMs = position.writtenMs
    this.#head = Buffer.allocUnsafeSlow(HEADER_BYTES + (max + 1) * RANGE_BYTES)
    this.#specials = Buffer.allocUnsafeSlow((max + dropped.length) * SPECIAL_BYTES)
    this.#head.write(MAGIC, 'latin1')
    const flags = (position.epoch << EPOCH_SHIFT) | (position.isPaused ? PAUSED : 0)
    this.#head.writeUInt32BE(flags >>> 0, CHECKED_OFFSET)
    writeUint64(this.#head, 16, position.cursor)
    writeUint64(this.#head, 24, position.absorbed)
  }

  /**
   * @param sequence larger than all before.
   * @param dueMs Unix ms; 0 if the message may be delivered at once.
   * @param attempts deliveries so far that count.
   */
  add(sequence: number, dueMs: number, attempts: number, wasDelivered = attempts > 0): void {
    if (dueMs > 0) this.#hasDueTimes = true
    if (dueMs > 0 || attempts !== 1 || !wasDelivered) {
      this.#addDropped(sequence)
      this.#addSpecial(sequence, dueMs, wasDelivered ? attempts + DELIVERED : attempts)
      return
    }
    if (sequence !== this.#rangeEnd) {
      writeUint64(this.#head, this.#headBytes, sequence)
      this.#headBytes += RANGE_BYTES
    }
    this.#rangeEnd = sequence + 1
    writeUint64(this.#head, this.#headBytes - 8, this.#rangeEnd)
  }

  /** Adds the dropped messages below `sequence`. */
  #addDropped(sequence: number): void {
    while (this.#droppedCount < this.#dropped.length) {
      const dropped = this.#dropped[this.#droppedCount]!
      if (dropped >= sequence) return
      this.#addSpecial(dropped, 0, DROPPED)
      this.#droppedCount += 1
    }
  }

  #addSpecial(sequence: number, dueMs: number, attempts: number): void {
    const at = this.#specialBytes
    writeUint64(this.#specials, at, sequence)
    writeUint64(this.#specials, at + 8, dueMs)
    this.#specials.writeUInt32BE(attempts, at + 16)
    this.#specialBytes = at + SPECIAL_BYTES
  }

  /** Returns the checkpoint in parts. Nothing can be added afterwards. */
  finish(): readonly Uint8Array[] {
    this.#addDropped(Infinity)
    if (this.#hasDueTimes && this.#writtenMs !== undefined) {
      writeUint64(this.#head, this.#headBytes, this.#writtenMs)
      writeUint64(this.#head, this.#headBytes + 8, this.#writtenMs)
      this.#headBytes += RANGE_BYTES
    }
    const head = this.#head.subarray(0, this.#headBytes)
    const specials = this.#specials.subarray(0, this.#specialBytes)
    writeUint64(head, 32, (head.length - HEADER_BYTES) / RANGE_BYTES)
    writeUint64(head, 40, specials.length / SPECIAL_BYTES)
    const crc = crc32c(specials, crc32c(head.subarray(CHECKED_OFFSET)))
    head.writeUInt32BE(crc, CRC_OFFSET)
    return [head, specials]
  }
}

export function encodeCheckpoint(checkpoint: ChannelCheckpoint): readonly Uint8Array[] {
  const { unsettled } = checkpoint
  const encoder = new CheckpointEncoder(checkpoint, checkpoint.dropped, unsettled.length)
  for (let i = 0; i < unsettled.length; i++) {
    const wasDelivered = unsettled.wasDelivered[i] === 1
    encoder.add(unsettled.sequence[i]!, unsettled.dueMs[i]!, unsettled.attempts[i]!, wasDelivered)
  }
  return encoder.finish()
}

/** Whether the bytes are an intact checkpoint. */
export function isCheckpoint(content: Buffer): boolean {
  if (content.length < HEADER_BYTES) return false
  if (content.toString('latin1', 0, MAGIC.length) !== MAGIC) return false
  if (crc32c(content.subarray(CHECKED_OFFSET)) !== content.readUInt32BE(CRC_OFFSET)) return false
  const ranges = readUint64(content, 32)
  const specials = readUint64(content, 40)
  return content.length === HEADER_BYTES + ranges * RANGE_BYTES + specials * SPECIAL_BYTES
}

/** Returns undefined if the bytes are not a checkpoint. */
export function decodeCheckpoint(content: Buffer): ChannelCheckpoint | undefined {
  if (!isCheckpoint(content)) return undefined
  const flags = content.readUInt32BE(CHECKED_OFFSET)
  const specialsStart = HEADER_BYTES + readUint64(content, 32) * RANGE_BYTES
  return {
    cursor: readUint64(content, 16),
    absorbed: readUint64(content, 24),
    isPaused: (flags & PAUSED) !== 0,
    epoch: flags >>> EPOCH_SHIFT,
    ...readWrittenMs(content, specialsStart),
    ...readMessages(content, specialsStart),
  }
}

function readWrittenMs(content: Buffer, specialsStart: number): Pick<ChannelPosition, 'writtenMs'> {
  if (specialsStart === HEADER_BYTES) return {}
  const writtenMs = readUint64(content, specialsStart - RANGE_BYTES)
  return writtenMs === readUint64(content, specialsStart - 8) ? { writtenMs } : {}
}

/** Merges the ranges and the special messages, both of which are ascending. */
function readMessages(
  content: Buffer,
  specialsStart: number,
): Pick<ChannelCheckpoint, 'unsettled' | 'dropped'> {
  const unsettled = new UnsettledMessages()
  const dropped: number[] = []
  let at = specialsStart
  let special = sequenceAt(content, at)
  const takeSpecialsBelow = (end: number): void => {
    while (special < end) {
      const attempts = content.readUInt32BE(at + 16)
      if (attempts >= DROPPED) dropped.push(special)
      else {
        const dueMs = readUint64(content, at + 8)
        unsettled.push(special, dueMs, attempts % DELIVERED, attempts >= DELIVERED)
      }
      at += SPECIAL_BYTES
      special = sequenceAt(content, at)
    }
  }
  for (let range = HEADER_BYTES; range < specialsStart; range += RANGE_BYTES) {
    const from = readUint64(content, range)
    const to = readUint64(content, range + 8)
    takeSpecialsBelow(from)
    for (let sequence = from; sequence < to; sequence++) unsettled.push(sequence, 0, 1)
  }
  takeSpecialsBelow(Infinity)
  return { unsettled, dropped }
}

function sequenceAt(content: Buffer, at: number): number {
  return at < content.length ? readUint64(content, at) : Infinity
}
