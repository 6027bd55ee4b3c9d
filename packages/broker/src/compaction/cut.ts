import { BATCH_HEADER_BYTES, isBatchCompacted, writeBatchHeader } from '../log/batch.ts'
import type { OpenFiles } from '../log/disk/open-files.ts'
import type { Segment } from '../log/disk/segment.ts'
import { framesBytes } from '../log/memory/tail.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import type { LiveMessages } from './live-messages.ts'
import { visitBatch } from './live-runs.ts'

/** The unit in which file systems typically allocate. */
export const BLOCK_BYTES = 4_096
/** A write within one sector is atomic, even in a power cut. */
const SECTOR_BYTES = 512
/** Shortening a batch changes only this much of its header: the CRC, the length and the count. */
const CHANGED_BYTES = 16
/**
 * The most that a move in place copies. The copies must fit into the write buffer of `Rewrite`,
 * and each run of live messages takes a sync.
 */
const MAX_IN_PLACE = { bytes: 128 * 1024, runs: 32 }
/**
 * The most that a move via the end copies. Each run takes two syncs. With a fifth of the messages
 * live, this many runs free enough for XFS to create files again.
 */
const MAX_VIA_END = { ...MAX_IN_PLACE, runs: 256 }

/** A place at which a segment can be truncated, once the live messages after it are copied. */
export interface Cut {
  /** The first message that is cut off, and its offset in the file. */
  readonly sequence: number
  readonly offset: number
  /** The size of the copies of the live messages after the cut. */
  readonly liveBytes: number
  /** How many batches the copies take: one for each run of consecutive live messages. */
  readonly runs: number
  /** The offset of the batch that the cut divides. Undefined for a cut between two batches. */
  readonly batchOffset?: number
}

/** A segment, as the searches for a cut see it. */
export interface SegmentCuts {
  readonly bytes: number
  /** The possible cuts, last first. A search stops as early as it can, since each takes a read. */
  fromEnd(): Iterable<Cut>
}

/**
 * Finds the next cut on the way to freeing the most space, copying at most `roomBytes` to a new
 * segment. The cut removes either whole batches or a part of the last batch, since each of these
 * takes one atomic write.
 *
 * @param mayShorten whether a batch's header may be overwritten.
 */
export function findCut(
  segment: SegmentCuts,
  roomBytes: number,
  mayShorten: boolean,
): Cut | undefined {
  let best: Cut | undefined
  let bestGain = 0
  let betweenBatches: Cut | undefined
  for (const cut of segment.fromEnd()) {
    const { offset, liveBytes, batchOffset } = cut
    if (liveBytes > roomBytes || offset === 0) break
    if (batchOffset === undefined) betweenBatches = cut
    else if (!mayShorten || !canShorten(batchOffset)) continue
    else if (betweenBatches && !fitsAfter(segment, betweenBatches, cut, roomBytes)) continue
    const gain = gainOf(segment, cut)
    // A cut may copy at most three times as much as it frees, like an urgent rewrite.
    if (gain <= bestGain || 3 * gain < blocksOf(liveBytes)) continue
    best = betweenBatches ?? cut
    bestGain = gain
  }
  return best
}

/**
 * Finds a cut that needs no free space: the finished batches that follow the cut are large enough
 * to be overwritten with copies of all later live messages.
 */
export function findCutInPlace(segment: SegmentCuts): Cut | undefined {
  let best: Cut | undefined
  /** The start of the nearest batch with a live message. */
  let nextLive = { offset: segment.bytes, liveBytes: 0, runs: 0 }
  for (const cut of segment.fromEnd()) {
    if (cut.liveBytes > MAX_IN_PLACE.bytes || cut.runs > MAX_IN_PLACE.runs || cut.offset === 0)
      break
    if (cut.batchOffset !== undefined) continue
    // A scan ignores an original batch once a copy of its first run precedes it. So a batch with
    // several runs would lose the others in a crash.
    if (cut.runs > nextLive.runs + 1) break
    if (cut.liveBytes > nextLive.liveBytes) nextLive = cut
    else if (cut.offset + cut.liveBytes <= nextLive.offset) best = cut
  }
  return best
}

/**
 * Finds the cut that frees the most if its live messages, at most `roomBytes`, are first copied to
 * the end of the same file. The cut may be within any batch.
 */
