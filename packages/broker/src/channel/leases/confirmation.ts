// Hot: `needOf` runs for every response to a lease.

import type { LeaseOutcome } from '../../window/outcomes.ts'
import type { Need, UnsavedResponses, WaitTimes } from './unsaved-responses.ts'

/**
 * Collects what the responses of one connection or request have changed, so that the sender is
 * answered only once those changes are durable. The logs that took the responses are remembered
 * here, since a log may have left its channel by the time of the confirmation.
 */
export class Confirmation {
  #needs = new Map<UnsavedResponses, Need>()

  /** Whether there is nothing to wait for. */
  get isEmpty(): boolean {
    return this.#needs.size === 0
  }

  needOf(log: UnsavedResponses): Need {
    let need = this.#needs.get(log)
    if (need === undefined) {
      need = { save: 0, deadLetters: [] }
      this.#needs.set(log, need)
    }
    return need
  }

  /**
   * Saves the responses since the last call. Calls `done` once, possibly before returning, with
   * whether all the responses are as durable as a publish.
   */
  wait(times: WaitTimes, done: (isSaved: boolean) => void): void {
    const needs = this.#needs
    if (needs.size === 0) return done(true)
    this.#needs = new Map()
    let left = needs.size
    let areAllSaved = true
    const ended = (isSaved: boolean): void => {
      areAllSaved &&= isSaved
      left -= 1
      if (left === 0) done(areAllSaved)
    }
    for (const [log, need] of needs) log.wait(need, times, ended)
  }
}

/** What the sender of a response is told, once {@link Confirmation.wait} has called back. */
export function confirmedOutcome(outcome: LeaseOutcome, isSaved: boolean): LeaseOutcome {
  if (outcome === 'unsaved') return isSaved ? 'lost' : 'unsaved'
  return outcome === 'done' && !isSaved ? 'unsaved' : outcome
}
