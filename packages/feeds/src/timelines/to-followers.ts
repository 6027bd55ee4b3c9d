// An activity came to a feed or left it. First those of its followers hear of it who read their feeds these days, in the topic `high`, then
// all others, in `low`. Where there are too many of them, they read the feed themselves instead: see pulled.ts.

import { detailsFor, withoutDetails } from '../aggregate/details.ts'
import { addedAt, stampOf } from '../activity/place.ts'
import { textOf } from '../activity/content.ts'
import type { Job, JobOf } from '../commands/command.ts'
import { isFollowing, isOver, shows } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import type { Limits } from '../limits.ts'
import {
  activeFollowersOf,
  activityKey,
  followersOf,
  postedPlace,
  postedTo,
  pulledKey,
  sentPlace,
  timelineOf,
  within,
} from '../store/keys.ts'
import type { Change, Entry, StoreReads } from '../store/store.ts'
import { PULLED, pushingSince } from './pulled.ts'
import type { Updates } from './updates.ts'

/** A feed with fewer followers is done at once, whoever they are. */
const FEW = 100
/** A feed is written to its followers again when it has lost so many of them. */
const BACK_BELOW = 0.8
const WRITER_AT = 19

/** What a batch of jobs works with. */
export interface Batch {
  readonly store: StoreReads
  readonly limits: Limits
  readonly groups: Groups
  /** Feeds that one job looks at. What is left is another job, so that no feed holds up all others. */
  readonly feedsPerJob: number
  /** What it writes is known since then. */
  readonly stamp: string
  /** What is left to do. */
  readonly rest: Job[]
  /** Undefined if nobody wants to hear of it. */
  readonly updates: Updates | undefined
}

/** Those who read their feeds these days. */
export async function toReaders(batch: Batch, job: JobOf<'readers'>): Promise<Change[]> {
  const { store, limits, feedsPerJob, rest } = batch
  const { feed, id, after, begun = batch.stamp, count = 0 } = job
  const { isPulled, news, change } = await postedIn(batch, job)
  if (after === undefined) news?.(feed, true)
  const { at: given, foreignId } = job
  const cause = { ...(given && { at: given }), ...(foreignId && { foreignId }) }
  const all: Job = { v: 1, op: 'followers', feed, id, begun, ...cause }
  if (isPulled) {
    rest.push(all)
    return []
  }
  const prefix = followersOf(feed)
  if (after === undefined) {
    const enough = Math.min(FEW, feedsPerJob, limits.pushedFollowers)
    const followers = await store.range(within(prefix, enough))
    if (followers.length < enough) return followers.flatMap(change)
  }
  const active = activeFollowersOf(feed)
  const found = await store.range(within(active, feedsPerJob, after))
  const readers = found.map(([key]) => key.slice(active.length) as FeedId)
  const met = count + readers.length
  if (met > limits.pushedFollowers) return [[pulledKey(feed), PULLED]]
  const isMore = readers.length === feedsPerJob
  rest.push(isMore ? { ...job, begun, count: met, after: readers.at(-1)! } : all)
  const edges = await store.get(readers.map((reader) => prefix + reader))
  return readers.flatMap((reader, at) => change([prefix + reader, edges[at] ?? '']))
}

/** All followers but those who have it already. */
export async function toFollowers(batch: Batch, job: JobOf<'followers'>): Promise<Change[]> {
  const { store, limits, feedsPerJob, rest, stamp } = batch
  const { feed, after, count = 0 } = job
  const prefix = followersOf(feed)
  const { isPulled, change } = await postedIn(batch, job)
  const followers = await store.range(within(prefix, feedsPerJob, after))
  const met = count + followers.filter(([, edge]) => isFollowing(edge)).length
  const last = followers.at(-1)?.[0].slice(prefix.length) as FeedId | undefined
  const next =
    last !== undefined && followers.length === feedsPerJob
      ? { ...job, count: met, after: last }
      : undefined
  if (isPulled) {
    // They are only counted.
    if (met > limits.pushedFollowers * BACK_BELOW) return []
    rest.push(next ?? { v: 1, op: 'push', feed, since: stamp })
    return next === undefined ? [[pulledKey(feed), pushingSince(stamp)]] : []
  }
  if (met > limits.pushedFollowers) return [[pulledKey(feed), PULLED]]
  if (next !== undefined) rest.push(next)
  const done = await doneBefore(batch, job, next?.after)
  return followers.filter(([key]) => !done.has(key.slice(prefix.length))).flatMap(change)
}

/** Whether the feed is read by its followers, and what an activity of it changes with one of them. */
async function postedIn(
  { store, groups, updates }: Batch,
  { feed, id, at, foreignId }: JobOf<'readers'> | JobOf<'followers'>,
): Promise<{
  isPulled: boolean
  /** Tells a feed's group that the activity came or left. Undefined if another command has changed that since. */
  news: ((feed: FeedId, isMeant: boolean) => void) | undefined
  change: (follower: Entry) => Change[]
}> {
  const keys = [pulledKey(feed), postedTo(feed) + id, postedPlace(id, feed), sentPlace(id, feed)]
  if (groups.haveAggregated) keys.push(activityKey(id))
  const [pulled, posted, own, sent, content] = await store.get(keys)
  const since = posted && withoutDetails(posted)
  const details = detailsFor(groups, textOf(content), since ?? '')
  const start = followersOf(feed).length
  const isSuperseded = (place = ''): boolean => stampOf(place) > at! || addedAt(place) === at
  const isCurrent =
    at !== undefined && (since === undefined ? ![own, sent].some(isSuperseded) : since === at)
  const news =
    updates === undefined || !isCurrent
      ? undefined
      : (whose: FeedId, isMeant: boolean): void => {
          const origin = whose === feed ? undefined : feed
          if (isMeant) updates.note(whose, id, since !== undefined, { at, foreignId, origin })
        }
  const change = ([key, edge]: Entry): Change[] => {
    if (isOver(edge)) return []
    const follower = key.slice(start) as FeedId
    const isShown = since !== undefined && shows(edge, id, since)
    news?.(follower, isShown || (since === undefined && shows(edge, id, at!)))
    return [[`${timelineOf(follower)}${id} ${feed}`, isShown ? details(follower) : undefined]]
  }
  return { isPulled: pulled === PULLED, news, change }
}

/**
 * The followers behind `after` and up to `last` that were known as readers before the job `readers` began. What another process
 * wrote or began doesn't count, since its clock may be another one.
 */
async function doneBefore(
  { store, feedsPerJob, stamp }: Batch,
  { feed, after, begun = '' }: JobOf<'followers'>,
  last: FeedId | undefined,
): Promise<ReadonlySet<string>> {
  if (begun.slice(WRITER_AT) !== stamp.slice(WRITER_AT)) return new Set()
  const prefix = activeFollowersOf(feed)
  const range = within(prefix, feedsPerJob, after)
  const known = await store.range(
    // Behind this name, and before all that begin with it.
    last === undefined ? range : { ...range, before: `${prefix}${last}!` },
  )
  return new Set(
    known.filter(([, since]) => since < begun).map(([key]) => key.slice(prefix.length)),
  )
}
