// Format 1, which every release reads.
//
// checkpoint => magic("TSQC0001") crc(uint32) flags(uint32) cursor absorbed ranges specials (uint64 each)
//               (from(uint64) to(uint64))*                            unsettled, delivered once
//               (sequence(uint64) due(uint64, Unix ms) attempts(uint32))*  unsettled, with a due time or other attempts
//
// In a special's attempts, bit 31 marks a dropped message ahead of the cursor, and bit 30 a message that has been
// delivered. Versions that do not know these bits deliver the message.
//
// The ranges after the empty range (0, 0) are held messages. Versions that do not know this count one delivery of them.
//
// If there are due times, the last range is empty: both its ends are the time of writing, in Unix ms. Versions that do not
// know this skip it.
//
// The first ranges may hold the numbers of leases.ts, two each: (2^52 + first, 1 + second). They end before they begin, so
// versions that do not know this skip them.
//
// The CRC is CRC-32C over everything that follows it.

import { crc32c } from '@node-rs/crc32'

import { SequenceSet } from '../../window/sequence-set.ts'
import { readUint64, writeUint64 } from '../../log/batch.ts'
import type { Range } from '../../log/holes.ts'
import type { Steps } from '../../base/steps.ts'
import { PartWriter, sealInSteps } from './bytes.ts'
import {
  type ChannelPosition,
  type CheckpointEncoder,
  CRC_OFFSET,
  FLAGS_OFFSET,
  flagsOf,
  type MessageVisitor,
  readFlags,
  type SavedChannel,
} from './contents.ts'
import { decodeLeases, encodeLeases } from './leases.ts'

const MAGIC = 'TSQC0001'
const HEADER_BYTES = 48
const RANGE_BYTES = 16
const SPECIAL_BYTES = 20
const DROPPED = 2 ** 31
const DELIVERED = 2 ** 30
const LEASE_MARK = 2 ** 52
/** How many ranges or dropped messages are encoded per step. */
const STEP = 8_192

export class PlainEncoder implements CheckpointEncoder {
  readonly #position: ChannelPosition
  readonly #ranges = new PartWriter()
  readonly #specials = new PartWriter()
  readonly #dropped: Iterator<number, undefined>
  #nextDropped: number
  #hasDueTimes = false
  /** The last range, which is not written yet because it may grow. */
  #from = 0
  #to = 0

  /** @param dropped ascending. */
  constructor(position: ChannelPosition, dropped: readonly Range[]) {
    this.#position = position
    this.#dropped = sequencesIn(dropped)
    this.#nextDropped = this.#dropped.next().value ?? Infinity
    const numbers = encodeLeases(position.leases)
    for (let i = 0; i < numbers.length; i += 2) {
      this.#writeRange(LEASE_MARK + numbers[i]!, 1 + (numbers[i + 1] ?? 0))
    }
  }

