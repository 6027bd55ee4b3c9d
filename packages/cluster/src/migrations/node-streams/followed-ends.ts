import { topicFilter } from '../../replication/options.ts'
import type { SavedState } from '../../replication/stream/state-file.ts'
import type { LastOwner } from '../../replication/term/owners.ts'

/**
 * By topic, up to which sequence number a data path's messages were published by a run that applied the cluster's catalog.
 *
 * @param isContinuous as for `discardCovered`.
 */
export function followedEnds(
  saved: SavedState,
  owner: LastOwner | undefined,
  isContinuous: boolean,
): (topic: string) => number {
  const record = owner?.ownerRecord
  // Early releases replicate without a catalog.
  if (record?.key === saved.key && record.catalog === undefined) return () => 0
  const ends = new Map(Array.from(saved.coverage.topics.values(), ({ name, end }) => [name, end]))
  // A topic that the patterns did not select was local, unless the stream has covered it.
  const wasSelected = topicFilter(saved.patterns ?? '*')
  return (topic) =>
    isContinuous && (wasSelected(topic) || ends.has(topic)) ? Infinity : (ends.get(topic) ?? 0)
}
