import type { ConfigTable } from '@tsq/daemon'

import type { Activity } from '../../src/activity/activity.ts'
import { OlderMembers } from '../../src/aggregate/older-members.ts'
import { type ActivityGroup, readGroups } from '../../src/aggregate/read-groups.ts'
import { apply } from '../../src/commands/apply.ts'
import type { Job, CommandBody } from '../../src/commands/command.ts'
import { FanOut } from '../../src/timelines/fan-out.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { Groups } from '../../src/groups.ts'
import { activityId, Stamps, timeOfId } from '../../src/activity/ids.ts'
import { DEFAULT_LIMITS, type Limits } from '../../src/limits.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import { ObservedStore } from '../../src/store/observed.ts'
import { PulledFeeds } from '../../src/timelines/pulled.ts'
import { type Page, readEntries } from '../../src/timelines/timeline.ts'

/** In-memory feeds. Each command runs to completion, including its jobs. */
export class TestFeeds {
  readonly store = new ObservedStore(new MemoryStore())
  readonly #pulled: PulledFeeds
  readonly #limits: Limits
  #groups = new Groups()
  #fanOut!: FanOut
  #olderMembers!: OlderMembers
  readonly stamps = new Stamps()

  constructor(limits: Partial<Limits> = {}) {
    this.#limits = { ...DEFAULT_LIMITS, ...limits }
    this.#pulled = new PulledFeeds(this.store, this.#limits.timelineEntries)
    this.store.addObservers(this.#pulled)
    this.configure()
  }

  /** As after a restart with another configuration. */
  configure(...tables: readonly ConfigTable[]): void {
    this.#groups = new Groups(tables)
    this.#olderMembers = new OlderMembers(this.store, this.#groups, this.#limits.timelineEntries)
    this.store.addObservers(this.#olderMembers)
    this.#fanOut = new FanOut(this.store, this.#limits, this.#groups)
  }

  async do(...bodies: readonly (CommandBody & { readonly at?: string })[]): Promise<void> {
    const commands = bodies.map((body) => ({ v: 1 as const, at: this.stamps.next(), ...body }))
    await this.finish(await apply(this.store, commands, this.#groups))
  }

  /** Runs jobs and their follow-up jobs. */
  async finish(jobs: readonly Job[]): Promise<void> {
    for (let left = jobs; left.length > 0;) left = await this.#fanOut.run(left)
  }

  /** Adds an activity whose time and text are both `second`. */
  async add(
    feed: string,
    second: number,
    to: readonly string[] = [],
    more: object = {},
  ): Promise<string> {
    const id = activityId(second * 1_000_000, `post:${second}`)
    const activity = { id, text: String(second), ...more } as unknown as Activity
    await this.do({ op: 'add', feed: feed as FeedId, activity, to: to as FeedId[] })
    return id
  }

  /** Adds an activity, and returns the contents of the watched feeds before and after each round of jobs. */
  async addInSteps(
    feed: FeedId,
    second: number,
    watched: readonly FeedId[],
  ): Promise<number[][][]> {
    const id = activityId(second * 1_000_000, undefined)
    const activity = { id } as unknown as Activity
    const at = this.stamps.next()
    let jobs = await apply(this.store, [{ v: 1, at, op: 'add', feed, activity, to: [] }])
    const seen = [await this.readAll(watched)]
    while (jobs.length > 0) {
      jobs = await this.#fanOut.run(jobs)
      seen.push(await this.readAll(watched))
    }
    return seen
  }

  readAll(feeds: readonly FeedId[]): Promise<number[][]> {
    return Promise.all(feeds.map((feed) => this.read(feed)))
  }

  groupsIn(feed: string): Promise<ActivityGroup[]> {
    return readGroups(
      {
        store: this.store,
        groups: this.#groups,
        limits: this.#limits,
        pulled: this.#pulled,
        olderMembers: this.#olderMembers,
      },
      feed as FeedId,
    )
  }

  async follow(source: string, target: string, copy: number): Promise<void> {
    await this.do({ op: 'follow', source: source as FeedId, target: target as FeedId, copy })
  }

  /** The times of a feed's activities, in seconds. */
  async read(feed: string, page: Partial<Page> = {}): Promise<number[]> {
    const pulled = await this.#pulled.of(feed as FeedId)
    const entries = await readEntries(this.store, feed as FeedId, { limit: 100, ...page }, pulled)
    return entries.map(({ id }) => timeOfId(id) / 1_000_000)
  }
}
