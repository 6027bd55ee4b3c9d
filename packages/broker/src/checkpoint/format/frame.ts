// Format 2: a whole checkpoint in a compact form, or the changes since the previous frame.
//
// frame   => magic("TSQC0002") crc(uint32) flags(uint32) cursor absorbed written(Unix ms) (uint64 each) previous(uint32)
//            length(uint32)*4 changed dropped held messages
// changed, dropped, held => (gap length)*
// messages => (gap state due?)*
//
// The four lengths are those of the sections, in bytes. All numbers in the sections are varints. A gap is the distance
// from the end of the previous range or message. `state` is attempts * 4, plus 2 if the message has been delivered, plus 1
// if a due time follows. `due` is twice the time from `written` until then, or twice the time since then minus 1.
//
// Bit 1 of the flags marks a frame of changes, and `previous` is then the CRC of the checkpoint or frame that it
// follows. It replaces what earlier frames say about the `changed` messages; those that it does not list are settled.
//
// `dropped` may end in the numbers of leases.ts, each as the gap of an empty range. Versions that do not know this skip them.
//
// The CRC is CRC-32C over the rest of the frame.

import { crc32c } from '@node-rs/crc32'

import { readUint64, writeUint64 } from '../../log/batch.ts'
import type { Range } from '../../log/holes.ts'
import type { Steps } from '../../base/steps.ts'
import { PartWriter, sealInSteps, VarintReader } from './bytes.ts'
import {
  type ChannelPosition,
  type CheckpointEncoder,
  CRC_OFFSET,
  FLAGS_OFFSET,
  flagsOf,
  type MessageVisitor,
  readFlags,
} from './contents.ts'
import { decodeLeases, encodeLeases, type SavedLeases } from './leases.ts'

const MAGIC = 'TSQC0002'
const PREVIOUS_OFFSET = 40
const LENGTHS_OFFSET = 44
const HEADER_BYTES = 60
const CHANGES = 2
const SECTIONS = ['changed', 'dropped', 'held', 'messages'] as const
const HAS_DUE = 1
const DELIVERED = 2
const ATTEMPT = 4
/** More than the changes of twenty million messages take. A frame that claims to lack more has a damaged header. */
const MAX_MISSING_BYTES = 2 ** 28
/** How many ranges are encoded per step. */
const STEP = 8_192

/** What makes a frame one of changes. */
export interface FrameChanges {
  /** The CRC of the checkpoint or frame that it follows. */
  readonly previous: number
  /** Ascending. */
  readonly changed: Iterable<Range>
}

export class FrameEncoder implements CheckpointEncoder {
  readonly #position: ChannelPosition
  readonly #writtenMs: number
  readonly #dropped: readonly Range[]
  readonly #changes: FrameChanges | undefined
  readonly #messages = new PartWriter()
  #end = 0

  /** @param dropped ascending. */
  constructor(position: ChannelPosition, dropped: readonly Range[], changes?: FrameChanges) {
    this.#position = position
    this.#writtenMs = position.writtenMs ?? 0
    this.#dropped = dropped
    this.#changes = changes
  }

