// Feeds with more followers than can be written to. Each follower reads them with his own, by the same rule by which entries are written: so
// whether an activity was written before counts for nothing, and a feed can change between the two at any time.
//
//   pulled => "pulled"          its followers read it; nothing new is written to them
//           | "push" SP stamp   they still do, while they get what they missed
//           | "pushed"          they have it; the cleaner ends this when the feed has been quiet for a while

import { shows } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import { followingOf, POSTED, postedTo, PULLED_FEEDS, within } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, Entry, StoreReads } from '../store/store.ts'
import type { FeedEntry } from './timeline.ts'

export const PULLED = 'pulled'
export const PUSHED = 'pushed'
export const pushingSince = (stamp: string): string => `push ${stamp}`

const STAMP_CHARS = 36
/** There can't be more than the store has edges, divided by the followers that one must have. */
const MOST_FEEDS = 10_000

/** What one feed gets by reading others. */
export interface PulledEntries {
  /** All feeds that are read. What was written of them before doesn't count. */
  readonly origins: ReadonlySet<string>
  /** Those among them that have to do with this one. */
  readonly followed: ReadonlySet<string>
  readonly entries: readonly FeedEntry[]
}

export const NOTHING_PULLED: PulledEntries = {
  origins: new Set(),
  followed: new Set(),
  entries: [],
}

/** Keeps in memory which feeds are read by their followers, and their newest activities. */
export class PulledFeeds implements Observer {
  readonly #store: StoreReads
  readonly #mostEntries: number
  #origins: Promise<ReadonlySet<FeedId>> | undefined
  readonly #newest = new Map<string, Promise<readonly Entry[]>>()

  constructor(store: StoreReads, mostEntries: number) {
    this.#store = store
    this.#mostEntries = mostEntries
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
          .filter(([id, value]) => shows(edge, id, value.slice(0, STAMP_CHARS)))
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
    const found = await this.#store.range(within(PULLED_FEEDS, MOST_FEEDS)).catch((error) => {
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
    const range = { ...within(prefix, this.#mostEntries), isBackward: true }
    const reading = this.#store
      .range(range)
      .then((entries) => entries.map(([key, value]): Entry => [key.slice(prefix.length), value]))
    this.#newest.set(origin, reading)
    // A store that failed is asked again.
    reading.catch(() => this.#newest.delete(origin))
    return reading
  }
}
