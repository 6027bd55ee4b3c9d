import type { Loss } from '../../replication/metrics.ts'
import { allPartitions, type TopicEntry } from './entry.ts'

/**
 * Whether `tsq restore` has replaced what a loss has affected. Topics that were deleted or created since do not count.
 *
 * @param before the catalog when the loss was noticed. Comparing with it needs no clock of the machine that ran the restore.
 * @param noticedMs the wall time then, which stands in for the version of a topic that this catalog lacked.
 */
export function isRestoredSince(
  { stream, topic, upTo }: Omit<Loss, 'what'>,
  before: readonly TopicEntry[],
  now: readonly TopicEntry[],
  noticedMs: number,
): boolean {
  const isAffected = ({ name, layout }: TopicEntry): boolean =>
    name === topic || allPartitions(layout).some(({ shard }) => String(shard) === stream)
  const versions = new Map(before.filter(isAffected).map(({ name, version }) => [name, version]))
  // A gap stays in its stream until it is purged, so it can be noticed after the restore that has
  // replaced it. Its position tells which came first.
  const followsGap = ({ restore }: TopicEntry): boolean => {
    const after = restore?.after?.[stream!]
    return upTo !== undefined && after?.key === upTo.key && after.record >= upTo.record
  }
  const gapExistedAt = Math.min(...now.filter(followsGap).map(({ restore }) => restore!.version))
  const isRestored = (entry: TopicEntry): boolean => {
    const { name, restore, layout } = entry
    const isLater = (restore?.version ?? 0) > (versions.get(name) ?? noticedMs)
    return (isLater || followsGap(entry)) && layout?.isRestoring !== true
  }
  const isLeft = ({ name, created = 0, deleted = 0, layout }: TopicEntry): boolean =>
    versions.has(name) &&
    (layout?.isRestoring === true || (deleted <= versions.get(name)! && created <= gapExistedAt))
  // If NATS has lost the catalog too, only the backup knows which topics the shard had.
  const affected = now.filter((entry) =>
    versions.size > 0 ? versions.has(entry.name) : isAffected(entry),
  )
  return affected.some(isRestored) && affected.filter(isLeft).every(isRestored)
}
