// The clients' work that an in-memory broker's clock waits for, since a message would time out if it moved on.

import { setTimeout as sleep } from 'node:timers/promises'

export interface WorkSource {
  /** For the warning. */
  readonly name: string
  /** How much real time a step of the clock waits for it. A test may be blocking a handler on purpose. */
  readonly waitMs: number
  /** One object for each thing in progress. */
  pending(): readonly object[]
  /** Awaited before the clock first moves, for messages that are still on their way to the broker. */
  flush?(): Promise<void>
}

export class PendingWork {
  readonly #sources = new Set<WorkSource>()
  /** What has been waited for in vain. */
  readonly #blocked = new WeakSet<object>()

  /** Returns a function that removes the source. */
  add(source: WorkSource): () => void {
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  async flush(): Promise<void> {
    for (const source of this.#sources) await source.flush?.()
  }

  /**
   * Returns a function for one call of `advance`, which sleeps a moment and returns true if work is in progress.
   *
   * @param waitMs overrides each source's limit.
   */
  waiter(waitMs: number | undefined): (stepStartedMs: number) => Promise<boolean> {
    const overdue = new Set<WorkSource>()
    return async (stepStartedMs) => {
      for (const source of this.#sources) {
        const pending = source.pending().filter((one) => !this.#blocked.has(one))
        if (pending.length === 0 || overdue.has(source)) continue
        if (performance.now() - stepStartedMs < (waitMs ?? source.waitMs)) return sleep(1, true)
        overdue.add(source)
        if (waitMs !== undefined) continue
        for (const one of pending) this.#blocked.add(one)
        process.emitWarning(
          `advance() has stopped waiting for ${source.name} after ${source.waitMs} ms; see its option waitMs`,
          { type: 'TsqWarning' },
        )
      }
      return false
    }
  }
}
