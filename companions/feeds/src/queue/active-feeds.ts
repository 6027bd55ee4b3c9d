import { CappedSet } from '@tsq/daemon'

import type { FeedId } from '../feed-id.ts'

const DAY_MS = 86_400_000
/** With more feeds than this, some are reported more than once a day. */
const MAX_FEEDS = 100_000

/** Reports each feed that is read as active, about once a day. */
export class ActiveFeedTracker {
  readonly #report: (feed: FeedId) => Promise<void>
  readonly #nowMs: () => number
  readonly #today = new CappedSet<FeedId>(MAX_FEEDS)
  #day = 0

  constructor(report: (feed: FeedId) => Promise<void>, nowMs: () => number = Date.now) {
    this.#report = report
    this.#nowMs = nowMs
  }

  /** Never throws, so that a failed report cannot fail the read. */
  recordRead(feed: FeedId): void {
    const day = Math.floor(this.#nowMs() / DAY_MS)
    if (day !== this.#day) this.#today.clear()
    this.#day = day
    if (this.#today.has(feed)) return
    this.#today.add(feed)
    // After a failure, the next read reports it again.
    this.#report(feed).catch(() => this.#today.delete(feed))
  }
}
