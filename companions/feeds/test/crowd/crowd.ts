// A feed with very many followers, and another with a few active ones. The store is on disk, the queue in memory.

import assert from 'node:assert/strict'

import type { Activity } from '../../src/activity/activity.ts'
import { activityId, Stamps } from '../../src/activity/ids.ts'
import type { Job, CommandBody } from '../../src/commands/command.ts'
import { followed, NOTHING } from '../../src/follows/edge.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { Stats } from '../../src/stats.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { Worker } from '../../src/queue/worker.ts'
import { followersOf, followingOf, pulledKey } from '../../src/store/keys.ts'
import type { Change, Store } from '../../src/store/store.ts'
import { Cleaner } from '../../src/timelines/cleaner.ts'
import { FanOut } from '../../src/timelines/fan-out.ts'
import { PulledFeeds } from '../../src/timelines/pulled.ts'
import { readEntries } from '../../src/timelines/timeline.ts'

export const STAR = 'user:star' as FeedId
const FRIEND = 'user:friend' as FeedId
const FRIENDS = 500
const WRITE_BATCH = 10_000
const READ_CONCURRENCY = 50

const fan = (at: number): FeedId => `timeline:fan${at}` as FeedId
const friend = (at: number): FeedId => `timeline:friend${at}` as FeedId

export class Crowd {
  readonly #store: Store
  readonly #fans: number
  readonly #stamps = new Stamps()
  readonly #posts: string[] = []
  #worker: Worker
  #left = 0
  /** The pending jobs that fan out the star's posts. */
  #leftOfStar = 0

  constructor(store: Store, fans: number) {
    this.#store = store
    this.#fans = fans
    this.#worker = this.#workerFor(Number.MAX_SAFE_INTEGER)
  }

  /** Changes the pull threshold. */
  pullFrom(followers: number): void {
    this.#worker = this.#workerFor(followers)
  }

  #workerFor(pushedFollowers: number): Worker {
    const limits = { ...DEFAULT_LIMITS, pushedFollowers }
    const worker: Worker = new Worker(
      this.#store,
      new FanOut(this.#store, limits),
      async ({ jobs }) => this.#doAll(worker, jobs),
      new Stats(),
    )
    return worker
  }

  #doAll(worker: Worker, jobs: readonly Job[]): void {
    for (const job of jobs) {
      const isOfStar = Number('feed' in job && job.feed === STAR)
      this.#left++
      this.#leftOfStar += isOfStar
      void worker.job(job).finally(() => {
        this.#left--
        this.#leftOfStar -= isOfStar
      })
    }
  }

  /** Sets up all follows. The star's edges are written directly to the store. */
  async setUp(): Promise<void> {
    const edge = followed('', this.#stamps.next(), NOTHING)
    for (let at = 0; at < this.#fans; at += WRITE_BATCH) {
      const count = Math.min(WRITE_BATCH, this.#fans - at)
      const some = Array.from({ length: count }, (_, index) => fan(at + index))
      await this.#store.write(
        some.flatMap((one): Change[] => [
          [followersOf(STAR) + one, edge],
          [followingOf(one) + STAR, edge],
        ]),
      )
    }
    const friends = Array.from({ length: FRIENDS }, (_, at) => friend(at))
    const follows = friends.map((source): CommandBody => ({
      op: 'follow',
      source,
      target: FRIEND,
      copy: 0,
    }))
    const visits = friends.map((feed): CommandBody => ({ op: 'visit', feed }))
    await Promise.all([...follows, ...visits].map((command) => this.#do(command)))
    await this.idle()
  }

  #do(command: CommandBody): Promise<void> {
    return this.#worker.command({ v: 1, at: this.#stamps.next(), ...command })
  }

  async post(feed: FeedId): Promise<string> {
    const id = activityId(Date.now() * 1_000, undefined)
    await this.#do({ op: 'add', feed, activity: { id } as unknown as Activity, to: [] })
    if (feed === STAR) this.#posts.push(id)
    return id
  }

  /** Posts repeatedly to the small feed, and returns the p99 fan-out latency in milliseconds. */
  async friendLatencyP99(isUnfollowed: (posts: number) => boolean): Promise<number> {
    const waits: number[] = []
    while (!isUnfollowed(waits.length)) {
      const startedAt = performance.now()
      const id = await this.post(FRIEND)
      const last = friend(FRIENDS - 1)
      for (let hasArrived = false; !hasArrived;) {
        await new Promise((resolve) => setImmediate(resolve))
        const [entry] = await readEntries(this.#store, last, { limit: 1 })
        hasArrived = entry?.id === id
      }
      waits.push(performance.now() - startedAt)
    }
    const sorted = waits.toSorted((one, other) => one - other)
    return sorted[Math.ceil(sorted.length * 0.99) - 1]!
  }

  async isPulled(): Promise<boolean> {
    const [state] = await this.#store.get([pulledKey(STAR)])
    return state !== undefined
  }

  get isFlooded(): boolean {
    return this.#leftOfStar > 0
  }

  async idle(): Promise<void> {
    while (this.#left > 0) await new Promise((resolve) => setTimeout(resolve, 5))
  }

  /** Runs the cleaner, which ends pulling after a backfill. */
  async clean(): Promise<void> {
    const cleaner = new Cleaner(this.#store, { nowMs: () => Date.now() + 100_000 })
    while (!(await cleaner.step()));
  }

  /**
   * @param count the size of an evenly spread sample of fans.
   * @throws if a fan misses one of the star's posts, or has it twice
   */
  async check(when: string, count = this.#fans): Promise<void> {
    const pulled = new PulledFeeds(this.#store, DEFAULT_LIMITS.timelineEntries)
    const expected = this.#posts.toSorted().toReversed()
    const checkFrom = async (first: number): Promise<void> => {
      for (let at = first; at < count; at += READ_CONCURRENCY) {
        const feed = fan(Math.floor((at * this.#fans) / count))
        const entries = await readEntries(this.#store, feed, { limit: 100 }, await pulled.of(feed))
        const ids = entries.map(({ id }) => id)
        assert.deepEqual(ids, expected, `${feed} ${when}`)
      }
    }
    await Promise.all(Array.from({ length: READ_CONCURRENCY }, (_, first) => checkFrom(first)))
  }
}
