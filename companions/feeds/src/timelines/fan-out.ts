// Derives timelines. An entry depends on two stored facts: whether the activity is in its origin feed, and the follow
// edge between the two feeds. A change to either queues a job that reads both. The job of the last change sees the
// final state, so timelines converge however jobs are reordered, delayed or repeated.

import type { Job, JobOf } from '../commands/command.ts'
import { detailsFor, withoutDetails } from '../aggregate/details.ts'
import { textOf } from '../activity/content.ts'
import { isFollowing, isUnfollowed, isVisible } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import { Stamps } from '../activity/ids.ts'
import { Groups } from '../groups.ts'
import type { Limits } from '../limits.ts'
import {
  activeFollowersOf,
  activityKey,
  followersOf,
  followingOf,
  postedTo,
  pulledKey,
  readerKey,
  timelineOf,
  within,
} from '../store/keys.ts'
import { SharedRanges } from '../store/shared-ranges.ts'
import type { Change, Entry, Store, StoreReads } from '../store/store.ts'
import { PUSHED, pushingSince } from './pulled.ts'
import { toTargets } from './targets.ts'
import { type Batch, toFollowers, toActiveFollowers } from './to-followers.ts'
import { Trimmer } from './trimmer.ts'
import { type FeedChange, Updates } from './updates.ts'

/** The remaining feeds become a new job, so that one large feed does not delay all others. */
const FEEDS_PER_JOB = 1_000
/** Followers that one `push` job backfills. */
const BACKFILLED_PER_JOB = 10
/** Jobs that read from the store concurrently: at first, and once they have turned out to be small. */
const CONCURRENCY = 10
const MAX_CONCURRENCY = 100

export interface FanOutResult {
  /** The number of jobs completed. */
  readonly done: number
  readonly changes: number
  /** Follow-up jobs. */
  readonly next: Job[]
  readonly updates: readonly FeedChange[]
}

/** Runs fan-out jobs. Calls must not overlap each other or the application of commands. */
export class FanOut {
  readonly #store: Store
  readonly #limits: Limits
  readonly groups: Groups
  readonly #feedsPerJob: number
  readonly #trimmer: Trimmer
  readonly #stamps = new Stamps()
  #isWatched: ((feed: FeedId) => boolean) | undefined

  constructor(store: Store, limits: Limits, groups = new Groups(), feedsPerJob = FEEDS_PER_JOB) {
    this.#store = store
    this.#limits = limits
    this.groups = groups
    this.#feedsPerJob = feedsPerJob
    this.#trimmer = new Trimmer(store, limits.timelineEntries)
  }

  /** Reports the changes of these feeds as updates. */
  watch(isWatched: (feed: FeedId) => boolean): void {
    this.#isWatched = isWatched
  }

  /** Runs the jobs, and returns their follow-up jobs. */
  async run(jobs: readonly Job[]): Promise<Job[]> {
    const { next } = await this.runSome(jobs, Number.POSITIVE_INFINITY)
    return next
  }

  /**
   * Runs jobs from the front of the list until they change `maxChanges` entries. While `shouldContinue()` is true, it
   * also runs the continuations of `followers` jobs, in writes of the same size.
   */
  async runSome(
    jobs: readonly Job[],
    maxChanges: number,
    shouldContinue: () => boolean = () => false,
  ): Promise<FanOutResult> {
    const stamp = this.#stamps.next()
    const batch: Batch = {
      store: this.#store,
      limits: this.#limits,
      groups: this.groups,
      feedsPerJob: Math.min(this.#feedsPerJob, maxChanges),
      stamp,
      rest: [],
      updates: this.#isWatched && new Updates(this.#isWatched, stamp),
    }
    const { done, changes } = await this.#collectChanges(jobs, maxChanges, batch)
    let count = changes.length
    let written = this.#write(changes)
    try {
      while (shouldContinue()) {
        const rest = batch.rest.splice(0)
        const followers = rest.filter(isMoreFollowers)
        batch.rest.push(...rest.filter((job) => !isMoreFollowers(job)))
        if (followers.length === 0) break
        // These reads may miss the write in progress. That is safe: jobs of one batch do not see each other's changes either.
        const [found] = await Promise.all([
          this.#collectChanges(followers, maxChanges, batch),
          written,
        ])
        batch.rest.push(...followers.slice(found.done))
        count += found.changes.length
        written = this.#write(found.changes)
      }
    } finally {
      await written
    }
    const updates = batch.updates?.all ?? []
    return { done, changes: count, next: batch.rest, updates }
  }

  /** Computes the changes of jobs from the front of the list, until there are `maxChanges`. */
  async #collectChanges(
    jobs: readonly Job[],
    maxChanges: number,
    batch: Batch,
  ): Promise<{ done: number; changes: Change[] }> {
    // Activities of one feed often arrive together, and each reads the same followers (bench/feeds/burst.ts).
    const shared: Batch = { ...batch, store: new SharedRanges(batch.store) }
    const changes: Change[] = []
    let done = 0
    while (done < jobs.length && changes.length < maxChanges) {
      const room = maxChanges - changes.length
      const certain = Math.max(1, Math.min(Math.floor(room / batch.feedsPerJob), CONCURRENCY))
      const likely = done === 0 ? 0 : Math.min((room * done) / changes.length, MAX_CONCURRENCY)
      const results = await Promise.all(
        jobs.slice(done, done + Math.max(certain, Math.floor(likely))).map(async (job) => {
          const own: Batch = { ...shared, rest: [], updates: batch.updates?.fork() }
          return { own, found: await this.#changesOf(job, own) }
        }),
      )
      for (const [at, { own, found }] of results.entries()) {
        // These jobs were larger than the first ones. The others have changed nothing, and run again.
        if (at >= certain && changes.length >= maxChanges) break
        for (const change of found) changes.push(change)
        batch.rest.push(...own.rest)
        batch.updates?.merge(own.updates!)
        done += 1
      }
    }
    return { done, changes }
  }

  async #write(changes: readonly Change[]): Promise<void> {
    await this.#store.write(changes)
    await this.#trimmer.trim(changes)
  }

