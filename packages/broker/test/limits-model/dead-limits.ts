// Which dead letters `max_dead` and `keep_dead_for` may discard, and which they must.

import assert from 'node:assert/strict'

import type { JobOptions, Span } from './job-options.ts'
import type { Message } from './message.ts'

/** How late `keep_dead_for` may discard a dead letter. */
const MAX_LATE_MS = 60_000

export class DeadLimits {
  /** For each dead letter, the start and the end of the step that stored it. */
  readonly #stored = new Map<Message, Span>()
  /** When the broker last started or `keep_dead_for` last changed, in Unix ms. */
  appliedMs = 0

  /**
   * Checks the dead letters after a step, and returns those that were rightly discarded in it.
   *
   * @param expected the dead letters that there would be if the step had discarded none.
   */
  explain(
    options: JobOptions,
    step: Span,
    expected: readonly Message[],
    listed: readonly Message[],
  ): Message[] {
    for (const one of expected) if (!this.#stored.has(one)) this.#stored.set(one, step)
    const storedAt = (one: Message): Span => this.#stored.get(one) ?? step
    const max = options.max_dead === 'none' ? 0 : options.max_dead || Infinity
    const keepMs = Number.parseInt(options.keep_dead_for, 10) * 1_000 || Infinity
    assert.ok(listed.length <= max, `${listed.length} dead letters exceed max_dead`)
    for (const one of listed) {
      const dueMs = Math.max(storedAt(one).maxMs + keepMs, this.appliedMs)
      assert.ok(step.maxMs <= dueMs + MAX_LATE_MS, `${one.sequence} has outlived keep_dead_for`)
    }
    const discarded = expected.filter((one) => !listed.includes(one))
    for (const one of discarded) {
      const { minMs } = storedAt(one)
      const isExcess = listed.filter((other) => storedAt(other).minMs >= minMs).length === max
      const isOld = step.maxMs >= minMs + keepMs
      assert.ok(isExcess || isOld, `the dead letter of ${one.sequence} is missing`)
    }
    return discarded
  }

  returned(message: Message): void {
    this.#stored.delete(message)
  }
}
