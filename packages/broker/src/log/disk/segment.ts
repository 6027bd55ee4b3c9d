import path from 'node:path'

import { crc32c } from '@node-rs/crc32'
import { isMissing } from '@tsq/protocol/system-errors'

import { countUpTo } from '../../base/sorted.ts'
import { type BatchHeader, readUint64, writeUint64 } from '../batch.ts'
import type { LogFiles } from '../files.ts'
import { Holes } from '../holes.ts'
import { publishedMsAt } from '../reading/frame-time.ts'
import { BatchScanner, type Damage, type ScanRange } from '../reading/scan.ts'

/** The minimum distance between two index entries. */
export const INDEX_EVERY_BYTES = 64 * 1024
const SEGMENT_SUFFIX = '.log'
const INDEX_SUFFIX = '.index'
/** Added to the name of a file that is being removed. */
export const GONE_SUFFIX = '.gone'
/** Added to the name of a segment that compaction is still writing. */
export const DRAFT_SUFFIX = '.compacting'
const NAME = /^(\d{16})\.log$/

// index => magic("TSQI0001") crc(uint32) gaps(uint32) end-sequence bytes deferred-batches entries(uint64 each)
//          (sequence(uint64) offset(uint64))*     entries
//          (from(uint64) to(uint64))*             gaps: sequence numbers without a message
const INDEX_MAGIC = 'TSQI0001'
const INDEX_GAPS_OFFSET = 12
/** Added to the gap count if the segment is doubtful. */
const DOUBTFUL = 2 ** 31
const INDEX_CHECKED_OFFSET = 16
const INDEX_HEADER_BYTES = 48
const INDEX_PAIR_BYTES = 16

/** The batches from one index entry to the next. Ends are exclusive. */
export interface IndexBlock {
  readonly firstSequence: number
  readonly endSequence: number
  readonly fromByte: number
  readonly toByte: number
}

/** One file of a topic's log: consecutive batches, in a file named after the first sequence number. */
export class Segment {
  file: string
  indexFile: string
  readonly firstSequence: number
  /** Sequence number after the last message. */
  endSequence: number
  bytes = 0
  /** Where the file's padding ends (`padding.ts`). It has none unless this is above `bytes`. */
  paddedBytes = 0
  /** How many batches are deferred. A segment without any need not be searched for deferred messages. */
  deferredBatches = 0
  /** Bytes that readers skip, because the file is gone. */
  readonly unreadable = new Holes()
  /** When it was last verified that its name leads to the open file. */
  checkedAtMs = -Infinity
  /** Whether the file's name is durable.  */
  isNameSynced = false
  /** When its first message was published, in Unix ms; 0 while that is not known (see `LogTimes`). */
  oldestMs = 0
  /** The latest time at which one of its batches was published, likewise. */
  newestMs = 0
  /** Whether publish times never decrease. False after the clock was set back, or for imported messages. */
  isInOrder = true
  /** Whether a sync failed, so that data that is readable now may be lost in a power cut. Recorded in the index. */
  isDoubtful = false
  /** Whether a write or sync found that another program has taken content from the file. */
  isTruncated = false
  /** Whether it was deleted, or replaced by compaction. Its file name may belong to another segment then. */
  isRemoved = false
  /** Sequence numbers that were skipped on purpose; ends are exclusive. */
  readonly gaps: [from: number, to: number][] = []
  readonly #sequences: number[] = []
  readonly #offsets: number[] = []
  #skipped = 0

  constructor(folder: string, firstSequence: number) {
    const stem = path.join(folder, segmentStem(firstSequence))
    this.file = stem + SEGMENT_SUFFIX
    this.indexFile = stem + INDEX_SUFFIX
    this.firstSequence = firstSequence
    this.endSequence = firstSequence
  }

  /** Adds a batch that has been written at the end of the file. */
  addBatch(
    bytes: number,
    { firstSequence, count, dueMs }: Pick<BatchHeader, 'firstSequence' | 'count' | 'dueMs'>,
    skipped: number,
  ): void {
    const last = this.#offsets.length - 1
    if (last === -1 || this.bytes - this.#offsets[last]! >= INDEX_EVERY_BYTES) {
      this.#sequences.push(firstSequence)
      this.#offsets.push(this.bytes)
    }
    this.bytes += bytes
    this.endSequence = firstSequence + count
    if (dueMs !== 0) this.deferredBatches += 1
    if (skipped > 0) this.gaps.push([firstSequence - skipped, firstSequence])
    this.#skipped += skipped
  }

  get messageCount(): number {
    return this.endSequence - this.firstSequence - this.#skipped
  }

  /** Records the publish time of the last batch added. */
  recordPublishTime(publishedMs: number): void {
    if (this.oldestMs === 0) this.oldestMs = publishedMs
    if (publishedMs < this.newestMs) this.isInOrder = false
    else this.newestMs = publishedMs
  }

