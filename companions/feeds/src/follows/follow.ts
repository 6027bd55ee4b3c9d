import { followedAt, isFollowing } from './edge.ts'
import type { FeedId } from '../feed-id.ts'
import {
  followersOf,
  followingOf,
  newestFollowersOf,
  newestFollowingOf,
  within,
} from '../store/keys.ts'
import { type Change, scan, type StoreReads } from '../store/store.ts'

/** One feed that follows another. */
export interface Follow {
  readonly source: FeedId
  readonly target: FeedId
  /** The stamp of the follow. */
  readonly since: string
}

/** Index entries read at a time. */
const CHUNK = 1_000

export interface FollowQuery {
  readonly limit: number
  readonly offset?: number
  /** Only follows older than this stamp, or than the follow of this feed. */
  readonly after?: string
  /** Only these feeds. */
  readonly among?: readonly FeedId[]
}

/** The feeds that a feed follows, the newest follow first. */
export async function following(
  store: StoreReads,
  source: FeedId,
  query: FollowQuery,
): Promise<Follow[]> {
  const found = await list(store, followingOf(source), newestFollowingOf(source), query)
  return found.map(([target, since]) => ({ source, target, since }))
}

/** The followers of a feed, the newest follow first. */
export async function followers(
  store: StoreReads,
  target: FeedId,
  query: FollowQuery,
): Promise<Follow[]> {
  const found = await list(store, followersOf(target), newestFollowersOf(target), query)
  return found.map(([source, since]) => ({ source, target, since }))
}

/** Keeps the indexes by time in step with an edge. */
export function followIndexChanges(
  source: FeedId,
  target: FeedId,
  oldEdge: string,
  newEdge: string,
): Change[] {
  const entries = (edge: string, isKept: boolean): Change[] =>
    isFollowing(edge)
      ? [
          [newestFollowingOf(source) + followedAt(edge), isKept ? target : undefined],
          [newestFollowersOf(target) + followedAt(edge), isKept ? source : undefined],
        ]
      : []
  return [...entries(oldEdge, false), ...entries(newEdge, true)]
}

type Listed = readonly [other: FeedId, since: string]

async function list(
  store: StoreReads,
  edges: string,
  index: string,
  { limit, offset = 0, after, among }: FollowQuery,
): Promise<Listed[]> {
  const current = async (others: readonly FeedId[]): Promise<Listed[]> => {
    const found = await store.get(others.map((other) => edges + other))
    return found.flatMap((edge = '', at): Listed[] =>
      isFollowing(edge) ? [[others[at]!, followedAt(edge)]] : [],
    )
  }
  let before = after ?? '~'
  if (before.includes(':')) before = followedAt((await store.get([edges + before]))[0] ?? '')
  const wanted = offset + limit
  if (among !== undefined) {
    return (await current([...new Set(among)]))
      .filter(([, since]) => since < before)
      .toSorted(([, left], [, right]) => (left < right ? 1 : -1))
      .slice(offset, wanted)
  }
  const found: Listed[] = []
  while (found.length < wanted) {
    const count = Math.min(CHUNK, wanted - found.length)
    const range = { after: index, before: index + before, limit: count, isBackward: true }
    const entries = await store.range(range)
    const since = new Map(await current(entries.map(([, other]) => other as FeedId)))
    for (const [key, other] of entries) {
      before = key.slice(index.length)
      if (since.get(other as FeedId) === before) found.push([other as FeedId, before])
    }
    if (entries.length < count) break
  }
  return found.slice(offset)
}

/** Counts a feed's followers, optionally only those in the given groups. */
export function countFollowers(
  store: StoreReads,
  feed: FeedId,
  slugs: readonly string[],
): Promise<number> {
  return countEdges(store, followersOf(feed), slugs)
}

/** Counts the feeds that a feed follows, optionally only those in the given groups. */
export function countFollowing(
  store: StoreReads,
  feed: FeedId,
  slugs: readonly string[],
): Promise<number> {
  return countEdges(store, followingOf(feed), slugs)
}

async function countEdges(
  store: StoreReads,
  prefix: string,
  slugs: readonly string[],
): Promise<number> {
  const prefixes = slugs.length === 0 ? [prefix] : slugs.map((slug) => `${prefix}${slug}:`)
  let sum = 0
  for (const one of new Set(prefixes)) {
    for await (const edges of scan(store, within(one, 0))) {
      sum += edges.filter(([, edge]) => isFollowing(edge)).length
    }
  }
  return sum
}
