// Fans out an addition or removal in two stages: to active followers at high priority, then to all others at low
// priority. A feed with too many followers is merged at read time instead: see pulled.ts.

import { detailsFor, withoutDetails } from '../aggregate/details.ts'
import { addedAt, stampOf } from '../activity/membership.ts'
import { textOf } from '../activity/content.ts'
import type { Job, JobOf } from '../commands/command.ts'
import { isFollowing, isUnfollowed, isVisible } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import type { Limits } from '../limits.ts'
import {
  activeFollowersOf,
  activityKey,
  followersOf,
  postedMembershipKey,
  postedTo,
  pulledKey,
  sentMembershipKey,
  timelineOf,
  within,
} from '../store/keys.ts'
import type { Change, Entry, StoreReads } from '../store/store.ts'
import { PULLED, pushingSince } from './pulled.ts'
import type { Updates } from './updates.ts'

/** A feed with fewer followers is fanned out in one stage. */
const SINGLE_STAGE_FOLLOWERS = 100
/** A pulled feed returns to fan-out at this fraction of `--pull-threshold`. */
const RESUME_FAN_OUT_RATIO = 0.8
/** Where the part of a stamp that identifies its process starts. */
const PROCESS_ID_OFFSET = 19

/** The state that a batch of jobs shares. */
export interface Batch {
  readonly store: StoreReads
  readonly limits: Limits
  readonly groups: Groups
  /** The remaining feeds become a new job, so that one large feed does not delay all others. */
  readonly feedsPerJob: number
  /** When the batch started. */
  readonly stamp: string
  /** Collects follow-up jobs. */
  readonly rest: Job[]
  /** Undefined if no feed needs update events. */
  readonly updates: Updates | undefined
}

/** First stage: the active followers. */
export async function toActiveFollowers(batch: Batch, job: JobOf<'readers'>): Promise<Change[]> {
  const { store, limits, feedsPerJob, rest } = batch
  const { feed, id, after, begun = batch.stamp, count = 0 } = job
  const { isPulled, recordUpdate, change } = await postedIn(batch, job)
  if (after === undefined) recordUpdate?.(feed, true)
  if (job.hide === true) return []
  const { at: given, foreignId } = job
  const cause = { ...(given && { at: given }), ...(foreignId && { foreignId }) }
  const all: Job = { v: 1, op: 'followers', feed, id, begun, ...cause }
  if (isPulled) {
    rest.push(all)
    return []
  }
  const prefix = followersOf(feed)
  if (after === undefined) {
    const enough = Math.min(SINGLE_STAGE_FOLLOWERS, feedsPerJob, limits.pushedFollowers)
    const followers = await store.range(within(prefix, enough))
    if (followers.length < enough) return followers.flatMap(change)
  }
  const active = activeFollowersOf(feed)
  const found = await store.range(within(active, feedsPerJob, after))
  const readers = found.map(([key]) => key.slice(active.length) as FeedId)
  const total = count + readers.length
  if (total > limits.pushedFollowers) return [[pulledKey(feed), PULLED]]
  const isMore = readers.length === feedsPerJob
  rest.push(isMore ? { ...job, begun, count: total, after: readers.at(-1)! } : all)
  const edges = await store.get(readers.map((reader) => prefix + reader))
  return readers.flatMap((reader, at) => change([prefix + reader, edges[at] ?? '']))
}

/** Second stage: the followers that the first stage did not cover. */
export async function toFollowers(batch: Batch, job: JobOf<'followers'>): Promise<Change[]> {
  const { store, limits, feedsPerJob, rest, stamp } = batch
  const { feed, after, count = 0 } = job
  const prefix = followersOf(feed)
  const { isPulled, change } = await postedIn(batch, job)
  const followers = await store.range(within(prefix, feedsPerJob, after))
  const total = count + followers.filter(([, edge]) => isFollowing(edge)).length
  const last = followers.at(-1)?.[0].slice(prefix.length) as FeedId | undefined
  const next =
    last !== undefined && followers.length === feedsPerJob
      ? { ...job, count: total, after: last }
      : undefined
  if (isPulled) {
    // Only count the followers, to decide whether to return to fan-out.
    if (total > limits.pushedFollowers * RESUME_FAN_OUT_RATIO) return []
    rest.push(next ?? { v: 1, op: 'push', feed, since: stamp })
    return next === undefined ? [[pulledKey(feed), pushingSince(stamp)]] : []
  }
  if (total > limits.pushedFollowers) return [[pulledKey(feed), PULLED]]
  if (next !== undefined) rest.push(next)
  const done = await doneBefore(batch, job, next?.after)
  return followers.filter(([key]) => !done.has(key.slice(prefix.length))).flatMap(change)
}

/** Reads the state of the job's activity. `change` gives the resulting timeline changes for one follower. */
async function postedIn(
  { store, groups, updates }: Batch,
  { feed, id, at, foreignId }: JobOf<'readers'> | JobOf<'followers'>,
): Promise<{
  isPulled: boolean
  /** Records an update event for a feed. Undefined if no events are wanted, or a later command has superseded this one. */
  recordUpdate: ((feed: FeedId, isAffected: boolean) => void) | undefined
  change: (follower: Entry) => Change[]
}> {
  const keys = [
    pulledKey(feed),
    postedTo(feed) + id,
    postedMembershipKey(id, feed),
    sentMembershipKey(id, feed),
  ]
  if (groups.hasAggregated) keys.push(activityKey(id))
  const [pulled, posted, own, sent, content] = await store.get(keys)
  const since = posted && withoutDetails(posted)
  const details = detailsFor(groups, textOf(content), since ?? '')
  const start = followersOf(feed).length
  const isSuperseded = (membership = ''): boolean =>
    stampOf(membership) > at! || addedAt(membership) === at
  const isCurrent =
    at !== undefined && (since === undefined ? ![own, sent].some(isSuperseded) : since === at)
  const recordUpdate =
    updates === undefined || !isCurrent
      ? undefined
      : (recipient: FeedId, isAffected: boolean): void => {
          const origin = recipient === feed ? undefined : feed
          if (isAffected)
            updates.record(recipient, id, since !== undefined, { at, foreignId, origin })
        }
  const change = ([key, edge]: Entry): Change[] => {
    if (isUnfollowed(edge)) return []
    const follower = key.slice(start) as FeedId
    const isShown = since !== undefined && isVisible(edge, id, since)
    recordUpdate?.(follower, isShown || (since === undefined && isVisible(edge, id, at!)))
    return [[`${timelineOf(follower)}${id} ${feed}`, isShown ? details(follower) : undefined]]
  }
  return { isPulled: pulled === PULLED, recordUpdate, change }
}

/**
 * The followers in (`after`, `last`] that the first stage covered, because they were active before it began. If
 * another process began it, none is skipped, since its clock may differ.
 */
async function doneBefore(
  { store, feedsPerJob, stamp }: Batch,
  { feed, after, begun = '' }: JobOf<'followers'>,
  last: FeedId | undefined,
): Promise<ReadonlySet<string>> {
  if (begun.slice(PROCESS_ID_OFFSET) !== stamp.slice(PROCESS_ID_OFFSET)) return new Set()
  const prefix = activeFollowersOf(feed)
  const range = within(prefix, feedsPerJob, after)
  const known = await store.range(
    // "!" makes the bound include `last`, but no longer name that starts with it.
    last === undefined ? range : { ...range, before: `${prefix}${last}!` },
  )
  return new Set(
    known.filter(([, since]) => since < begun).map(([key]) => key.slice(prefix.length)),
  )
}
