import type { StreamView } from '../../replication/stream/replica-streams.ts'

export interface Silent {
  /** Successful polls in a row that saw the same last record. */
  readonly polls: number
  /** Since the response to the first of them. The record was sent before that. */
  readonly ms: number
}

/** Counts the polls in which a shard's stream got no new record. Failed polls reset the count. */
export class ShardFailureDetector {
  readonly #seen = new Map<number, { last: number; polls: number; sinceMs: number }>()

  /** @param view undefined for a shard that has no stream yet. */
  observe(shard: number, view: StreamView | undefined, nowMs: number): Silent {
    // A stream without a NATS leader accepts no heartbeats, so its silence proves nothing.
    if (view?.hasLeader === false) {
      this.#seen.delete(shard)
      return { polls: 0, ms: 0 }
    }
    const last = view?.last ?? 0
    let seen = this.#seen.get(shard)
    if (seen?.last !== last) this.#seen.set(shard, (seen = { last, polls: 0, sinceMs: nowMs }))
    seen.polls += 1
    return { polls: seen.polls, ms: nowMs - seen.sinceMs }
  }

  pollFailed(): void {
    this.#seen.clear()
  }
}
