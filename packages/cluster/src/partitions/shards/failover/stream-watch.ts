import { MANDATE_MS, MAX_GAP_MS } from '../../../detection/times.ts'
import type { StreamView } from '../../../replication/stream/replica-streams.ts'

/** What this node has seen of one shard's stream. The durations end when the latest poll was sent, so they do not grow without polls. */
export class StreamWatch {
  /** The latest view with a NATS leader; undefined if the stream did not exist. */
  view: StreamView | undefined
  /**
   * The number of consecutive polls that showed {@link view}. 0 while the stream has no NATS
   * leader.
   */
  polls = 0
  /** When the latest poll with a response was sent. */
  sentMs = -Infinity
  /** When the latest poll that found a NATS leader was sent, and when its response arrived. */
  #viewSentMs: number | undefined
  #viewMs: number | undefined
  /**
   * When this node first saw the stream's last record. The leader sent the record before this time.
   */
  #seenMs = 0
  #steadySinceMs = 0
  #activeMs = -Infinity

  /**
   * Takes the response to a poll. Returns false, and ignores the response, if a later poll has
   * already been answered.
   *
   * @param view undefined if the stream does not exist.
   */
  observe(view: StreamView | undefined, sentMs: number, nowMs: number): boolean {
    if (sentMs < this.sentMs) return false
    this.sentMs = sentMs
    if (view?.hasLeader === false) {
      this.polls = 0
      return true
    }
    const isFirst = this.#viewMs === undefined
    const hadGap = !isFirst && (this.polls === 0 || nowMs - this.#viewMs! > MAX_GAP_MS)
    if (isFirst || view?.key !== this.view?.key || view?.last !== this.view?.last) {
      // Date the sign of life to the previous poll. After a NATS election, a record may be new to
      // this node, and yet be as old as the last poll before the election.
      this.noteLife(this.#viewSentMs ?? nowMs)
      this.#seenMs = this.#steadySinceMs = nowMs
      this.polls = 0
    }
    if (hadGap) this.#steadySinceMs = nowMs
    this.view = view
    this.polls += 1
    this.#viewSentMs = sentMs
    this.#viewMs = nowMs
    return true
  }

  /**
   * Creates a second watch, for polls of the same stream from another source. The new watch
   * inherits what is known of the last record and of the leader's signs of life.
   */
  fork(): StreamWatch {
    const fork = new StreamWatch()
    fork.view = this.view
    fork.#viewMs = this.#viewMs
    fork.#viewSentMs = this.#viewSentMs
    fork.#seenMs = this.#seenMs
    fork.#activeMs = this.#activeMs
    return fork
  }

  /** Notes that the shard's leader was alive at this time. */
  noteLife(atMs: number): void {
    this.#activeMs = Math.max(this.#activeMs, atMs)
  }

  /** Whether the stream was last seen without any record, or did not exist. */
  get isUnused(): boolean {
    return this.#viewMs !== undefined && (this.view?.last ?? 0) === 0
  }

  /**
   * The time since the leader's last sign of life. This is an estimate, and decides nothing that
   * safety depends on.
   */
  get silentMs(): number {
    return this.sentMs - this.#activeMs
  }

  /** For how long the stream has been writable and unchanged. */
  get steadyMs(): number {
    return this.sentMs - this.#steadySinceMs
  }

  /** When the mandate that the last record in {@link view} gave the leader has certainly ended. */
  get mandateEndMs(): number {
    return this.#seenMs + MANDATE_MS
  }
}