export function findCutViaEnd(segment: SegmentCuts, roomBytes: number): Cut | undefined {
  let best: Cut | undefined
  let fewestBlocks = blocksOf(segment.bytes)
  for (const cut of segment.fromEnd()) {
    const { offset, liveBytes, runs, batchOffset } = cut
    if (
      liveBytes > Math.min(roomBytes, MAX_VIA_END.bytes) ||
      runs > MAX_VIA_END.runs ||
      offset === 0
    )
      break
    if (liveBytes === 0 || (batchOffset !== undefined && !canShorten(batchOffset))) continue
    // Unlike those of a split, the copies end up in the same file, and fill the block of the cut.
    const blocks = blocksOf(offset + liveBytes)
    if (blocks >= fewestBlocks) continue
    best = cut
    fewestBlocks = blocks
  }
  return best
}

/**
 * Whether a cut still has room once the cut that must precede it is made. The copies of that first
 * cut get a file of their own, which may take a block more than the cut frees.
 */
function fitsAfter(segment: SegmentCuts, first: Cut, cut: Cut, roomBytes: number): boolean {
  return cut.liveBytes - first.liveBytes <= roomBytes + gainOf(segment, first) * BLOCK_BYTES
}

/** How many blocks a split frees, less those that the copies take. */
function gainOf(segment: SegmentCuts, { offset, liveBytes }: Cut): number {
  return blocksOf(segment.bytes) - blocksOf(offset) - blocksOf(liveBytes)
}

function canShorten(batchOffset: number): boolean {
  return (batchOffset % SECTOR_BYTES) + CHANGED_BYTES <= SECTOR_BYTES
}

export function blocksOf(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES)
}

/**
 * The start of each batch and the end of each run of live messages, last first.
 *
 * @throws file system errors, and for damage.
 */
export function* cutsFromEnd(open: OpenFiles, segment: Segment, live: LiveMessages): Iterable<Cut> {
  let bytesAfter = 0
  let runsAfter = 0
  for (let index = segment.indexEntryCount - 1; index >= 0; index--) {
    const { firstSequence, endSequence, fromByte, toByte } = segment.blockAt(index)
    if (index > 0 && live.next(firstSequence) >= endSequence) {
      yield { sequence: firstSequence, offset: fromByte, liveBytes: bytesAfter, runs: runsAfter }
      continue
    }
    const { descriptor } = open.use(segment.file, 'read')
    const range = { fromByte, fileBytes: toByte, lowestSequence: firstSequence }
    const scanner = new BatchScanner(open.files, descriptor, { checkFrames: true, ...range })
    const found: [
      place: Omit<Cut, 'liveBytes' | 'runs'>,
      bytesBefore: number,
      runsBefore: number,
    ][] = []
    let bytes = 0
    let runs = 0
    while (scanner.next() && scanner.isUnbroken) {
      const batchOffset = scanner.offset
      const toFileOffset = batchOffset + BATCH_HEADER_BYTES - scanner.frames().byteOffset
      found.push([{ sequence: scanner.header.firstSequence, offset: batchOffset }, bytes, runs])
      visitBatch(scanner, live, {
        live(run, frames) {
          runs += 1
          bytes += BATCH_HEADER_BYTES + frames.length
          const offset = toFileOffset + frames.byteOffset + frames.length
          const sequence = run.firstSequence + run.count
          if (offset < scanner.validEnd)
            found.push([{ sequence, offset, batchOffset }, bytes, runs])
        },
      })
    }
    if (!scanner.isUnbroken) throw new Error(`corrupt data in bytes ${fromByte}-${toByte}`)
    bytesAfter += bytes
    runsAfter += runs
    for (const [place, bytesBefore, runsBefore] of found.toReversed()) {
      yield { ...place, liveBytes: bytesAfter - bytesBefore, runs: runsAfter - runsBefore }
    }
  }
}

/**
 * Overwrites the header of a batch, so that the batch ends before `sequence`.
 *
 * @throws file system errors.
 */
export function shortenBatch(
  open: OpenFiles,
  segment: Segment,
  batchOffset: number,
  sequence: number,
): void {
  const { files } = open
  const { descriptor } = open.use(segment.file, 'update')
  const scanner = new BatchScanner(files, descriptor, { checkFrames: true, fromByte: batchOffset })
  if (!scanner.next() || !scanner.isUnbroken) throw new Error(`corrupt data at byte ${batchOffset}`)
  const kept = { ...scanner.header, count: sequence - scanner.header.firstSequence }
  const frames = scanner.frames().subarray(0, framesBytes(scanner.frames(), 0, kept.count))
  const header = Buffer.alloc(BATCH_HEADER_BYTES)
  files.read(descriptor, header, header.length, batchOffset)
  writeBatchHeader(header, 0, frames, kept, kept.skipped, isBatchCompacted(header))
  if (files.writevAt!(descriptor, [header.subarray(0, CHANGED_BYTES)], batchOffset) < CHANGED_BYTES)
    throw new Error(`short write at byte ${batchOffset}`)
}