  /** For a file without a valid batch. The segment represents the lost messages until all channels have passed them. */
  coverUnreadable(bytes: number, endSequence: number): void {
    this.bytes = bytes
    this.endSequence = endSequence
  }

  get hasUnreadable(): boolean {
    return this.unreadable.nextFrom(0) !== Infinity
  }

  /** Whether nothing in the file can be read. */
  get isLost(): boolean {
    return this.bytes > 0 && this.unreadable.skip(0) >= this.bytes
  }

  /** The end of the contiguous readable bytes from `offset` on. */
  readableEnd(offset: number): number {
    return Math.min(this.bytes, this.unreadable.nextFrom(offset))
  }

  /** The byte range to scan for the messages `sequence`…`end` (exclusive). It may include a few more. */
  rangeFrom(sequence: number, end = Infinity): ScanRange {
    const next = this.#sequences.findIndex((first) => first >= end)
    return {
      fromByte: this.offsetBefore(sequence),
      fileBytes: next === -1 ? this.bytes : this.#offsets[next]!,
      lowestSequence: this.firstSequence,
      unreadable: this.unreadable,
    }
  }

  /** Where to start reading for a message: the offset of a batch that begins with it or before it. */
  offsetBefore(sequence: number): number {
    return this.#offsets[countUpTo(this.#sequences, sequence) - 1] ?? this.#offsets[0] ?? 0
  }

  blockAt(index: number): IndexBlock {
    return {
      firstSequence: index === 0 ? this.firstSequence : this.#sequences[index]!,
      endSequence: this.#sequences[index + 1] ?? this.endSequence,
      fromByte: index === 0 ? 0 : this.#offsets[index]!,
      toByte: this.#offsets[index + 1] ?? this.bytes,
    }
  }

