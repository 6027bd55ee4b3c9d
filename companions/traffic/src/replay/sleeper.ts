import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'

/** Waits until a time of `performance.now()`. */
export interface Sleeper {
  /** Shorter waits are skipped. */
  readonly minMs: number
  /** Resolves earlier when the signal aborts. */
  until(timeMs: number, signal: AbortSignal): Promise<void>
  close(): Promise<void>
}

/** Timers end up to a millisecond early or late. */
export class TimerSleeper implements Sleeper {
  readonly minMs = 0.5

  async until(timeMs: number, signal: AbortSignal): Promise<void> {
    for (;;) {
      const leftMs = timeMs - performance.now()
      if (leftMs <= this.minMs || signal.aborted) return
      await sleep(Math.min(leftMs, 60_000), undefined, { signal }).catch(() => {})
    }
  }

  async close(): Promise<void> {}
}

/** A dedicated thread can block in `Atomics.wait`, which is accurate to tens of microseconds. */
const THREAD = `
  const { parentPort } = require('node:worker_threads')
  const cell = new Int32Array(new SharedArrayBuffer(4))
  parentPort.on('message', (time) => {
    Atomics.wait(cell, 0, 0, Math.max(0, time - performance.timeOrigin - performance.now()))
    parentPort.postMessage(0)
  })`
/** Timers cover all but this last part of a wait, so the thread never blocks for long. */
const LAST_MS = 20

export class ThreadSleeper implements Sleeper {
  readonly minMs = 0.03
  readonly #timers = new TimerSleeper()
  readonly #thread = new Worker(THREAD, { eval: true })
  #onDue: (() => void) | undefined

  constructor() {
    this.#thread.on('message', () => this.#onDue?.())
  }

  async until(timeMs: number, signal: AbortSignal): Promise<void> {
    await this.#timers.until(timeMs - LAST_MS, signal)
    if (signal.aborted || timeMs - performance.now() <= this.minMs) return
    const isDue = new Promise<void>((resolve) => (this.#onDue = resolve))
    this.#thread.postMessage(performance.timeOrigin + timeMs, [])
    await isDue
  }

  async close(): Promise<void> {
    await this.#thread.terminate()
  }
}
