// The global `performance` is a getter, which costs as much as reading the clock.
import { performance } from 'node:perf_hooks'

import { type Clock, writeNanoseconds } from '@tsq/broker'
import type { TimestampNs } from '@tsq/protocol'

/** How far timestamps may be from the wall clock before they follow a correction of it. */
const MAX_DRIFT_MS = 5

/** A timer that is later than this means that the process was stalled. */
const STALL_MS = 50
/** After a stall, timers wait this long so that queued input is read first. */
const READ_AFTER_STALL_MS = 50
const MAX_TIMER_MS = 2 ** 31 - 1

export class SystemClock implements Clock {
  #offsetMs = Date.now() - performance.now()

  now(): number {
    return performance.now()
  }

  wallMs(): number {
    return Date.now()
  }

  stamp(target: TimestampNs): void {
    const now = performance.now()
    const offsetMs = Date.now() - now
    // Date.now() is rounded down, so it may be up to a millisecond behind.
    const drift = offsetMs - this.#offsetMs
    if (drift > MAX_DRIFT_MS || drift < -MAX_DRIFT_MS) this.#offsetMs = offsetMs
    writeNanoseconds(this.#offsetMs + now, target)
  }

  after(ms: number, run: () => void): () => void {
    const delayMs = Math.min(Math.max(Math.ceil(ms), 0), MAX_TIMER_MS)
    const dueMs = performance.now() + delayMs
    let immediate: NodeJS.Immediate | undefined
    // Node runs timers before it reads sockets, and immediates after.
    const runWhenRead = (): void => {
      immediate = setImmediate(run)
    }
    let timer = setTimeout(() => {
      if (performance.now() - dueMs > STALL_MS) timer = setTimeout(runWhenRead, READ_AFTER_STALL_MS)
      else runWhenRead()
    }, delayMs)
    timer.unref()
    return () => {
      clearTimeout(timer)
      clearImmediate(immediate)
    }
  }

  soon(run: () => void): void {
    setImmediate(run)
  }
}

/** Keeps the process alive until `work` is done. The clock's timers do not, and neither do connections within the process. */
export async function stayAlive<T>(work: Promise<T>): Promise<T> {
  const timer = setInterval(() => undefined, MAX_TIMER_MS)
  try {
    return await work
  } finally {
    clearInterval(timer)
  }
}
