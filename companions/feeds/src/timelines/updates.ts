import { activityId, timeOfId } from '../activity/ids.ts'
import type { FeedId } from '../feed-id.ts'

/** The ids of activities that were added to a feed or removed from it, as published to its group's topic. */
export interface Update {
  readonly feed: FeedId
  readonly new: readonly string[]
  readonly deleted: readonly string[]
}

/** An update with what realtime messages also need. */
export interface FeedChange extends Update {
  /** The foreign ids of the deleted activities that had one, by activity id. */
  readonly foreignIds: Readonly<Record<string, string>>
  /** For each new activity that came from a followed feed: that feed, by activity id. */
  readonly origins: Readonly<Record<string, FeedId>>
}

/** Older changes, such as those replayed from a topic's history, produce no update. */
const MAX_AGE_MICROS = 3_600_000_000

interface Cause {
  /** The stamp of the command. */
  readonly at: string
  readonly foreignId?: string | undefined
  readonly origin?: FeedId | undefined
}

/** Collects what one batch of jobs changes in the feeds that are watched. */
export class Updates {
  readonly #isWatched: (feed: FeedId) => boolean
  readonly #stamp: string
  readonly #since: string
  /** By feed and id. */
  readonly #feeds = new Map<FeedId, Map<string, readonly [isPresent: boolean, cause: Cause]>>()

  /** @param stamp of the batch. */
  constructor(isWatched: (feed: FeedId) => boolean, stamp: string) {
    this.#isWatched = isWatched
    this.#stamp = stamp
    this.#since = activityId(timeOfId(stamp) - MAX_AGE_MICROS, '')
  }

  /** An empty collection for the same batch. */
  fork(): Updates {
    return new Updates(this.#isWatched, this.#stamp)
  }

  merge(other: Updates): void {
    for (const [feed, ids] of other.#feeds) {
      const known = this.#feeds.get(feed)
      if (known === undefined) this.#feeds.set(feed, ids)
      else for (const [id, change] of ids) known.set(id, change)
    }
  }

  record(feed: FeedId, id: string, isPresent: boolean, cause: Cause): void {
    if (cause.at < this.#since || !this.#isWatched(feed)) return
    let ids = this.#feeds.get(feed)
    if (ids === undefined) this.#feeds.set(feed, (ids = new Map()))
    ids.set(id, [isPresent, cause])
  }

  get all(): FeedChange[] {
    return [...this.#feeds].map(([feed, ids]) => {
      const added: string[] = []
      const deleted: string[] = []
      const foreignIds: Record<string, string> = {}
      const origins: Record<string, FeedId> = {}
      for (const [id, [isPresent, { foreignId, origin }]] of ids) {
        if (isPresent) added.push(id)
        else deleted.push(id)
        if (isPresent && origin !== undefined) origins[id] = origin
        if (!isPresent && foreignId !== undefined) foreignIds[id] = foreignId
      }
      return { feed, new: added, deleted, foreignIds, origins }
    })
  }
}
