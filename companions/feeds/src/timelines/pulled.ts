// A feed with too many followers for fan-out is "pulled": its activities are merged into each follower's timeline at
// read time. Both ways use the same rule, and written entries of a pulled feed are ignored, so a feed can switch at any
// time.
//
//   pulled => "pulled"          merged at read time, with no fan-out
//           | "push" SP stamp   still merged, while the followers are backfilled
//           | "pushed"          backfill complete; the cleaner deletes the key once the feed has been quiet for a while

import { isVisible } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import { followingOf, POSTED, postedTo, PULLED_FEEDS, within } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, Entry, StoreReads } from '../store/store.ts'
import { type FeedEntry, NOTHING_PULLED, type PulledEntries } from './timeline.ts'

export const PULLED = 'pulled'
export const PUSHED = 'pushed'
export const pushingSince = (stamp: string): string => `push ${stamp}`

const STAMP_CHARS = 36
/** There cannot be more pulled feeds than follow edges divided by `--pull-threshold`. */
const MAX_FEEDS = 10_000

/** Caches the list of pulled feeds and their newest activities. */
export class PulledFeeds implements Observer {
  readonly #store: StoreReads
  readonly #maxEntries: number
  #origins: Promise<ReadonlySet<FeedId>> | undefined
  readonly #newest = new Map<string, Promise<readonly Entry[]>>()

  constructor(store: StoreReads, maxEntries: number) {
    this.#store = store
    this.#maxEntries = maxEntries
  }

  changed(changes: readonly Change[]): void {
    for (const [key] of changes) {
      if (key.startsWith(PULLED_FEEDS)) this.#origins = undefined
      else if (this.#newest.size > 0 && key.startsWith(POSTED)) {
        this.#newest.delete(key.slice(POSTED.length, key.lastIndexOf(' ')))
      }
    }
  }

  forget(): void {
    this.#origins = undefined
    this.#newest.clear()
  }

  async of(feed: FeedId): Promise<PulledEntries> {
    const origins = await (this.#origins ??= this.#readOrigins())
    if (origins.size === 0) return NOTHING_PULLED
    const names = [...origins]
    const edges = await this.#store.get(names.map((origin) => followingOf(feed) + origin))
    const followed = names.flatMap((origin, at) =>
      edges[at] === undefined ? [] : [{ origin, edge: edges[at] }],
    )
    const entries = await Promise.all(
      followed.map(async ({ origin, edge }) => {
        const posted = await this.#newestOf(origin)
        return posted
          .filter(([id, value]) => isVisible(edge, id, value.slice(0, STAMP_CHARS)))
          .map(([id, value]): FeedEntry => ({ id, origin, value: value.slice(0, STAMP_CHARS) }))
      }),
    )
    return {
      origins,
      followed: new Set(followed.map(({ origin }) => origin)),
      entries: entries.flat(),
    }
  }

  async #readOrigins(): Promise<ReadonlySet<FeedId>> {
    const found = await this.#store.range(within(PULLED_FEEDS, MAX_FEEDS)).catch((error) => {
      this.#origins = undefined
      throw error
    })
    const names = found.map(([key]) => key.slice(PULLED_FEEDS.length) as FeedId)
    for (const known of this.#newest.keys()) {
      if (!names.includes(known as FeedId)) this.#newest.delete(known)
    }
    return new Set(names)
  }

  #newestOf(origin: FeedId): Promise<readonly Entry[]> {
    const known = this.#newest.get(origin)
    if (known !== undefined) return known
    const prefix = postedTo(origin)
    const range = { ...within(prefix, this.#maxEntries), isBackward: true }
    const reading = this.#store
      .range(range)
      .then((entries) => entries.map(([key, value]): Entry => [key.slice(prefix.length), value]))
    this.#newest.set(origin, reading)
    // Do not cache a failure.
    reading.catch(() => this.#newest.delete(origin))
    return reading
  }
}
