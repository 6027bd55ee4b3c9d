import { createHash } from 'node:crypto'

import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import type { Limits } from '../limits.ts'
import type { StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import { type FeedEntry, readEntries } from '../timelines/timeline.ts'
import { maxTimelineEntries } from '../timelines/trimmer.ts'
import { type Member, membersOf } from './members.ts'
import type { OlderMembers } from './older-members.ts'
import { GroupQuota } from './window.ts'

/** Activities per group in a response. */
const MAX_SHOWN = 15

/** The activities of a feed that have the same aggregation key. */
export interface ActivityGroup {
  /** Derived from the key, so it is stable while activities are added and removed. */
  readonly id: string
  readonly key: string
  /** The verb of the group's newest activity. */
  readonly verb: string
  readonly count: number
  readonly actors: number
  /** The stamps of the earliest and the latest addition among its current activities. */
  readonly createdAt: string
  readonly updatedAt: string
  /** The newest ones, newest first. */
  readonly entries: readonly FeedEntry[]
}

export interface GroupSources {
  readonly store: StoreReads
  readonly groups: Groups
  readonly limits: Limits
  readonly pulled: PulledFeeds
  readonly olderMembers: OlderMembers
}

/** Groups the newest activities of a feed. The most recently updated group comes first. */
export async function readGroups(
  sources: GroupSources,
  feed: FeedId,
  discardedActors: ReadonlySet<string> = new Set(),
): Promise<ActivityGroup[]> {
  const all = await readWindow(sources, feed)
  return [...byKeyOf(all.filter(({ actor }) => !discardedActors.has(actor)))]
    .map(([key, members]) => describe(key, members))
    .toSorted((left, right) => (left.updatedAt < right.updatedAt ? 1 : -1))
}

/** See window.ts. */
async function readWindow(
  { store, groups, limits, pulled, olderMembers }: GroupSources,
  feed: FeedId,
): Promise<Member[]> {
  const limit = limits.timelineEntries
  const merged = await pulled.of(feed)
  const entries = await readEntries(store, feed, { limit }, merged)
  const newest = await membersOf(store, groups, feed, entries)
  if (entries.length < limit) return newest
  const quota = new GroupQuota(limit)
  for (const { key } of newest) quota.take(key)
  if (quota.isUsedUp) return newest
  const before = entries.at(-1)!.id
  const rest = { limit: maxTimelineEntries(limit), before, only: 'received' } as const
  const all = [
    ...(await membersOf(store, groups, feed, await readEntries(store, feed, rest, merged))),
    ...(await olderMembers.of(feed, before)),
  ]
  const older = [...new Map(all.map((member) => [member.entry.id, member])).values()]
    .toSorted((left, right) => (left.entry.id < right.entry.id ? 1 : -1))
    .filter(({ key }) => quota.take(key))
  return [...newest, ...older]
}

function byKeyOf(members: readonly Member[]): Map<string, Member[]> {
  const byKey = Map.groupBy(members, (member) => member.key)
  return byKey
}

function describe(key: string, members: readonly Member[]): ActivityGroup {
  const stamps = members.map(({ at }) => at).toSorted()
  return {
    id: groupIdOf(key),
    key,
    verb: members[0]!.verb,
    count: members.length,
    actors: new Set(members.map(({ actor }) => actor)).size,
    createdAt: stamps[0]!,
    updatedAt: stamps.at(-1)!,
    entries: members.slice(0, MAX_SHOWN).map(({ entry }) => entry),
  }
}

/** A UUID of version 8. */
export function groupIdOf(key: string): string {
  const hash = createHash('sha256').update(key).digest('hex')
  const parts = [
    hash.slice(0, 8),
    hash.slice(8, 12),
    `8${hash.slice(13, 16)}`,
    `8${hash.slice(17, 20)}`,
  ]
  return [...parts, hash.slice(20, 32)].join('-')
}
