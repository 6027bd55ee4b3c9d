// Brings timelines up to date. An entry of a timeline follows from two things in the store: whether the activity is in the feed that it
// came from, and the edge between the two feeds. After each change of one of them a job comes here and looks at both. So whichever
// changes last, its job finds the other as it is, and no order, delay or repetition of jobs leaves a timeline wrong.

import type { Job, JobOf } from '../commands/command.ts'
import { detailsFor, withoutDetails } from '../aggregate/details.ts'
import { textOf } from '../activity/content.ts'
import { isFollowing, isOver, shows } from '../follows/edge.ts'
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
import type { Change, Entry, Store } from '../store/store.ts'
import { PUSHED, pushingSince } from './pulled.ts'
import { toTargets } from './targets.ts'
import { type Batch, toFollowers, toReaders } from './to-followers.ts'
import { Trimmer } from './trimmer.ts'
import { type FeedChange, Updates } from './updates.ts'

/** Feeds that one job looks at. What is left is another job, so that no feed holds up all others. */
const FEEDS_PER_JOB = 1_000
/** Followers that get all they missed in one job. */
const CAUGHT_UP_PER_JOB = 10
/** Jobs whose reading goes on at the same time. */
const TOGETHER = 10

export interface Done {
  /** How many of the jobs. */
  readonly done: number
  readonly changes: number
  /** What is left to do. */
  readonly next: Job[]
  readonly updates: readonly FeedChange[]
}

/** Brings timelines up to date. One call at a time, and none while commands are applied. */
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

  /** Does the jobs, and returns what is left to do. */
  async run(jobs: readonly Job[]): Promise<Job[]> {
    const { next } = await this.runSome(jobs, Number.POSITIVE_INFINITY)
    return next
  }

  /**
   * Does the first jobs, until so many entries are changed. While `goesOn()` is true, it also does what is left of `followers` jobs, as much
   * at a time.
   */
  async runSome(
    jobs: readonly Job[],
    mostChanges: number,
    goesOn: () => boolean = () => false,
  ): Promise<Done> {
    const stamp = this.#stamps.next()
    const batch: Batch = {
      store: this.#store,
      limits: this.#limits,
      groups: this.groups,
      feedsPerJob: Math.min(this.#feedsPerJob, mostChanges),
      stamp,
      rest: [],
      updates: this.#isWatched && new Updates(this.#isWatched, stamp),
    }
    const { done, changes } = await this.#look(jobs, mostChanges, batch)
    let count = changes.length
    let written = this.#write(changes)
    try {
      while (goesOn()) {
        const rest = batch.rest.splice(0)
        const followers = rest.filter(isMoreFollowers)
        batch.rest.push(...rest.filter((job) => !isMoreFollowers(job)))
        if (followers.length === 0) break
        // They may not see what the store is writing. Jobs that are done together don't see each other's changes either.
        const [found] = await Promise.all([this.#look(followers, mostChanges, batch), written])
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

  /** Finds what the first jobs change, until that is enough. */
  async #look(
    jobs: readonly Job[],
    mostChanges: number,
    batch: Batch,
  ): Promise<{ done: number; changes: Change[] }> {
    // Activities of one feed often come together, and each asks for the same followers (bench/feeds/burst.ts).
    const shared: Batch = { ...batch, store: new SharedRanges(batch.store) }
    const changes: Change[] = []
    let done = 0
    while (done < jobs.length && changes.length < mostChanges) {
      const room = Math.floor((mostChanges - changes.length) / batch.feedsPerJob)
      const some = jobs.slice(done, done + Math.max(1, Math.min(room, TOGETHER)))
      const found = await Promise.all(some.map((job) => this.#changesOf(job, shared)))
      for (const part of found) for (const change of part) changes.push(change)
      done += some.length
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
        return toReaders(batch, job)
      case 'followers':
        return toFollowers(batch, job)
      case 'sent':
        return toTargets(batch, job)
      case 'edge':
        return this.#alongEdge(job, batch)
      case 'visited':
        return this.#toFollowed(job, batch)
      case 'push':
        break
    }
    return this.#catchUp(job, batch)
  }

  /** The entries behind `after`, and a job for those that are too many. */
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

  /** The feeds that this one follows know that it has a reader. */
  async #toFollowed(job: JobOf<'visited'>, batch: Batch): Promise<Change[]> {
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

  /** Followers of a feed that they no longer read get what was not written to them. */
  async #catchUp(job: JobOf<'push'>, batch: Batch): Promise<Change[]> {
    const { feed: target, since } = job
    const [state] = await this.#store.get([pulledKey(target)])
    // There were too many followers again, or it is done.
    if (state !== pushingSince(since)) return []
    const prefix = followersOf(target)
    const followers = await this.#next(prefix, job, batch, CAUGHT_UP_PER_JOB)
    const changes = await Promise.all(
      followers.map(([key]) => {
        const source = key.slice(prefix.length) as FeedId
        return this.#alongEdge({ v: 1, op: 'edge', source, target }, batch)
      }),
    )
    const isEnd = followers.length < CAUGHT_UP_PER_JOB
    return isEnd ? [...changes.flat(), [pulledKey(target), PUSHED]] : changes.flat()
  }

  async #alongEdge({ source, target }: JobOf<'edge'>, { stamp }: Batch): Promise<Change[]> {
    const activeKey = activeFollowersOf(target) + source
    const [edge = '', reader, active] = await this.#store.get([
      followingOf(source) + target,
      readerKey(source),
      activeKey,
    ])
    const isActive = reader !== undefined && isFollowing(edge)
    const timeline = timelineOf(source)
    const ending = ` ${target}`
    const copied = isOver(edge) ? [] : await this.#newest(postedTo(target), this.#limits.copied)
    const entries = await this.#newest(timeline, this.#trimmer.mostEntries)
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
    const shown = new Map(known.filter(([id, at]) => at !== undefined && shows(edge, id, at)))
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

  /** What a feed keeps of activities that come to it, by id. */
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

  #newest(prefix: string, limit: number): Promise<Entry[]> {
    return this.#store.range({ ...within(prefix, limit), isBackward: true })
  }
}

/** What is left of a `followers` job. */
function isMoreFollowers(job: Job): boolean {
  return job.op === 'followers' && job.after !== undefined
}
