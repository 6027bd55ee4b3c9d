import path from 'node:path'

import type { Clock } from '../../clock.ts'
import { isShortage } from './disk-health.ts'
import type { LogFiles } from '../files.ts'
import type { Holes } from '../holes.ts'
import type { Damage } from '../reading/scan.ts'
import { findPadding } from './padding.ts'
import { DRAFT_SUFFIX, GONE_SUFFIX, parseSegmentName, Segment } from './segment.ts'
import { findUnfinishedCut, isSuperseded } from './superseded.ts'
import { findUnreadable } from '../reading/unreadable.ts'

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
  /** The end cannot be read, so there may be more messages than are known. Nothing may be written there. */
  readonly isEndLost: boolean
}

/**
 * Opens the segments in a folder. The last one may be torn, so it is read completely. For the others the index is
 * enough, or the headers of their batches if there is no index. Sequence numbers without a message are added to
 * `holes`.
 *
 * A torn tail and padding are truncated. Unreadable bytes, and damage followed by valid batches, are skipped. The files of an
 * interrupted compaction are removed, or its split is completed. Nothing else is changed.
 */
export function recoverSegments(
  files: LogFiles,
  clock: Clock,
  folder: string,
  holes: Holes,
): Recovered {
  const firsts: number[] = []
  for (const name of files.list(folder)) {
    const first = parseSegmentName(name)
    if (first !== undefined) firsts.push(first)
    else if (name.endsWith(DRAFT_SUFFIX)) tidyUp(() => files.remove(path.join(folder, name)))
    else if (name.endsWith(GONE_SUFFIX)) files.removeLater(path.join(folder, name), () => undefined)
  }
  firsts.sort((a, b) => a - b)
  const segments: Segment[] = []
  const notes: RecoveryNote[] = []
  let isEndLost = false
  for (const [i, first] of firsts.entries()) {
    const segment = new Segment(folder, first)
    const previous = segments.at(-1)
    if (previous !== undefined && isSuperseded(files, first, previous)) {
      tidyUp(() => {
        // A crashed process may not have synced the name of the file that replaces it.
        files.syncFolder(folder)
        removeFiles(files, segment)
      })
      continue
    }
    openSegment(files, clock, segment, firsts[i + 1], notes)
    if (i === firsts.length - 1) isEndLost = segment.hasUnreadable
    if (segment.bytes === 0) {
      if (!segment.hasUnreadable) tidyUp(() => removeFiles(files, segment))
      continue
    }
    if (previous !== undefined && !segment.hasUnreadable)
      completeSplit(files, previous, segment, notes)
    if (previous !== undefined) holes.add(previous.endSequence, first)
    holes.addSorted(segment.gaps)
    segments.push(segment)
  }
  return { segments, notes, isEndLost }
}

/** Segments must not overlap: once the first is compacted, the second would count as superseded. */
function completeSplit(files: LogFiles, head: Segment, end: Segment, notes: RecoveryNote[]): void {
  const file = path.basename(head.file)
  if (head.endSequence <= end.firstSequence && !notes.some((note) => note.file === file)) return
  let fromByte: number | undefined
  tidyUp(() => {
    fromByte = findUnfinishedCut(files, head, end)
  })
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

/** @throws if the process lacks descriptors or permissions: an operator can fix that, so nothing is skipped. */
function openSegment(
  files: LogFiles,
  clock: Clock,
  segment: Segment,
  next: number | undefined,
  notes: RecoveryNote[],
): void {
  const isLast = next === undefined
  let descriptor: number
  try {
    descriptor = files.open(segment.file, isLast ? 'append' : 'read')
  } catch (error) {
    if (isShortage(error as Error) || isForbidden(error)) throw error
    // The file's length is unknown, so one byte represents all of it.
    segment.unreadable.add(0, 1)
    if (!isLast) segment.coverUnreadable(1, next)
    notes.push({ file: path.basename(segment.file), fromByte: 0, toByte: 1, what: 'skipped' })
    return
  }
  try {
    const fileBytes = files.size(descriptor)
    if (!isLast && hasIndex(files, segment, fileBytes)) return
    const isPadded = scanSegment(files, clock, segment, descriptor, isLast, notes)
    const dataBytes = isPadded ? segment.bytes : fileBytes
    const found = indexedBytesOf(files, segment)
    const indexedBytes = isLast ? 0 : (found ?? 0)
    if (indexedBytes > dataBytes) {
      const file = path.basename(segment.file)
      notes.push({ file, fromByte: dataBytes, toByte: indexedBytes, what: 'skipped' })
    }
    if (!isLast && segment.bytes === 0) segment.coverUnreadable(fileBytes, next)
  } finally {
    files.close(descriptor)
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
  clock: Clock,
  segment: Segment,
  descriptor: number,
  isLast: boolean,
  notes: RecoveryNote[],
): boolean {
  const damages = scanAround(files, clock, segment, descriptor, isLast)
  const isCuttable = isLast && !segment.hasUnreadable
  for (const { fromByte, toByte, isTail } of damages) {
    const isCut = isTail && isCuttable
    const isPadding = isTail && isPaddedFrom(files, segment, descriptor, fromByte)
    if (isCut) files.truncate(descriptor, fromByte)
    if (isPadding) {
      if (!isCut) tidyUp(() => trimSealed(files, segment))
      return true
    }
    const file = path.basename(segment.file)
    notes.push({ file, fromByte, toByte, what: isCut ? 'cut' : 'skipped' })
  }
  return false
}

/** Whether there is only padding from `offset` on. If that cannot be read, it counts as damage. */
function isPaddedFrom(
  files: LogFiles,
  segment: Segment,
  descriptor: number,
  offset: number,
): boolean {
  if (offset === 0 || segment.hasUnreadable) return false
  try {
    return findPadding(files, descriptor, files.size(descriptor)) <= offset
  } catch {
    return false
  }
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

/** Scans a segment, treating unreadable bytes as damage. If a second scan hits new read errors, the whole segment is unreadable. */
function scanAround(
  files: LogFiles,
  clock: Clock,
  segment: Segment,
  descriptor: number,
  isLast: boolean,
): readonly Damage[] {
  const fileBytes = files.size(descriptor)
  try {
    return segment.scan(files, descriptor, isLast)
  } catch {
    segment.unreadable.addAll(findUnreadable(files, clock, descriptor, fileBytes))
  }
  try {
    return segment.scan(files, descriptor, isLast)
  } catch {
    segment.unreadable.add(0, fileBytes)
    return segment.scan(files, descriptor, isLast)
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

function isForbidden(error: unknown): boolean {
  return ['EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')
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
