import { readDetails } from '../aggregate/details.ts'
import { GroupQuota } from '../aggregate/window.ts'
import type { FeedId } from '../feed-id.ts'
import { HIDDEN, SENT, timelineOf, TIMELINES, within } from '../store/keys.ts'
import type { Change, Entry, Store } from '../store/store.ts'

/** Entries that are read beyond those that a timeline can keep. */
const MAX_DELETED = 1_000
/** Counting costs as much as writing, so only about one entry in eight is sampled; more if the limit is small. */
const MAX_SAMPLE_WEIGHT = 8
/** Timelines that are read concurrently. */
const CONCURRENCY = 10
/** Maximum number of feeds with a counter. */
const MAX_COUNTED = 200_000

/** The number of entries to read to cover a whole timeline: its newest, those behind large groups, and its markers. */
export function maxTimelineEntries(limit: number): number {
  return 3 * limit + MAX_DELETED
}

/**
 * Enforces `--timeline-size` by deleting the oldest entries, except those that are still aggregated.
 *
 * Finding the size of a timeline means reading all of it. It is therefore checked only when it may be some hundred
 * entries over the limit, and the checks of a feed's followers are staggered.
 */
export class Trimmer {
  readonly #store: Store
  readonly #limit: number
  /** By how many entries a timeline may exceed the limit. */
  readonly #slack: number
  /** The number of entries that one sample represents. */
  readonly #sampleWeight: number
  /** By feed: how many more entries may be written before the next check. */
  readonly #left = new Map<string, { count: number }>()

  constructor(store: Store, limit: number) {
    this.#store = store
    this.#limit = limit
    this.#slack = Math.ceil(Math.min(limit, MAX_DELETED) / 2)
    this.#sampleWeight = Math.min(MAX_SAMPLE_WEIGHT, Math.ceil(this.#slack / 50))
  }

  get maxEntries(): number {
    return maxTimelineEntries(this.#limit)
  }

  /** Called with every fan-out write. Keys other than timeline entries are ignored. */
  async trim(changes: readonly Change[]): Promise<void> {
    const full = new Set<string>()
    for (let at = this.#step() - 1; at < changes.length; at += this.#step()) {
      const [key, value] = changes[at]!
      if (value === undefined || !key.startsWith(TIMELINES)) continue
      const feed = key.slice(TIMELINES.length, key.indexOf(' ', TIMELINES.length))
      let left = this.#left.get(feed)
      if (left === undefined) this.#left.set(feed, (left = { count: this.#jitter() }))
      left.count -= this.#sampleWeight
      if (left.count < 0) full.add(feed)
    }
    const feeds = [...full]
    while (feeds.length > 0) {
      const some = feeds.splice(0, CONCURRENCY)
      await Promise.all(some.map((feed) => this.#trimOne(feed as FeedId)))
    }
    // The counters restart at random values.
    if (this.#left.size > MAX_COUNTED) this.#left.clear()
  }

  /** The distance to the next sample. It is random, because a fixed stride would always skip the same followers. */
  #step(): number {
    return 1 + Math.floor(Math.random() * (2 * this.#sampleWeight - 1))
  }

  /** Jitter, so that timelines that are written together are not checked together. */
  #jitter(): number {
    return Math.floor(Math.random() * this.#slack)
  }

  async #trimOne(feed: FeedId): Promise<void> {
    const range = { ...within(timelineOf(feed), this.maxEntries), isBackward: true }
    const entries = await this.#store.range(range)
    const room = this.#limit - entries.length
    if (room >= 0) {
      // The count is an estimate. A margin of a tenth is far above its error.
      this.#left.set(feed, { count: room * 0.9 + this.#jitter() })
      return
    }
    await this.#store.write(surplusOf(entries, this.#limit).map(([key]) => [key, undefined]))
    // If the limit was lowered, there may be more entries than were read.
    this.#left.set(feed, { count: entries.length < this.maxEntries ? this.#slack : 0 })
  }
}

/** The entries to delete from a timeline, which is given newest first. */
function surplusOf(entries: readonly Entry[], limit: number): Entry[] {
  const quota = new GroupQuota(limit)
  let [shown, markers] = [0, 0]
  /** How the keys of the last hidden activity begin. */
  let hidden: string | undefined
  return entries.filter(([key, value]) => {
    if (key.endsWith(HIDDEN)) {
      hidden = key.slice(0, -HIDDEN.length)
      return ++markers > limit
    }
    if (hidden !== undefined && key.startsWith(hidden) && !key.endsWith(SENT)) return true
    const group = readDetails(value)?.key
    const counts = group !== undefined && quota.take(group)
    return ++shown > limit && !counts
  })
}
