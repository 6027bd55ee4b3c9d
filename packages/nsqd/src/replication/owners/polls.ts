import type { StreamView } from '../stream/replica-streams.ts'

export const POLL_EVERY_MS = 3_000
/** So many polls without a word are worth telling. One may fall between two heartbeats. */
const QUIET = 2
/** With a longer pause between two polls this process may have stalled itself, and knows nothing of others. */
const MAX_GAP_MS = 6_000

/** A stream whose owner has written nothing lately. */
export interface QuietStream {
  readonly view: StreamView
  /** How much longer it must be quiet to count as silent; 0 if it does. */
  readonly leftMs: number
}

interface Seen {
  last: number
  /** How many polls in a row, but for the first, saw the same last record. */
  count: number
}

/**
 * Says which streams are quiet, and which have fallen silent. A living owner writes at least every three seconds.
 *
 * Looks are counted, not time. A node that was paused itself, whose clock jumped, or that had no NATS for a minute has seen
 * nothing, and concludes nothing.
 */
export class Polls {
  readonly #needed: number
  readonly #seen = new Map<string, Seen>()
  #askedMs = -Infinity

  /** @param adoptAfterMs how long a stream must have been silent. */
  constructor(adoptAfterMs: number) {
    this.#needed = Math.ceil(adoptAfterMs / POLL_EVERY_MS)
  }

  /**
   * Takes what a poll has seen, and returns the streams that are quiet.
   *
   * @param askedMs when it began, on a clock that never goes back. The answer may have taken a while.
   */
  poll(replicaStreams: readonly StreamView[], askedMs: number): QuietStream[] {
    if (askedMs - this.#askedMs > MAX_GAP_MS) this.#seen.clear()
    this.#askedMs = askedMs
    const names = new Set(replicaStreams.map(({ home }) => home))
    for (const home of this.#seen.keys()) if (!names.has(home)) this.#seen.delete(home)
    return replicaStreams.flatMap((view) => {
      const count = this.#count(view)
      const leftMs = Math.max(0, this.#needed - count) * POLL_EVERY_MS
      return count >= QUIET ? [{ view, leftMs }] : []
    })
  }

  #count({ home, last, isLed }: StreamView): number {
    const seen = this.#seen.get(home)
    // Without a leader nothing can be written, so silence says nothing.
    if (seen === undefined || seen.last !== last || !isLed) {
      this.#seen.set(home, { last, count: 0 })
      return 0
    }
    seen.count += 1
    return seen.count
  }

  /** A poll had no answer: the count begins anew. */
  failed(): void {
    this.#seen.clear()
  }
}
