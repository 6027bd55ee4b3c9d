import type { TopicStats } from '../../log/outcomes.ts'
import type { PartCore } from './core.ts'

export function statsOf(part: PartCore): TopicStats {
  const { log } = part
  const { endSequence } = part.fanout
  // A partition's unreleased messages include the records of changes, which must not count towards
  // the depth.
  const countBelow = (end: number): number =>
    log.countBetween(part.releasedSequence, end) -
    part.removals.countOmitted(part.releasedSequence, end)
  const depth = countBelow(endSequence)
  const onDisk = log.isEphemeral ? 0 : countBelow(Math.min(log.tailSequence, endSequence))
  return {
    depth,
    backendDepth: onDisk,
    messageCount: part.intake.messageCount,
    messageBytes: part.intake.messageBytes,
    refusedCount: part.intake.refusedCount,
    duplicateCount: part.intake.duplicateCount,
    unmatchedCount: part.unmatched.count,
  }
}
