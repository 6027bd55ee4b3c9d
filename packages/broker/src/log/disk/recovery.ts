import path from 'node:path'

import { isReadOnly } from '@tsq/protocol/system-errors'

import { type LogFiles, unreadable } from '../files.ts'
import type { Holes } from '../holes.ts'
import { findPadding } from './padding.ts'
import { DRAFT_SUFFIX, GONE_SUFFIX, parseSegmentName, Segment } from './segment.ts'
import { findUnfinishedCut, isSuperseded } from './superseded.ts'
import { findMissing, readMissing, readMissingEnd } from '../removed/missing-segments.ts'

/** An upper bound on the sequence numbers that a process assigns ahead of its writes, and so on those lost in a crash. */
const MAX_LOST = 2 ** 22
/** After this many consecutive unclean shutdowns, ranges of sequence numbers are reused. */
const RANGES = 32
/** No lost message can have had a sequence number further than this beyond the end of the log. */
export const MAX_LOST_DISTANCE = (2 * RANGES + 4) * MAX_LOST

/** A problem found in a segment, for the log and for `tsq check`. */
export interface RecoveryNote {
  readonly file: string
  readonly fromByte: number
  readonly toByte: number
  /** `cut`: a torn tail, which was truncated. `skipped`: damage followed by valid batches, which stays in the file. */
  readonly what: 'cut' | 'skipped'
}

export interface Recovered {
  /** Ascending. */
  readonly segments: Segment[]
  readonly notes: readonly RecoveryNote[]
  /** The segments of which only the index is left, and the ends of truncated ones. */
  readonly missing: readonly Segment[]
  /** All files that were in the folder. */
  readonly names: readonly string[]
}

/**
 * Opens the segments in a folder. The last one may be torn, so it is read completely. For the others the index is
 * enough, or the headers of their batches if there is no index. Sequence numbers without a message are added to
 * `holes`.
 *
 * A torn tail and padding are truncated. Damage that is followed by valid batches is skipped. The files of an
 * interrupted compaction are removed, or its split is completed. Nothing else is changed.
 *
 * @throws file system errors. An error says nothing about a file's content, so no segment is skipped for one.
 */
export function recoverSegments(files: LogFiles, folder: string, holes: Holes): Recovered {
  const firsts: number[] = []
  const names = files.list(folder)
  for (const name of names) {
    const first = parseSegmentName(name)
    if (first !== undefined) firsts.push(first)
    else if (name.endsWith(DRAFT_SUFFIX)) tidyUp(() => files.remove(path.join(folder, name)))
    else if (name.endsWith(GONE_SUFFIX)) files.removeLater(path.join(folder, name), () => undefined)
  }
  firsts.sort((a, b) => a - b)
  const segments: Segment[] = []
  const notes: RecoveryNote[] = []
  const missingEnds: Segment[] = []
  const indexed = findMissing(files, folder, names, firsts)
  for (const [i, first] of firsts.entries()) {
    const segment = new Segment(folder, first)
    const previous = segments.at(-1)
    if (previous !== undefined && reading(previous, () => isSuperseded(files, first, previous))) {
      tidyUp(() => {
        // A crashed process may not have synced the name of the file that replaces it.
        files.syncFolder(folder)
        removeFiles(files, segment)
      })
      continue
    }
    const isTruncated = reading(segment, () => openSegment(files, segment, firsts[i + 1], notes))
    if (segment.bytes === 0) {
      const emptied = readMissing(files, folder, first)
      if (emptied !== undefined) indexed.push(emptied)
      tidyUp(() => removeFiles(files, segment))
      continue
    }
    const missingEnd = isTruncated ? readMissingEnd(files, segment, firsts[i + 1]) : undefined
    if (missingEnd !== undefined) missingEnds.push(missingEnd)
    if (previous !== undefined) completeSplit(files, previous, segment, notes)
    if (previous !== undefined) holes.add(previous.endSequence, first)
    holes.addSorted(segment.gaps)
    segments.push(segment)
  }
  // A power cut can leave the index of a segment that compaction has merged into an earlier one.
  const missing = indexed.filter(
    ({ firstSequence: first }) =>
      !segments.some((one) => one.firstSequence <= first && first < one.endSequence),
  )
  return { segments, notes, missing: [...missing, ...missingEnds], names }
}

/** Names the segment in the errors of `read`. */
function reading<T>({ file }: Segment, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw unreadable(file, error as Error)
  }
}

