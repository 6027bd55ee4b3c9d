import type { SavedChannel } from '../checkpoint/format/contents.ts'
import type { Segment } from '../log/disk/segment.ts'
import { Holes, type Range } from '../log/holes.ts'

/**
 * The messages of a missing segment that some channel had not finished.
 *
 * @param checkpoints of the topic's channels. Without any, a topic keeps all it has not released.
 */
export function unfinishedIn(
  { firstSequence: first, endSequence: end, gaps }: Segment,
  checkpoints: readonly SavedChannel[],
  state: { readonly releasedSequence: number; readonly holes: readonly Range[] },
): Range[] {
  const unfinished = new Holes()
  if (checkpoints.length === 0) unfinished.add(state.releasedSequence, end)
  for (const { cursor, dropped, held, forEach } of checkpoints) {
    const skipped = new Holes()
    skipped.addSorted([...dropped.ranges()])
    unfinished.addSorted([...skipped.outside(cursor, end)])
    unfinished.addSorted([...held.ranges()])
    const unsettled: Range[] = []
    forEach((sequence) => {
      if (sequence >= first && sequence < end) unsettled.push([sequence, sequence + 1])
    })
    unfinished.addSorted(unsettled.toSorted(([a], [b]) => a - b))
  }
  const absent = new Holes()
  absent.addSorted(gaps)
  absent.addSorted(state.holes)
  unfinished.subtract(absent)
  return [...unfinished.inside(first, end)]
}
