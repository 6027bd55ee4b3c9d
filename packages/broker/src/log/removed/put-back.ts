import path from 'node:path'

import { DRAFT_SUFFIX, type Segment } from '../disk/segment.ts'
import { writeFully } from '../disk/write-batches.ts'
import type { LogFiles } from '../files.ts'

const COPY_BYTES = 1024 * 1024

/** Another program has removed or truncated a segment's file, and its content cannot be recovered. */
export class SegmentGone extends Error {
  override readonly name = 'SegmentGone'

  constructor({ file, firstSequence, endSequence }: Segment) {
    super(
      `${file} is shorter than expected: another program has removed or truncated it, so messages ${firstSequence}-${endSequence - 1} may be lost`,
    )
  }
}

/**
 * Copies a segment that has lost its name from its open descriptor to a new, durable file of that
 * name. It blocks, so that no write can come between the copy and the switch to it.
 *
 * @throws file system errors, and {@link SegmentGone}.
 */
export function putBack(files: LogFiles, segment: Segment, source: number): void {
  // Named like a draft, so that a start removes it and a backup omits it.
  const draft = `${segment.file}.copy${DRAFT_SUFFIX}`
  const buffer = Buffer.allocUnsafe(Math.min(segment.bytes, COPY_BYTES))
  files.remove(draft)
  const target = files.open(draft, 'append')
  try {
    for (let at = 0; at < segment.bytes;) {
      const bytes = files.read(source, buffer, Math.min(buffer.length, segment.bytes - at), at)
      if (bytes === 0) throw new SegmentGone(segment)
      writeFully(files, target, [buffer.subarray(0, bytes)], bytes)
      at += bytes
    }
    files.sync(target)
    files.rename(draft, segment.file)
  } finally {
    files.close(target)
    files.remove(draft)
  }
  files.syncFolder(path.dirname(segment.file))
}
