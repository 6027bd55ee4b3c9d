import type { Activity } from '../activity/activity.ts'
import { type Marks, readMarks } from '../aggregate/marks.ts'
import { textOf } from '../activity/content.ts'
import type { FeedId } from '../feed-id.ts'
import { countsKey, parseCounts } from '../records/reaction.ts'
import { marksKey, TIMELINES } from '../store/keys.ts'
import type { Change, StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import { readEntries, readTexts } from '../timelines/timeline.ts'
import { ColumnCache } from './column-cache.ts'
import { MAX_RANKED, type Timeline } from './window.ts'

/** A load of a timeline from the store, with the writes that were observed while it was in flight. */
interface PendingLoad {
  readonly feed: FeedId
  /** Activities by id. */
  readonly written: Map<string, string>
  /** Reaction counts by activity id. */
  readonly counted: Map<string, string | undefined>
  /** Feeds that had an activity added or removed. */
  readonly posted: Set<string>
  readonly waiters: Waiter[]
  /** The feed itself was written. The result serves the current waiters, but is neither shared nor cached. */
  isStale: boolean
  /** The cache was invalidated, so the loaded activities may be stale too. */
  isInvalidated: boolean
}

interface Waiter {
  readonly use: (timeline: Timeline) => void
  readonly fail: (error: unknown) => void
}

/** Even an empty timeline takes memory, so the number of timelines is limited to `maxActivities` divided by this. */
const MIN_TIMELINE_COST = 10

/** An LRU cache of timelines, with the fields of their activities that rankings read. */
export class Timelines {
  readonly columns: ColumnCache
  readonly #store: StoreReads
  readonly #pulled: PulledFeeds
  readonly #maxActivities: number
  /** Least recently read first. */
  readonly #timelines = new Map<FeedId, Timeline>()
  /** The cached timelines that include pulled feeds. */
  readonly #pulling = new Map<FeedId, Timeline>()
  readonly #loads = new Set<PendingLoad>()
  /** Activities in all timelines together. */
  #size = 0

  /** @param maxActivities summed over all timelines: an activity in ten of them counts ten times. */
  constructor(store: StoreReads, pulled: PulledFeeds, maxActivities: number) {
    this.#store = store
    this.#pulled = pulled
    this.#maxActivities = maxActivities
    this.columns = new ColumnCache(maxActivities)
  }

  get size(): number {
    return this.#size
  }

  /** Least recently read first. */
  get all(): Timeline[] {
    return [...this.#timelines.values()]
  }

  /** The timeline is valid only while `use` runs. */
  async read<Result>(feed: FeedId, use: (timeline: Timeline) => Result): Promise<Result> {
    const known = this.#timelines.get(feed)
    if (known !== undefined) {
      this.#timelines.delete(feed)
      this.#timelines.set(feed, known)
      return use(known)
    }
    const { waiters } = this.#loadOf(feed)
    return new Promise((resolve, reject) => {
      waiters.push({
        use: (timeline) => {
          try {
            resolve(use(timeline))
          } catch (error) {
            reject(error)
          }
        },
        fail: reject,
      })
    })
  }

  /** Must be called for every write to the store. */
  changed(changes: readonly Change[]): void {
    const isInMemory = this.#timelines.size + this.#loads.size > 0
    for (const [key, value] of changes) {
      if (!isInMemory && key.startsWith(TIMELINES)) continue
      const [kind, name = ''] = key.split(' ', 2)
      if (kind === 'activity') this.#activityChanged(name, textOf(value))
      else if (kind === 'timeline' || kind === 'following') this.#feedChanged(name as FeedId)
      else if (kind === 'marks') this.#marked(name as FeedId, readMarks(value))
      else if (kind === 'counts') this.#counted(name, value)
      else if (kind === 'posted') this.#posted(name as FeedId)
      else if (kind === 'pulled') this.forget()
    }
  }

  #marked(feed: FeedId, marks: Marks): void {
    for (const load of this.#loads) load.isStale ||= load.feed === feed
    const timeline = this.#timelines.get(feed)
    if (timeline === undefined) return
    timeline.marks = marks
    timeline.windows.clear()
  }

  #counted(id: string, counts: string | undefined): void {
    if (!this.columns.readsCounts) return
    for (const { counted } of this.#loads) counted.set(id, counts)
    if (this.columns.has(id)) this.columns.updateCounts(id, parseCounts(counts))
  }

  #posted(feed: FeedId): void {
    this.#feedChanged(feed)
    for (const { posted } of this.#loads) posted.add(feed)
    for (const [follower, { pulled }] of this.#pulling) {
      if (pulled.has(feed)) this.#forget(follower)
    }
  }

  /** Drops all cached timelines. */
  forget(): void {
    for (const load of this.#loads) {
      load.isStale = true
      load.isInvalidated = true
    }
    for (const feed of this.#timelines.keys()) this.#forget(feed)
    this.columns.forgetUnused()
  }

  #activityChanged(id: string, text: string | undefined): void {
    if (text === undefined) {
      // Its timelines are invalidated by their own keys.
      this.columns.forget(id)
      return
    }
    for (const { written } of this.#loads) written.set(id, text)
    if (this.columns.has(id)) this.columns.update(id, JSON.parse(text) as Activity)
  }

  #feedChanged(feed: FeedId): void {
    for (const load of this.#loads) load.isStale ||= load.feed === feed
    this.#forget(feed)
  }

  #forget(feed: FeedId): void {
    const timeline = this.#timelines.get(feed)
    if (timeline === undefined) return
    this.#timelines.delete(feed)
    this.#pulling.delete(feed)
    this.#size -= timeline.entries.length
    this.#release(timeline)
  }

  #release({ entries }: Timeline): void {
    for (const { id } of entries) this.columns.release(id)
  }

  #loadOf(feed: FeedId): PendingLoad {
    for (const load of this.#loads) {
      if (load.feed === feed && !load.isStale) return load
    }
    const load: PendingLoad = {
      feed,
      written: new Map(),
      counted: new Map(),
      posted: new Set(),
      waiters: [],
      isStale: false,
      isInvalidated: false,
    }
    this.#loads.add(load)
    void this.#run(load)
    return load
  }

  async #run(load: PendingLoad): Promise<void> {
    const { feed, waiters } = load
    try {
      const { timeline, isComplete } = await this.#load(load)
      // The rest is synchronous, so no write can intervene.
      this.#loads.delete(load)
      for (const { use } of waiters) use(timeline)
      const isStale = load.isStale || !load.posted.isDisjointFrom(timeline.pulled)
      if (isStale || !isComplete) this.#release(timeline)
      else this.#keep(feed, timeline)
      if (load.isInvalidated) for (const { id } of timeline.entries) this.columns.forget(id)
    } catch (error) {
      this.#loads.delete(load)
      for (const { fail } of waiters) fail(error)
    }
  }

  #keep(feed: FeedId, timeline: Timeline): void {
    this.#timelines.set(feed, timeline)
    if (timeline.pulled.size > 0) this.#pulling.set(feed, timeline)
    this.#size += timeline.entries.length
    const maxTimelines = this.#maxActivities / MIN_TIMELINE_COST
    for (const oldest of this.#timelines.keys()) {
      const isFull = this.#size > this.#maxActivities || this.#timelines.size > maxTimelines
      if (!isFull || oldest === feed) return
      this.#forget(oldest)
    }
  }

  async #load({
    feed,
    written,
    counted,
  }: PendingLoad): Promise<{ timeline: Timeline; isComplete: boolean }> {
    const [marks] = await this.#store.get([marksKey(feed)])
    const pulled = await this.#pulled.of(feed)
    const found = await readEntries(this.#store, feed, { limit: MAX_RANKED }, pulled)
    const texts = new Map<string, string | undefined>()
    for (;;) {
      // Activities may have been evicted during the previous read, so repeat until none is missing.
      const ids = found.map(({ id }) => id).filter((id) => !this.columns.has(id) && !texts.has(id))
      if (ids.length === 0) break
      const [read, counts] = await Promise.all([
        readTexts(this.#store, ids),
        this.columns.readsCounts ? this.#store.get(ids.map(countsKey)) : [],
      ])
      ids.forEach((id, at) => texts.set(id, read[at]))
      counts.forEach((text, at) => counted.has(ids[at]!) || counted.set(ids[at]!, text))
    }
    const present = found.filter(({ id }) => {
      return this.columns.has(id) || (written.get(id) ?? texts.get(id)) !== undefined
    })
    const slots = Int32Array.from(present, ({ id }) =>
      this.columns.use(id, () => ({
        activity: JSON.parse(written.get(id) ?? texts.get(id)!) as Activity,
        counts: counted.get(id) === undefined ? undefined : parseCounts(counted.get(id)),
      })),
    )
    const entries = present.map((entry, row) => this.columns.shared(slots[row]!, entry))
    const timeline: Timeline = {
      entries,
      slots,
      pulled: pulled.followed,
      marks: readMarks(marks),
      windows: new Map(),
    }
    // An activity's content may be written after its feed entry.
    return { timeline, isComplete: entries.length === found.length }
  }
}
