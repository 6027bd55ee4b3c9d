import type { SavedChannel } from '../checkpoint/format/contents.ts'
import type { Segment } from '../log/disk/segment.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { SequenceSet } from '../window/sequence-set.ts'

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

/**
 * The messages past the end of a log that some checkpoint lists as unfinished. A checkpoint can reach
 * the disk before the messages that it lists. Must be called before the log resumes.
 *
 * Leaves out the holes, which are known to have no message, and the missing segments, which are
 * reported separately.
 */
export function unfinishedPastEnd(log: TopicLog, checkpoints: readonly SavedChannel[]): Range[] {
  const end = log.endSequence
  const listed = new SequenceSet()
  for (const { cursor, absorbed, held, forEach } of checkpoints) {
    // A checkpoint lists nothing from these positions on, and decoding its messages takes time.
    if (Math.max(cursor, absorbed) <= end) continue
    for (const [from, to] of held.slice(end).ranges()) listed.addRange(from, to)
    forEach((sequence) => {
      if (sequence >= end) listed.add(sequence)
    })
  }
  const missing = new Holes()
  for (const { firstSequence, endSequence } of log.missing) missing.add(firstSequence, endSequence)
  return [...listed.ranges()]
    .flatMap(([from, to]) => [...log.holes.outside(from, to)])
    .flatMap(([from, to]) => [...missing.outside(from, to)])
}
