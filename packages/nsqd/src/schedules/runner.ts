import type { ScheduleEntry } from '@tsq/cluster/catalog'
import { backoffMs } from '@tsq/daemon'

import { clockProblem, nextDueMs } from './plan.ts'
import { type RunContext, step } from './run.ts'

const MAX_RUNNING = 16
/** While a schedule is due, a node checks this often whether it has become the owner. */
const OWNER_CHECK_MS = 500
const BACKOFF = { firstMs: 1_000, maxMs: 10_000 }

interface Failure {
  readonly message: string
  readonly retries: number
}

/** Wakes each schedule when it is due. */
export class Runner {
  readonly #context: RunContext
  readonly #maxSleepMs: number
  readonly #timers = new Map<string, () => void>()
  /** Due, and waiting for one of the running ones to end. */
  readonly #queue = new Set<string>()
  readonly #running = new Map<string, Promise<void>>()
  readonly #failures = new Map<string, Failure>()
  readonly #ahead = new Set<string>()
  #isStopped = false

  /** @param maxSleepMs how soon a jump of the wall clock is noticed. Timers do not follow it. */
  constructor(context: RunContext, maxSleepMs: number) {
    this.#context = context
    this.#maxSleepMs = maxSleepMs
  }

  /** Why the last step on this node failed, if it did. */
  failureOf(name: string): string | undefined {
    return this.#failures.get(name)?.message
  }

  /** Call when an entry is new or has changed. */
  watch({ name }: ScheduleEntry): void {
    if (!this.#running.has(name) && !this.#queue.has(name)) this.#sleep(name, 0)
  }

  /** Begins no more runs. Resolves once those in progress have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#queue.clear()
    for (const cancel of this.#timers.values()) cancel()
    await Promise.all(this.#running.values())
  }

  #sleep(name: string, minMs: number): void {
    const { catalog, clock } = this.#context
    this.#timers.get(name)?.()
    this.#timers.delete(name)
    const atMs = this.#wakeMs(catalog.get(name)!)
    if (atMs === Infinity || this.#isStopped) return
    const wait = (atLeastMs: number): void => {
      this.#checkClock(name)
      const ms = Math.max(Math.min(atMs - clock.wallMs(), this.#maxSleepMs), atLeastMs)
      this.#timers.set(
        name,
        clock.after(ms, () => (clock.wallMs() < atMs ? wait(1) : this.#wake(name))),
      )
    }
    wait(minMs)
  }

  #checkClock(name: string): void {
    const { catalog, clock, logger } = this.#context
    const problem = clockProblem(catalog.get(name)!, clock.wallMs())
    if (problem === undefined) {
      this.#ahead.delete(name)
    } else if (!this.#ahead.has(name)) {
      this.#ahead.add(name)
      logger.warn(`SCHEDULE(${name}): ${problem}`)
    }
  }

  #wakeMs(entry: ScheduleEntry): number {
    if (entry.run !== undefined || entry.requests.length > 0) return 0
    try {
      const dueMs = nextDueMs(entry)
      if (dueMs > this.#context.clock.wallMs()) this.#failures.delete(entry.name)
      return dueMs
    } catch (error) {
      // Another node's version of Node may know a zone that this one does not.
      this.#failed(entry.name, error as Error)
      return Infinity
    }
  }

  #wake(name: string): void {
    this.#timers.delete(name)
    this.#queue.add(name)
    this.#startQueued()
  }

  #startQueued(): void {
    for (const name of this.#queue) {
      if (this.#running.size === MAX_RUNNING) return
      this.#queue.delete(name)
      this.#running.set(name, this.#run(name))
    }
  }

  async #run(name: string): Promise<void> {
    let waitMs: number
    try {
      waitMs = (await step(this.#context, name)) ? 0 : OWNER_CHECK_MS
      this.#failures.delete(name)
    } catch (error) {
      waitMs = this.#failed(name, error as Error)
    }
    this.#running.delete(name)
    this.#sleep(name, waitMs)
    this.#startQueued()
  }

  /** Returns how long to wait. */
  #failed(name: string, { message }: Error): number {
    const last = this.#failures.get(name)
    const retries = last === undefined ? 0 : last.retries + 1
    if (message !== last?.message && !this.#isStopped) {
      this.#context.logger.warn(`SCHEDULE(${name}): cannot publish yet - ${message}`, {
        about: 'schedule',
      })
    }
    this.#failures.set(name, { message, retries })
    return backoffMs(BACKOFF, retries)
  }
}
