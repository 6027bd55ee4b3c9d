import type { ScheduleEntry } from '@tsq/cluster/catalog'

import { ScheduleError } from './error.ts'
import { MAX_REQUESTS } from './limits.ts'

interface Write {
  readonly dueMs: number
  /** The entry's count of runs at that time. */
  readonly runCount: number
}

/**
 * One request for a manual run, which must enter the schedule's entry once however often it is written.
 * A write without a response may have been stored, and the owner may have run it since. The entry shows
 * that only until the next run.
 */
export class ManualRun {
  /** Identifies the request in the entry. */
  dueMs = 0
  #latest: Write | undefined
  readonly #unanswered = new Set<Write>()

  /** Returns false if the entry has or had the request already. @throws if that is unknown. */
  addTo(entry: ScheduleEntry, nowMs: number): boolean {
    for (const { dueMs, runCount } of this.#unanswered) {
      const runsSince = entry.runCount - runCount
      const isKnown = entry.requests.includes(dueMs) || entry.refusedRequests?.includes(dueMs)
      if (isKnown || (runsSince > 0 && entry.lastDueMs === dueMs)) {
        this.dueMs = dueMs
        return false
      }
      if (runsSince < 0 || runsSince > 1) throw new Error('NATS has not confirmed the request')
    }
    if (entry.requests.length >= MAX_REQUESTS)
      throw new ScheduleError('SCHEDULE_CONFLICT', `${MAX_REQUESTS} runs are waiting already`)
    const latestMs = Math.max(entry.requests.at(-1) ?? 0, entry.refusedRequests?.at(-1) ?? 0)
    this.dueMs = Math.max(Math.floor(nowMs), latestMs + 1)
    this.#latest = { dueMs: this.dueMs, runCount: entry.runCount }
    entry.requests = [...entry.requests, this.dueMs]
    return true
  }

  /** Must be called when an attempt to store the entry has failed. */
  failed(): void {
    if (this.#latest !== undefined) this.#unanswered.add(this.#latest)
  }
}
