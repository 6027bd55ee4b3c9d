// Hot: writes the messages that a topic received in one turn.

import { BATCH_HEADER_BYTES, completeShortBatch, writeBatchHeader } from '../batch.ts'
import type { LogFiles } from '../files.ts'
import type { Run } from '../memory/tail.ts'

/** How many batches are written in one system call. Linux takes at most 1,024 buffers, and a batch needs two. */
const MAX_BATCHES_PER_WRITE = 256
/** A batch up to this size is copied into one buffer, since a gathered write has a higher fixed cost. */
const SHORT_BATCH_BYTES = 640
/** The position of a write that appends. */
export const AT_END = -1

const headers = Buffer.allocUnsafeSlow(MAX_BATCHES_PER_WRITE * BATCH_HEADER_BYTES)
const headerViews = Array.from({ length: MAX_BATCHES_PER_WRITE }, (_, i) =>
  headers.subarray(i * BATCH_HEADER_BYTES, (i + 1) * BATCH_HEADER_BYTES),
)
const shortBatch = Buffer.allocUnsafeSlow(SHORT_BATCH_BYTES)
/** The beginning of `shortBatch`, by length. */
const shortViews = Array.from<readonly [Buffer] | undefined>({ length: SHORT_BATCH_BYTES + 1 })

/** Messages that are written as one batch: part of a chunk, or of anything else that holds frames. */
export interface WrittenRun extends Omit<Run, 'chunk' | 'timestampHigh'> {
  readonly chunk: { readonly bytes: Buffer }
}

/**
 * Writes the first `count` runs to a file.
 *
 * @param endSequence after the last message in the file.
 * @param position where to write, as in {@link writeFully}.
 */
export function writeBatches(
  files: LogFiles,
  descriptor: number,
  runs: readonly WrittenRun[],
  count: number,
  endSequence: number,
  position = AT_END,
): void {
  const first = runs[0]!
  if (count === 1 && BATCH_HEADER_BYTES + first.end - first.start <= SHORT_BATCH_BYTES) {
    writeShort(files, descriptor, first, first.firstSequence - endSequence, position)
    return
  }
  let next = endSequence
  let at = position
  for (let from = 0; from < count; from += MAX_BATCHES_PER_WRITE) {
    const buffers: Uint8Array[] = []
    let bytes = 0
    for (let i = 0; i < MAX_BATCHES_PER_WRITE && from + i < count; i++) {
      const run = runs[from + i]!
      const frames = run.chunk.bytes.subarray(run.start, run.end)
      writeBatchHeader(headers, i * BATCH_HEADER_BYTES, frames, run, run.firstSequence - next)
      buffers.push(headerViews[i]!, frames)
      bytes += BATCH_HEADER_BYTES + frames.length
      next = run.firstSequence + run.count
    }
    writeFully(files, descriptor, buffers, bytes, at)
    if (at !== AT_END) at += bytes
  }
}

function writeShort(
  files: LogFiles,
  descriptor: number,
  run: WrittenRun,
  skipped: number,
  position: number,
): void {
  const { start, end } = run
  const bytes = BATCH_HEADER_BYTES + end - start
  const buffers = (shortViews[bytes] ??= [shortBatch.subarray(0, bytes)])
  run.chunk.bytes.copy(shortBatch, BATCH_HEADER_BYTES, start, end)
  completeShortBatch(buffers[0], run, skipped)
  writeFully(files, descriptor, buffers, bytes, position)
}

/**
 * Writes `buffers`, which hold `bytes` in all, continuing after short writes.
 *
 * @param position in a file that is open for `update`. By default they are appended.
 */
export function writeFully(
  files: LogFiles,
  descriptor: number,
  buffers: readonly Uint8Array[],
  bytes: number,
  position = AT_END,
): void {
  const isAppend = position === AT_END
  let written = isAppend
    ? files.writev(descriptor, buffers)
    : files.writevAt!(descriptor, buffers, position)
  while (written < bytes) {
    const rest = skipBytes(buffers, written)
    const more = isAppend
      ? files.writev(descriptor, rest)
      : files.writevAt!(descriptor, rest, position + written)
    if (more === 0) throw new Error('short write: the file system accepted 0 bytes')
    written += more
  }
}

/** What is left of `buffers` after the first `bytes`. */
function skipBytes(buffers: readonly Uint8Array[], bytes: number): Uint8Array[] {
  const rest: Uint8Array[] = []
  let left = bytes
  for (const buffer of buffers) {
    if (left >= buffer.length) {
      left -= buffer.length
      continue
    }
    rest.push(left === 0 ? buffer : buffer.subarray(left))
    left = 0
  }
  return rest
}
