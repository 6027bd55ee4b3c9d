import { isFromSync, isFull } from '@tsq/protocol/system-errors'

import type { Probe } from '../disk/disk-health.ts'
import type { Segments } from '../disk/segments.ts'
import type { Range } from '../holes.ts'
import type { Done } from './sync-later.ts'

/** About how much is written again for one sync, and so for each attempt while the fault lasts. */
const STEP_BYTES = 1024 * 1024

/**
 * A probe that writes acknowledged messages again after their sync has failed, and passes once they
 * are synced or deleted. A probe with a file of its own is not enough: on a full thin pool, it keeps
 * getting the same blocks, which the pool already provides, while every new block fails.
 *
 * @param rewrite overwrites messages with themselves, and syncs them.
 */
export function probeOfFailedSync(
  segments: Segments,
  [first, to]: Range,
  rewrite: (range: Range, done: Done) => void,
): Probe {
  let from = first
  const probe: Probe = (done) => {
    const segment = segments.list.find(({ endSequence }) => endSequence > from)
    from = Math.max(from, segment?.firstSequence ?? to)
    if (segment === undefined || from >= to) return done(null)
    const stepEnd = segment.sequenceAtByte(segment.bytesBelow(from) + STEP_BYTES)
    const end = Math.min(Math.max(stepEnd, from + 1), segment.endSequence, to)
    return rewrite([from, end], (error) => {
      // A file that cannot be opened or read is its readers' concern, and must not stop the node.
      if (isFromSync(error) || isFull(error)) return done(error)
      from = end
      return probe(done)
    })
  }
  return probe
}
