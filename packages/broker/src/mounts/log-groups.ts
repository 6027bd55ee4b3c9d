import { MAX_NAME_BYTES, RECORDS_SUFFIX, type TopicName } from '@tsq/protocol'

import { DEAD, isKeptTopic } from '../base/dead-letter-names.ts'

/** So much of a topic's name is in the names of its dead letters and records, even if a hash replaces the rest. */
const KEPT_BYTES =
  MAX_NAME_BYTES - '-00000000'.length - Math.max(DEAD.length, RECORDS_SUFFIX.length)

/**
 * Groups the logs that must be opened together: each topic with its dead letters and records. A
 * topic precedes those in its group.
 *
 * It goes by the names alone, because dead letters outlive their channel. A log that could belong to
 * several topics, such as `orders.eu.billing.dead`, joins their groups.
 */
export function groupLogs(names: readonly TopicName[]): TopicName[][] {
  const sorted = names.toSorted(topicsFirst)
  const groups = new Map(sorted.map((name) => [name, [name]]))
  const byPrefix = new Map<string, TopicName[]>()
  for (const name of sorted) {
    const prefix = `${name}.`.slice(0, KEPT_BYTES)
    byPrefix.getOrInsert(prefix, []).push(name)
  }
  for (const kept of sorted.filter(isKeptTopic)) {
    const ends = [...Array.from(kept.matchAll(/\./g), ({ index }) => index + 1), KEPT_BYTES]
    const sources = ends.flatMap((end) => byPrefix.get(kept.slice(0, end)) ?? [])
    const merged = [...new Set([kept, ...sources].map((name) => groups.get(name)!))].flat()
    for (const name of merged) groups.set(name, merged)
  }
  return Array.from(new Set(groups.values()), (group) => group.toSorted(topicsFirst))
}

function topicsFirst(a: TopicName, b: TopicName): number {
  return Number(isKeptTopic(a)) - Number(isKeptTopic(b)) || (a < b ? -1 : 1)
}
