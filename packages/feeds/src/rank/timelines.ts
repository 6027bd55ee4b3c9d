import type { Activity } from '../activity/activity.ts'
import { type Marks, readMarks } from '../aggregate/marks.ts'
import { textOf } from '../activity/content.ts'
import type { FeedId } from '../feed-id.ts'
import { countsKey, parseCounts } from '../records/reaction.ts'
import { marksKey, TIMELINES } from '../store/keys.ts'
import type { Change, StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import { readEntries, readTexts } from '../timelines/timeline.ts'
import { Cells, type RankedEntry } from './cells.ts'
import type { Window } from './window.ts'

/** So many of the newest activities are ranked. */
export const MOST_RANKED = 1_000

/** The newest activities of a feed, in memory. */
export interface Timeline {
  /** Newest first. */
  readonly entries: readonly RankedEntry[]
  readonly slots: Int32Array
  /** Feeds that are read with it, since they are not written to their followers. */
  readonly pulled: ReadonlySet<string>
  /** What the feed's reader has seen and read. */
  marks: Marks
  /** What was scored already, by what the scores depend on. */
  readonly windows: Map<string, Window>
}

/** A feed that is being read from the store. */
interface Reading {
  readonly feed: FeedId
  /** Activities that were written meanwhile. */
  readonly written: Map<string, string>
  /** The same for their reaction counts. */
  readonly counted: Map<string, string | undefined>
  /** Feeds to which something was posted, or from which it was removed. */
  readonly posted: Set<string>
  readonly waiting: Waiting[]
  /** The feed itself was written meanwhile: good for those who wait already, but for nobody else. */
  isOld: boolean
  /** Anything may have been written meanwhile. */
  isUnsure: boolean
}

interface Waiting {
  readonly use: (timeline: Timeline) => void
  readonly fail: (error: unknown) => void
}

/** A timeline takes memory even where there is little in it. */
const LEAST_IN_A_TIMELINE = 10

/** Keeps the timelines that were read last, with what rankings need of their activities. */
export class Timelines {
  readonly cells: Cells
  readonly #store: StoreReads
  readonly #pulled: PulledFeeds
  readonly #mostActivities: number
  /** Those read last are at the end. */
  readonly #timelines = new Map<FeedId, Timeline>()
  /** Those among them that are read with other feeds. */
  readonly #pulling = new Map<FeedId, Timeline>()
  readonly #readings = new Set<Reading>()
  /** Activities in all timelines together. */
  #size = 0

  /** @param mostActivities in all timelines together: one that is in ten of them counts ten times. */
  constructor(store: StoreReads, pulled: PulledFeeds, mostActivities: number) {
    this.#store = store
    this.#pulled = pulled
    this.#mostActivities = mostActivities
    this.cells = new Cells(mostActivities)
  }

  get size(): number {
    return this.#size
  }

  /** Those in memory, the one read last at the end. */
  get all(): Timeline[] {
    return [...this.#timelines.values()]
  }

  /** The timeline is as `use` gets it only while `use` runs. */
  async read<Result>(feed: FeedId, use: (timeline: Timeline) => Result): Promise<Result> {
    const known = this.#timelines.get(feed)
    if (known !== undefined) {
      this.#timelines.delete(feed)
      this.#timelines.set(feed, known)
      return use(known)
    }
    const { waiting } = this.#readingOf(feed)
    return new Promise((resolve, reject) => {
      waiting.push({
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

  /** Must be told of all that was written to the store. */
  changed(changes: readonly Change[]): void {
    const isInMemory = this.#timelines.size + this.#readings.size > 0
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
    for (const reading of this.#readings) reading.isOld ||= reading.feed === feed
    const timeline = this.#timelines.get(feed)
    if (timeline === undefined) return
    timeline.marks = marks
    timeline.windows.clear()
  }

  #counted(id: string, counts: string | undefined): void {
    if (!this.cells.readsCounts) return
    for (const { counted } of this.#readings) counted.set(id, counts)
    if (this.cells.has(id)) this.cells.updateCounts(id, parseCounts(counts))
  }

  #posted(feed: FeedId): void {
    this.#feedChanged(feed)
    for (const { posted } of this.#readings) posted.add(feed)
    for (const [follower, { pulled }] of this.#pulling) {
      if (pulled.has(feed)) this.#forget(follower)
    }
  }

  /** Reads all timelines anew. */
  forget(): void {
    for (const reading of this.#readings) {
      reading.isOld = true
      reading.isUnsure = true
    }
    for (const feed of this.#timelines.keys()) this.#forget(feed)
    this.cells.forgetUnused()
  }

  #activityChanged(id: string, text: string | undefined): void {
    if (text === undefined) {
      // It leaves its feeds too.
      this.cells.forget(id)
      return
    }
    for (const { written } of this.#readings) written.set(id, text)
    if (this.cells.has(id)) this.cells.update(id, JSON.parse(text) as Activity)
  }

  #feedChanged(feed: FeedId): void {
    for (const reading of this.#readings) reading.isOld ||= reading.feed === feed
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
    for (const { id } of entries) this.cells.release(id)
  }

  #readingOf(feed: FeedId): Reading {
    for (const reading of this.#readings) {
      if (reading.feed === feed && !reading.isOld) return reading
    }
    const reading: Reading = {
      feed,
      written: new Map(),
      counted: new Map(),
      posted: new Set(),
      waiting: [],
      isOld: false,
      isUnsure: false,
    }
    this.#readings.add(reading)
    void this.#run(reading)
    return reading
  }

  async #run(reading: Reading): Promise<void> {
    const { feed, waiting } = reading
    try {
      const { timeline, isWhole } = await this.#load(reading)
      // From here on nothing else comes between.
      this.#readings.delete(reading)
      for (const { use } of waiting) use(timeline)
      const isOld = reading.isOld || [...reading.posted].some((one) => timeline.pulled.has(one))
      if (isOld || !isWhole) this.#release(timeline)
      else this.#keep(feed, timeline)
      if (reading.isUnsure) for (const { id } of timeline.entries) this.cells.forget(id)
    } catch (error) {
      this.#readings.delete(reading)
      for (const { fail } of waiting) fail(error)
    }
  }

  #keep(feed: FeedId, timeline: Timeline): void {
    this.#timelines.set(feed, timeline)
    if (timeline.pulled.size > 0) this.#pulling.set(feed, timeline)
    this.#size += timeline.entries.length
    const mostTimelines = this.#mostActivities / LEAST_IN_A_TIMELINE
    for (const oldest of this.#timelines.keys()) {
      const isFull = this.#size > this.#mostActivities || this.#timelines.size > mostTimelines
      if (!isFull || oldest === feed) return
      this.#forget(oldest)
    }
  }

  async #load({
    feed,
    written,
    counted,
  }: Reading): Promise<{ timeline: Timeline; isWhole: boolean }> {
    const [marks] = await this.#store.get([marksKey(feed)])
    const pulled = await this.#pulled.of(feed)
    const found = await readEntries(this.#store, feed, { limit: MOST_RANKED }, pulled)
    const texts = new Map<string, string | undefined>()
    for (;;) {
      // What was in memory before the last read may have left it meanwhile.
      const ids = found.map(({ id }) => id).filter((id) => !this.cells.has(id) && !texts.has(id))
      if (ids.length === 0) break
      const [read, counts] = await Promise.all([
        readTexts(this.#store, ids),
        this.cells.readsCounts ? this.#store.get(ids.map(countsKey)) : [],
      ])
      ids.forEach((id, at) => texts.set(id, read[at]))
      counts.forEach((text, at) => counted.has(ids[at]!) || counted.set(ids[at]!, text))
    }
    const there = found.filter(({ id }) => {
      return this.cells.has(id) || (written.get(id) ?? texts.get(id)) !== undefined
    })
    const slots = Int32Array.from(there, ({ id }) =>
      this.cells.use(id, () => ({
        activity: JSON.parse(written.get(id) ?? texts.get(id)!) as Activity,
        counts: counted.get(id) === undefined ? undefined : parseCounts(counted.get(id)),
      })),
    )
    const entries = there.map((entry, row) => this.cells.shared(slots[row]!, entry))
    const timeline: Timeline = {
      entries,
      slots,
      pulled: pulled.followed,
      marks: readMarks(marks),
      windows: new Map(),
    }
    // The text of an activity may come after its place in a feed.
    return { timeline, isWhole: entries.length === found.length }
  }
}
