import { followedAt, isFollowing } from './edge.ts'
import type { FeedId } from '../feed-id.ts'
import { followersOf, followingOf, within } from '../store/keys.ts'
import type { StoreReads } from '../store/store.ts'

/** One feed that follows another. */
export interface Follow {
  readonly source: FeedId
  readonly target: FeedId
  /** When it began, as a stamp. */
  readonly since: string
}

/** Edges read at a time. */
const CHUNK = 1_000

export interface Asked {
  readonly limit: number
  /** Feeds passed over. */
  readonly offset?: number
  /** Only feeds behind this one. */
  readonly after?: FeedId
  /** Only these feeds. */
  readonly among?: readonly FeedId[]
}

/** Whom a feed follows, by name. */
export function following(store: StoreReads, source: FeedId, asked: Asked): Promise<Follow[]> {
  return list(store, followingOf(source), asked, (target, since) => ({ source, target, since }))
}

/** Who follows a feed, by name. */
export function followers(store: StoreReads, target: FeedId, asked: Asked): Promise<Follow[]> {
  return list(store, followersOf(target), asked, (source, since) => ({ source, target, since }))
}

async function list(
  store: StoreReads,
  prefix: string,
  { limit, offset = 0, after, among }: Asked,
  follow: (other: FeedId, since: string) => Follow,
): Promise<Follow[]> {
  const found: Follow[] = []
  let toPass = offset
  const take = (other: string, edge: string): void => {
    if (!isFollowing(edge) || found.length === limit) return
    if (toPass > 0) toPass--
    else found.push(follow(other as FeedId, followedAt(edge)))
  }
  if (among === undefined) {
    await each(store, prefix, take, { after, isEnough: () => found.length === limit })
  } else {
    const edges = await store.get(among.map((other) => prefix + other))
    for (const [at, other] of among.entries()) take(other, edges[at] ?? '')
  }
  return found
}

/** How many follow a feed, and how many it follows; only those of certain groups where some are named. */
export async function countFollows(
  store: StoreReads,
  feed: FeedId,
  slugs: { readonly followers: readonly string[]; readonly following: readonly string[] },
): Promise<{ followers: number; following: number }> {
  const count = async (prefix: string, among: readonly string[]): Promise<number> => {
    let sum = 0
    const prefixes = among.length === 0 ? [prefix] : among.map((slug) => `${prefix}${slug}:`)
    for (const one of prefixes) {
      await each(store, one, (_, edge) => {
        if (isFollowing(edge)) sum++
      })
    }
    return sum
  }
  return {
    followers: await count(followersOf(feed), slugs.followers),
    following: await count(followingOf(feed), slugs.following),
  }
}

interface Part {
  readonly after?: string | undefined
  readonly isEnough?: () => boolean
}

async function each(
  store: StoreReads,
  prefix: string,
  visit: (other: string, edge: string) => void,
  { after = '', isEnough = () => false }: Part = {},
): Promise<void> {
  for (let last = after; !isEnough();) {
    const edges = await store.range(within(prefix, CHUNK, last))
    for (const [key, edge] of edges) visit(key.slice(prefix.length), edge)
    if (edges.length < CHUNK) return
    last = edges.at(-1)![0].slice(prefix.length)
  }
}
