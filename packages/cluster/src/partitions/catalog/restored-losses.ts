import type { Loss } from '../../replication/metrics.ts'
import { allPartitions, type TopicEntry } from './entry.ts'

/**
 * Whether `tsq restore` has replaced what a loss has affected. Topics that were deleted or created since do not count.
 *
 * @param before the catalog when the loss was noticed. Comparing with it needs no clock of the machine that ran the restore.
 * @param noticedMs the wall time then, which stands in for the version of a topic that this catalog lacked.
 */
export function isRestoredSince(
  { stream, topic }: Loss,
  before: readonly TopicEntry[],
  now: readonly TopicEntry[],
  noticedMs: number,
): boolean {
  const isAffected = ({ name, layout }: TopicEntry): boolean =>
    name === topic || allPartitions(layout).some(({ shard }) => String(shard) === stream)
  const versions = new Map(before.filter(isAffected).map(({ name, version }) => [name, version]))
  const isRestored = ({ name, restore, layout }: TopicEntry): boolean =>
    (restore?.version ?? 0) > (versions.get(name) ?? noticedMs) && layout?.isRestoring !== true
  const isLeft = ({ name, deleted = 0, layout }: TopicEntry): boolean =>
    versions.has(name) && (deleted <= versions.get(name)! || layout?.isRestoring === true)
  // If NATS has lost the catalog too, only the backup knows which topics the shard had.
  const affected = now.filter((entry) =>
    versions.size > 0 ? versions.has(entry.name) : isAffected(entry),
  )
  return affected.some(isRestored) && affected.filter(isLeft).every(isRestored)
}