  add(sequence: number, dueMs: number, attempts: number, wasDelivered: boolean): void {
    if (dueMs > 0) this.#hasDueTimes = true
    if (dueMs === 0 && attempts === 1 && wasDelivered) {
      this.#addRange(sequence, sequence + 1)
      return
    }
    while (this.#nextDropped < sequence) this.#addDropped()
    this.#addSpecial(sequence, dueMs, wasDelivered ? attempts + DELIVERED : attempts)
  }

  *finish(held: Iterable<Range>): Steps<readonly Uint8Array[]> {
    for (let count = 1; this.#nextDropped < Infinity; count++) {
      this.#addDropped()
      if (count % STEP === 0) yield
    }
    this.#endRange()
    let count = 0
    for (const [from, to] of held) {
      if (count === 0) this.#writeRange(0, 0)
      this.#addRange(from, to)
      if (++count % STEP === 0) yield
    }
    this.#endRange()
    const { cursor, absorbed, writtenMs } = this.#position
    if (this.#hasDueTimes && writtenMs !== undefined) this.#writeRange(writtenMs, writtenMs)
    const header = Buffer.allocUnsafe(HEADER_BYTES)
    header.write(MAGIC, 'latin1')
    header.writeUInt32BE(flagsOf(this.#position), FLAGS_OFFSET)
    writeUint64(header, 16, cursor)
    writeUint64(header, 24, absorbed)
    writeUint64(header, 32, this.#ranges.length / RANGE_BYTES)
    writeUint64(header, 40, this.#specials.length / SPECIAL_BYTES)
    return yield* sealInSteps(header, [this.#ranges, this.#specials])
  }

  #addRange(from: number, to: number): void {
    if (from !== this.#to) {
      this.#endRange()
      this.#from = from
    }
    this.#to = to
  }

  #endRange(): void {
    if (this.#from < this.#to) this.#writeRange(this.#from, this.#to)
    this.#from = this.#to
  }

  #writeRange(from: number, to: number): void {
    this.#ranges.uint64(from)
    this.#ranges.uint64(to)
  }

  #addDropped(): void {
    this.#addSpecial(this.#nextDropped, 0, DROPPED)
    this.#nextDropped = this.#dropped.next().value ?? Infinity
  }

  #addSpecial(sequence: number, dueMs: number, attempts: number): void {
    this.#specials.uint64(sequence)
    this.#specials.uint64(dueMs)
    this.#specials.uint32(attempts)
  }
}

function* sequencesIn(ranges: readonly Range[]): Generator<number, undefined> {
  for (const [from, to] of ranges) for (let at = from; at < to; at++) yield at
}

/** The length of the intact checkpoint in format 1 with which the bytes begin; 0 if there is none. */
export function plainLength(content: Buffer): number {
  if (content.length < HEADER_BYTES || content.toString('latin1', 0, MAGIC.length) !== MAGIC)
    return 0
  const ranges = readUint64(content, 32)
  const length = HEADER_BYTES + ranges * RANGE_BYTES + readUint64(content, 40) * SPECIAL_BYTES
  if (length > content.length) return 0
  const crc = crc32c(content.subarray(FLAGS_OFFSET, length))
  return crc === content.readUInt32BE(CRC_OFFSET) ? length : 0
}

/** @param content intact, and nothing else. It is borrowed as long as the result is used. */
export function readPlain(content: Buffer): SavedChannel {
  const specialsStart = HEADER_BYTES + readUint64(content, 32) * RANGE_BYTES
  const held = new SequenceSet()
  const dropped = new SequenceSet()
  const leaseNumbers: number[] = []
  let heldStart = specialsStart
  let writtenMs: number | undefined
  for (let at = HEADER_BYTES; at < specialsStart; at += RANGE_BYTES) {
    const from = readUint64(content, at)
    const to = readUint64(content, at + 8)
    if (to === 0) heldStart = at
    else if (from > to) leaseNumbers.push(from - LEASE_MARK, to - 1)
    else if (from === to) writtenMs = from
    else if (at > heldStart) held.addRange(from, to)
  }
  for (let at = specialsStart; at < content.length; at += SPECIAL_BYTES) {
    if (content.readUInt32BE(at + 16) >= DROPPED) dropped.add(readUint64(content, at))
  }
  const forEach = (visit: MessageVisitor): void => {
    for (let at = HEADER_BYTES; at < heldStart; at += RANGE_BYTES) {
      const to = readUint64(content, at + 8)
      for (let sequence = readUint64(content, at); sequence < to; sequence++) {
        visit(sequence, 0, 1, true)
      }
    }
    for (let at = specialsStart; at < content.length; at += SPECIAL_BYTES) {
      const attempts = content.readUInt32BE(at + 16)
      if (attempts >= DROPPED) continue
      const dueMs = readUint64(content, at + 8)
      visit(readUint64(content, at), dueMs, attempts % DELIVERED, attempts >= DELIVERED)
    }
  }
  const leases = decodeLeases(leaseNumbers)
  return {
    cursor: readUint64(content, 16),
    absorbed: readUint64(content, 24),
    ...readFlags(content),
    ...(writtenMs === undefined ? {} : { writtenMs }),
    ...(leases && { leases }),
    held,
    dropped,
    forEach,
  }
}