  add(sequence: number, dueMs: number, attempts: number, wasDelivered: boolean): void {
    const messages = this.#messages
    messages.varint(sequence - this.#end)
    this.#end = sequence + 1
    messages.varint(attempts * ATTEMPT + (wasDelivered ? DELIVERED : 0) + (dueMs > 0 ? HAS_DUE : 0))
    const leftMs = dueMs - this.#writtenMs
    if (dueMs > 0) messages.varint(leftMs >= 0 ? leftMs * 2 : -leftMs * 2 - 1)
  }

  *finish(held: Iterable<Range>): Steps<readonly Uint8Array[]> {
    const changes = this.#changes
    const dropped = yield* encodeRanges(this.#dropped)
    for (const number of encodeLeases(this.#position.leases)) {
      dropped.varint(number)
      dropped.varint(0)
    }
    const sections = [
      yield* encodeRanges(changes?.changed ?? []),
      dropped,
      yield* encodeRanges(held),
      this.#messages,
    ]
    const header = Buffer.allocUnsafe(HEADER_BYTES)
    header.write(MAGIC, 'latin1')
    header.writeUInt32BE(flagsOf(this.#position) + (changes ? CHANGES : 0), FLAGS_OFFSET)
    writeUint64(header, 16, this.#position.cursor)
    writeUint64(header, 24, this.#position.absorbed)
    writeUint64(header, 32, this.#writtenMs)
    header.writeUInt32BE(changes?.previous ?? 0, PREVIOUS_OFFSET)
    for (const [i, { length }] of sections.entries()) {
      header.writeUInt32BE(length, LENGTHS_OFFSET + i * 4)
    }
    return yield* sealInSteps(header, sections)
  }
}

function* encodeRanges(ranges: Iterable<Range>): Steps<PartWriter> {
  const writer = new PartWriter()
  let end = 0
  let count = 0
  for (const [from, to] of ranges) {
    if (to <= from) continue
    writer.varint(from - end)
    writer.varint(to - from)
    end = to
    if (++count % STEP === 0) yield
  }
  return writer
}

/** An intact frame. Its bytes are borrowed. */
export class Frame {
  readonly bytes: Buffer

  private constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  /** The frame with which the bytes begin; undefined if it is incomplete or damaged. */
  static at(content: Buffer): Frame | undefined {
    if (content.toString('latin1', 0, MAGIC.length) !== MAGIC || isIncomplete(content)) {
      return undefined
    }
    const bytes = content.subarray(0, startOf(content, SECTIONS.length))
    const isIntact = crc32c(bytes.subarray(FLAGS_OFFSET)) === bytes.readUInt32BE(CRC_OFFSET)
    return isIntact ? new Frame(bytes) : undefined
  }

  /**
   * Whether the bytes are the start of a frame, as after an interrupted write. A damaged length also makes a frame look
   * incomplete. That shows in another frame after it, or in a CRC that matches once the length is corrected.
   */
  static isCutShort(content: Buffer): boolean {
    if (!MAGIC.startsWith(content.toString('latin1', 0, MAGIC.length))) return false
    if (content.length < HEADER_BYTES) return true
    if (!isIncomplete(content) || content.includes(MAGIC, HEADER_BYTES, 'latin1')) return false
    const missing = startOf(content, SECTIONS.length) - content.length
    if (missing > MAX_MISSING_BYTES) return false
    return SECTIONS.every((_, index) => {
      const at = LENGTHS_OFFSET + index * 4
      const length = content.readUInt32BE(at) - missing
      if (length < 0) return true
      const corrected = Buffer.from(content)
      corrected.writeUInt32BE(length, at)
      return Frame.at(corrected) === undefined
    })
  }

  /** The CRC of what it follows; undefined for a whole checkpoint. */
  get previous(): number | undefined {
    const hasChanges = (this.bytes.readUInt32BE(FLAGS_OFFSET) & CHANGES) !== 0
    return hasChanges ? this.bytes.readUInt32BE(PREVIOUS_OFFSET) : undefined
  }

  get position(): ChannelPosition {
    const { bytes } = this
    const writtenMs = readUint64(bytes, 32)
    const position = { cursor: readUint64(bytes, 16), absorbed: readUint64(bytes, 24) }
    return { ...position, ...readFlags(bytes), ...(writtenMs === 0 ? {} : { writtenMs }) }
  }

  get leases(): SavedLeases | undefined {
    const numbers: number[] = []
    for (const reader = this.#reader('dropped'); reader.hasMore;) {
      const gap = reader.next()
      if (reader.next() === 0) numbers.push(gap)
    }
    return decodeLeases(numbers)
  }

  /** The size of each section in bytes. */
  get sectionBytes(): Record<string, number> {
    const lengthOf = (index: number): number => this.bytes.readUInt32BE(LENGTHS_OFFSET + index * 4)
    return Object.fromEntries(SECTIONS.map((name, index) => [name, lengthOf(index)]))
  }

  forEachRange(
    section: 'changed' | 'dropped' | 'held',
    visit: (from: number, to: number) => void,
  ): void {
    const reader = this.#reader(section)
    for (let end = 0; reader.hasMore;) {
      const from = end + reader.next()
      const length = reader.next()
      end = from + length
      if (length > 0) visit(from, end)
    }
  }

  forEachMessage(visit: MessageVisitor): void {
    const writtenMs = readUint64(this.bytes, 32)
    const reader = this.#reader('messages')
    for (let end = 0; reader.hasMore;) {
      const sequence = end + reader.next()
      end = sequence + 1
      const state = reader.next()
      let dueMs = 0
      if ((state & HAS_DUE) !== 0) {
        const due = reader.next()
        dueMs = writtenMs + (due % 2 === 0 ? due / 2 : -(due + 1) / 2)
      }
      visit(sequence, dueMs, Math.floor(state / ATTEMPT), (state & DELIVERED) !== 0)
    }
  }

  #reader(section: (typeof SECTIONS)[number]): VarintReader {
    const { bytes } = this
    const index = SECTIONS.indexOf(section)
    return new VarintReader(bytes.subarray(startOf(bytes, index), startOf(bytes, index + 1)))
  }
}

function isIncomplete(frame: Buffer): boolean {
  return frame.length < HEADER_BYTES || frame.length < startOf(frame, SECTIONS.length)
}

/** Where the section with this index begins. */
function startOf(frame: Buffer, index: number): number {
  let start = HEADER_BYTES
  for (let i = 0; i < index; i++) start += frame.readUInt32BE(LENGTHS_OFFSET + i * 4)
  return start
}
