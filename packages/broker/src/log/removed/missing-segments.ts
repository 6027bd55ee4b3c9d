// nsqd removes a segment's index before the segment. So an index without its segment shows that
// another program has removed that, and says which messages it held.

import path from 'node:path'

import { parseIndexName, Segment } from '../disk/segment.ts'
import type { LogFiles } from '../files.ts'

/** What the index says of a segment whose file is gone or empty; undefined without a valid index. */
export function readMissing(files: LogFiles, folder: string, first: number): Segment | undefined {
  const segment = new Segment(folder, first)
  try {
    const bytes = segment.indexedBytes(files)
    return bytes !== undefined && segment.readIndex(files, bytes) ? segment : undefined
  } catch {
    // A start does not depend on an index.
    return undefined
  }
}

/** @param firsts the first sequence numbers of the segments among `names`. */
export function findMissing(
  files: LogFiles,
  folder: string,
  names: readonly string[],
  firsts: readonly number[],
): Segment[] {
  const present = new Set(firsts)
  return names.flatMap((name) => {
    const first = parseIndexName(name)
    if (first === undefined || present.has(first)) return []
    return readMissing(files, folder, first) ?? []
  })
}

/**
 * What the index lists beyond the last message of a truncated segment. The messages that are left
 * count as a gap of the result.
 *
 * @param next where the next segment begins.
 */
export function readMissingEnd(
  files: LogFiles,
  left: Segment,
  next = Infinity,
): Segment | undefined {
  const { file, firstSequence, endSequence } = left
  const indexed = readMissing(files, path.dirname(file), firstSequence)
  // Reporting removes the index, which is the only record of a failed sync.
  if (indexed === undefined || indexed.isDoubtful) return undefined
  indexed.endSequence = Math.min(indexed.endSequence, next)
  if (indexed.endSequence <= endSequence) return undefined
  indexed.gaps.unshift([firstSequence, endSequence])
  return indexed
}
