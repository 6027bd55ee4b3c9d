import type { StreamView } from '../stream/replica-streams.ts'

/** How long a stream has been without a new record. */
export interface Silence {
  /** Consecutive polls that found a NATS leader and the current last record, including the first to find them. */
  readonly polls: number
  /** Consecutive polls that found a NATS leader and the same last record as the poll before. */
  readonly repeats: number
  /**
   * The time since the response to the first of {@link polls}. The last record was sent before that
   * response.
   */
  readonly ms: number
}

interface Observed {
  readonly last: number
  polls: number
  repeats: number
  sinceMs?: number
}

/**
 * Measures the silence of streams. A live owner writes heartbeats, so a long enough silence is
 * treated as the owner's death.
 *
 * Thresholds must count polls, and not only time. A node that was paused, lost NATS or had its
 * clock jump made no polls meanwhile, so counting polls keeps that node from wrongly declaring an
 * owner dead.
 */
export class FailureDetector {
  readonly #observed = new Map<string, Observed>()

  /**
   * Takes one poll's result for a stream.
   *
   * @param view undefined if the stream does not exist, which counts as empty.
   */
  observe(
    streamName: string,
    view: Pick<StreamView, 'last' | 'hasLeader'> | undefined,
    nowMs: number,
  ): Silence {
    const { last = 0, hasLeader = true } = view ?? {}
    let observed = this.#observed.get(streamName)
    // A leaderless stream accepts no heartbeats, so its silence proves nothing.
    if (hasLeader && observed?.last === last) observed.repeats += 1
    else this.#observed.set(streamName, (observed = { last, polls: 0, repeats: 0 }))
    if (hasLeader) {
      observed.polls += 1
      observed.sinceMs ??= nowMs
    }
    const { polls, repeats, sinceMs = nowMs } = observed
    return { polls, repeats, ms: nowMs - sinceMs }
  }

  /** Forgets all streams except those given. After a failed poll, call this without any. */
  reset(except: readonly StreamView[] = []): void {
    const kept = new Set(except.map(({ streamName }) => streamName))
    for (const name of this.#observed.keys()) if (!kept.has(name)) this.#observed.delete(name)
  }
}