  #changesOf(job: Job, batch: Batch): Promise<Change[]> {
    switch (job.op) {
      case 'readers':
        return toActiveFollowers(batch, job)
      case 'followers':
        return toFollowers(batch, job)
      case 'sent':
        return toTargets(batch, job)
      case 'edge':
        return this.#syncEdge(job, batch)
      case 'visited':
        return this.#markActive(job, batch)
      case 'push':
        break
    }
    return this.#backfill(job, batch)
  }

  /** Reads the entries after `job.after`, and queues a continuation if there may be more. */
  async #next(
    prefix: string,
    job: JobOf<'visited' | 'push'>,
    { rest }: Batch,
    limit = this.#feedsPerJob,
  ): Promise<Entry[]> {
    const entries = await this.#store.range(within(prefix, limit, job.after))
    if (entries.length === limit) {
      rest.push({ ...job, after: entries.at(-1)![0].slice(prefix.length) as FeedId })
    }
    return entries
  }

  /** Records the feed as an active follower of each feed that it follows. */
  async #markActive(job: JobOf<'visited'>, batch: Batch): Promise<Change[]> {
    const { feed } = job
    const [reader] = await this.#store.get([readerKey(feed)])
    if (reader === undefined) return []
    const prefix = followingOf(feed)
    const edges = await this.#next(prefix, job, batch)
    const keys = edges
      .filter(([, edge]) => isFollowing(edge))
      .map(([key]) => activeFollowersOf(key.slice(prefix.length) as FeedId) + feed)
    const known = await this.#store.get(keys)
    return keys.filter((_, at) => known[at] === undefined).map((key) => [key, batch.stamp])
  }

  /** Backfills the followers of a feed that returns from pulling to fan-out. */
  async #backfill(job: JobOf<'push'>, batch: Batch): Promise<Change[]> {
    const { feed: target, since } = job
    const [state] = await this.#store.get([pulledKey(target)])
    // The feed is pulled again, or the backfill is complete.
    if (state !== pushingSince(since)) return []
    const prefix = followersOf(target)
    const followers = await this.#next(prefix, job, batch, BACKFILLED_PER_JOB)
    const changes = await Promise.all(
      followers.map(([key]) => {
        const source = key.slice(prefix.length) as FeedId
        return this.#syncEdge({ v: 1, op: 'edge', source, target }, batch)
      }),
    )
    const isEnd = followers.length < BACKFILLED_PER_JOB
    return isEnd ? [...changes.flat(), [pulledKey(target), PUSHED]] : changes.flat()
  }

  async #syncEdge({ source, target }: JobOf<'edge'>, { stamp, store }: Batch): Promise<Change[]> {
    const activeKey = activeFollowersOf(target) + source
    const [edge = '', reader, active] = await this.#store.get([
      followingOf(source) + target,
      readerKey(source),
      activeKey,
    ])
    const isActive = reader !== undefined && isFollowing(edge)
    const timeline = timelineOf(source)
    const ending = ` ${target}`
    const copied = isUnfollowed(edge)
      ? []
      : await newest(store, postedTo(target), this.#limits.copied)
    const entries = await newest(store, timeline, this.#trimmer.maxEntries)
    const since = new Map(
      copied.map(([key, value]) => [key.slice(postedTo(target).length), withoutDetails(value)]),
    )
    const present = new Map(
      entries
        .filter(([key]) => key.endsWith(ending))
        .map(([key, value]) => [key.slice(timeline.length, -ending.length), value]),
    )
    const others = [...present.keys()].filter((id) => !since.has(id))
    const posted = await this.#store.get(others.map((id) => postedTo(target) + id))
    const stamps = posted.map((value) => value && withoutDetails(value))
    const known = [...since, ...others.map((id, at) => [id, stamps[at]] as const)]
    const shown = new Map(known.filter(([id, at]) => at !== undefined && isVisible(edge, id, at)))
    const values = await this.#valuesOf(
      source,
      [...shown].filter(([id]) => !present.has(id)),
    )
    const changes = known
      .filter(([id]) => !shown.has(id) || !present.has(id))
      .map(([id]): Change => [
        timeline + id + ending,
        shown.has(id) ? (values.get(id) ?? '') : undefined,
      ])
    if (isActive !== (active !== undefined)) {
      changes.push([activeKey, isActive ? stamp : undefined])
    }
    return changes
  }

  /** The aggregation details of activities that are added to a feed, by id. */
  async #valuesOf(
    feed: FeedId,
    coming: readonly (readonly [id: string, at: string | undefined])[],
  ): Promise<ReadonlyMap<string, string>> {
    if (this.groups.of(feed).type === 'flat') return new Map()
    const contents = await this.#store.get(coming.map(([id]) => activityKey(id)))
    return new Map(
      coming.map(([id, since = ''], at) => [
        id,
        detailsFor(this.groups, textOf(contents[at]), since)(feed),
      ]),
    )
  }
}

function newest(store: StoreReads, prefix: string, limit: number): Promise<Entry[]> {
  return store.range({ ...within(prefix, limit), isBackward: true })
}

/** Whether the job is the continuation of a `followers` job. */
function isMoreFollowers(job: Job): boolean {
  return job.op === 'followers' && job.after !== undefined
}