  blockOf(sequence: number): IndexBlock {
    return this.blockAt(Math.max(countUpTo(this.#sequences, sequence) - 1, 0))
  }

  /** About how many bytes the messages below `sequence` take, interpolated between index entries. */
  bytesBelow(sequence: number): number {
    if (sequence <= this.firstSequence) return 0
    if (sequence >= this.endSequence) return this.bytes
    const block = this.blockOf(sequence)
    const { firstSequence, endSequence, fromByte, toByte } = block
    return (
      fromByte + ((toByte - fromByte) * (sequence - firstSequence)) / (endSequence - firstSequence)
    )
  }

  /** The inverse of {@link bytesBelow}, rounded up. */
  sequenceAtByte(offset: number): number {
    const block = this.blockAt(Math.max(countUpTo(this.#offsets, offset) - 1, 0))
    const { firstSequence, endSequence, fromByte, toByte } = block
    return (
      firstSequence +
      Math.ceil(((endSequence - firstSequence) * (offset - fromByte)) / (toByte - fromByte))
    )
  }

  get indexEntryCount(): number {
    return this.#offsets.length
  }

  /** The byte offset of an index entry. */
  indexOffsetAt(index: number): number {
    return this.#offsets[index]!
  }

  writeIndex(files: LogFiles, sync: boolean): void {
    files.replace(this.indexFile, this.#encodeIndex(), sync)
  }

  /** Whether {@link writeIndex} is known to change nothing. */
  hasCurrentIndex(files: LogFiles): boolean {
    try {
      return files.readWhole(this.indexFile)?.equals(this.#encodeIndex()) === true
    } catch {
      return false
    }
  }

  #encodeIndex(): Buffer {
    const entries = this.#sequences.length
    const pairs = entries + this.gaps.length
    const content = Buffer.alloc(INDEX_HEADER_BYTES + pairs * INDEX_PAIR_BYTES)
    content.write(INDEX_MAGIC, 'latin1')
    content.writeUInt32BE(this.gaps.length + (this.isDoubtful ? DOUBTFUL : 0), INDEX_GAPS_OFFSET)
    writeUint64(content, 16, this.endSequence)
    writeUint64(content, 24, this.bytes)
    writeUint64(content, 32, this.deferredBatches)
    writeUint64(content, 40, entries)
    for (let i = 0; i < pairs; i++) {
      const at = INDEX_HEADER_BYTES + i * INDEX_PAIR_BYTES
      const [first, second] = this.gaps[i - entries] ?? [this.#sequences[i]!, this.#offsets[i]!]
      writeUint64(content, at, first)
      writeUint64(content, at + 8, second)
    }
    content.writeUInt32BE(crc32c(content.subarray(INDEX_CHECKED_OFFSET)), INDEX_MAGIC.length)
    return content
  }

  /** Moves the files, which must be closed, into another folder on the same file system. Replaces what is there. */
  moveTo(files: LogFiles, folder: string): void {
    const { file, indexFile } = new Segment(folder, this.firstSequence)
    files.rename(this.file, file)
    try {
      files.rename(this.indexFile, indexFile)
    } catch (error) {
      // A missing index is rebuilt on demand. A stale one at the target is rejected, since it names another length.
      if (!isMissing(error)) throw error
    }
    this.file = file
    this.indexFile = indexFile
  }

  /** How long the file was when its index was written; undefined if the index is missing or damaged. */
  indexedBytes(files: Pick<LogFiles, 'readWhole'>): number | undefined {
    const content = this.#readValidIndex(files)
    return content && readUint64(content, 24)
  }

  #readValidIndex(files: Pick<LogFiles, 'readWhole'>): Buffer | undefined {
    const content = files.readWhole(this.indexFile)
    if (content === undefined || content.length < INDEX_HEADER_BYTES) return undefined
    if (content.toString('latin1', 0, INDEX_MAGIC.length) !== INDEX_MAGIC) return undefined
    const crc = crc32c(content.subarray(INDEX_CHECKED_OFFSET))
    if (crc !== content.readUInt32BE(INDEX_MAGIC.length)) return undefined
    const pairs = readUint64(content, 40) + gapsIn(content)
    if (content.length !== INDEX_HEADER_BYTES + pairs * INDEX_PAIR_BYTES) return undefined
    this.isDoubtful = content.readUInt32BE(INDEX_GAPS_OFFSET) >= DOUBTFUL
    return content
  }

  /** Fills the segment from its index file. Returns false if that is missing, damaged, or for another length. */
  readIndex(files: Pick<LogFiles, 'readWhole'>, fileBytes: number): boolean {
    const content = this.#readValidIndex(files)
    if (content === undefined || readUint64(content, 24) !== fileBytes) return false
    const entries = readUint64(content, 40)
    const pairs = entries + gapsIn(content)
    this.endSequence = readUint64(content, 16)
    this.bytes = fileBytes
    this.deferredBatches = readUint64(content, 32)
    for (let i = 0; i < pairs; i++) {
      const at = INDEX_HEADER_BYTES + i * INDEX_PAIR_BYTES
      const first = readUint64(content, at)
      const second = readUint64(content, at + 8)
      if (i >= entries) {
        this.gaps.push([first, second])
        this.#skipped += second - first
        continue
      }
      this.#sequences.push(first)
      this.#offsets.push(second)
    }
    return true
  }

  /**
   * Fills the segment by scanning its batches. Without `checkFrames`, CRCs are checked only if the headers don't add
   * up. Returns the damaged parts. If the damage is at the end of the file, `bytes` excludes it.
   */
  scan(files: LogFiles, descriptor: number, checkFrames: boolean): readonly Damage[] {
    this.#sequences.length = 0
    this.#offsets.length = 0
    this.gaps.length = 0
    this.#skipped = 0
    this.bytes = 0
    this.deferredBatches = 0
    this.oldestMs = 0
    this.newestMs = 0
    this.isInOrder = true
    const { firstSequence: lowestSequence, unreadable } = this
    const scanner = new BatchScanner(files, descriptor, { checkFrames, lowestSequence, unreadable })
    while (scanner.next()) {
      this.bytes = scanner.offset
      const { header } = scanner
      this.addBatch(scanner.validEnd - scanner.offset, header, header.skipped)
      if (checkFrames) this.recordPublishTime(publishedMsAt(scanner.frames(), 0))
    }
    const isTrusted =
      scanner.isUnbroken && isLastBatchValid(files, descriptor, scanner.offset, unreadable)
    if (!checkFrames && !isTrusted) return this.scan(files, descriptor, true)
    return scanner.damages
  }
}

function gapsIn(index: Buffer): number {
  return index.readUInt32BE(INDEX_GAPS_OFFSET) % DOUBTFUL
}

/** No header follows the last batch to confirm it, so its CRC is checked. */
function isLastBatchValid(
  files: LogFiles,
  descriptor: number,
  fromByte: number,
  unreadable: Holes,
): boolean {
  const scanner = new BatchScanner(files, descriptor, { checkFrames: true, fromByte, unreadable })
  return scanner.next() && scanner.damages.length === 0
}

/** The first sequence number in a segment with this file name; undefined if it is not a segment's name. */
export function parseSegmentName(name: string): number | undefined {
  const match = NAME.exec(name)
  return match === null ? undefined : Number(match[1])
}

/** Like {@link parseSegmentName}, for the name of an index. */
export function parseIndexName(name: string): number | undefined {
  if (!name.endsWith(INDEX_SUFFIX)) return undefined
  return parseSegmentName(name.slice(0, -INDEX_SUFFIX.length) + SEGMENT_SUFFIX)
}

function segmentStem(firstSequence: number): string {
  return String(firstSequence).padStart(16, '0')
}