/** Segments must not overlap: once the first is compacted, the second would count as superseded. */
function completeSplit(files: LogFiles, head: Segment, end: Segment, notes: RecoveryNote[]): void {
  const file = path.basename(head.file)
  if (head.endSequence <= end.firstSequence && !notes.some((note) => note.file === file)) return
  const fromByte = reading(head, () => findUnfinishedCut(files, head, end))
  if (fromByte === undefined) return
  const descriptor = files.open(head.file, 'append')
  try {
    const toByte = files.size(descriptor)
    files.truncate(descriptor, fromByte)
    files.sync(descriptor)
    head.scan(files, descriptor, false)
    const others = notes.filter((note) => note.file !== file)
    notes.splice(0, notes.length, ...others, { file, fromByte, toByte, what: 'cut' })
  } finally {
    files.close(descriptor)
  }
}

/** Returns whether the file is shorter than its index says. */
function openSegment(
  files: LogFiles,
  segment: Segment,
  next: number | undefined,
  notes: RecoveryNote[],
): boolean {
  const isLast = next === undefined
  const descriptor = isLast ? openLast(files, segment) : files.open(segment.file, 'read')
  try {
    const fileBytes = files.size(descriptor)
    if (!isLast && hasIndex(files, segment, fileBytes)) return false
    const isPadded = scanSegment(files, segment, descriptor, isLast, notes)
    const dataBytes = isPadded ? segment.bytes : fileBytes
    const found = indexedBytesOf(files, segment)
    const indexedBytes = isLast ? 0 : (found ?? 0)
    if (indexedBytes > dataBytes) {
      const file = path.basename(segment.file)
      notes.push({ file, fromByte: dataBytes, toByte: indexedBytes, what: 'skipped' })
    }
    if (!isLast && segment.bytes === 0) segment.coverUnreadable(fileBytes, next)
    return (found ?? 0) > fileBytes
  } finally {
    files.close(descriptor)
  }
}

/** Opens the segment that may need truncating. On a read-only disk its messages can still be delivered. */
function openLast(files: LogFiles, { file }: Segment): number {
  try {
    return files.open(file, 'append')
  } catch (error) {
    if (!isReadOnly(error)) throw error
    return files.open(file, 'read')
  }
}

function hasIndex(files: LogFiles, segment: Segment, fileBytes: number): boolean {
  try {
    return segment.readIndex(files, fileBytes)
  } catch {
    // The segment itself can most likely be read.
    return false
  }
}

function indexedBytesOf(files: LogFiles, segment: Segment): number | undefined {
  try {
    return segment.indexedBytes(files)
  } catch {
    return undefined
  }
}

/** Returns whether padding follows the last batch. */
function scanSegment(
  files: LogFiles,
  segment: Segment,
  descriptor: number,
  isLast: boolean,
  notes: RecoveryNote[],
): boolean {
  for (const { fromByte, toByte, isTail } of segment.scan(files, descriptor, isLast)) {
    const isCut = isTail && isLast
    const isPadding = isTail && isPaddedFrom(files, descriptor, fromByte)
    // If this fails, the next write to the segment truncates it.
    if (isCut) tidyUp(() => files.truncate(descriptor, fromByte))
    if (isPadding) {
      if (!isCut) tidyUp(() => trimSealed(files, segment))
      return true
    }
    const file = path.basename(segment.file)
    notes.push({ file, fromByte, toByte, what: isCut ? 'cut' : 'skipped' })
  }
  return false
}

/** Whether there is only padding from `offset` on. */
function isPaddedFrom(files: LogFiles, descriptor: number, offset: number): boolean {
  return offset > 0 && findPadding(files, descriptor, files.size(descriptor)) <= offset
}

/** Lets the segment's index apply again, which names the length without padding. */
function trimSealed(files: LogFiles, segment: Segment): void {
  const descriptor = files.open(segment.file, 'append')
  try {
    files.truncate(descriptor, segment.bytes)
  } finally {
    files.close(descriptor)
  }
}

function removeFiles(files: LogFiles, segment: Segment): void {
  files.remove(segment.indexFile)
  files.remove(segment.file)
}

function tidyUp(remove: () => void): void {
  try {
    remove()
  } catch {
    // The next start tries again.
  }
}

/**
 * The first sequence number that is safe to use after consecutive unclean shutdowns. Each crashed process may have
 * assigned up to MAX_LOST numbers that are not on disk, so each gets two ranges of that size to itself.
 *
 * @param end of the log on disk.
 */
export function firstSafeSequence(end: number, uncleanStops: number): number {
  let range = Math.ceil(end / MAX_LOST) + 1
  while (range % (2 * RANGES) !== (2 * uncleanStops) % (2 * RANGES)) range += 1
  return range * MAX_LOST
}

export function describeNote(note: RecoveryNote): string {
  const range = `bytes ${note.fromByte}-${note.toByte} of ${note.file}`
  return note.what === 'cut'
    ? `truncated an incomplete write: ${range}`
    : `skipped damaged data: ${range} contain no valid batch`
}
