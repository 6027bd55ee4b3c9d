import { apply } from '../commands/apply.ts'
import { type Command, type Job, type Priority, priorityOf } from '../commands/command.ts'
import type { Stats } from '../stats.ts'
import type { FanOutResult, FanOut } from '../timelines/fan-out.ts'
import type { FeedChange } from '../timelines/updates.ts'
import type { Store } from '../store/store.ts'

/** Commands and jobs per batch. */
const MAX_COMMANDS = 1_000
const MAX_JOBS: Readonly<Record<Priority, number>> = { high: 100, low: 10 }
/** Timeline entries per write. Low-priority jobs always make progress, but never delay other work for long. */
const MAX_CHANGES: Readonly<Record<Priority, number>> = { high: 4_000, low: 700 }
/** The limit while there is no urgent work. Larger writes are more efficient. */
const MAX_CHANGES_WHEN_IDLE = 4_000
const IDLE_AFTER_MS = 100
/** While idle, a job may continue with more followers for this long. Otherwise the rest becomes a new job in nsqd. */
const MAX_RUN_MS = 100

/** What is published once the store has written. */
export interface BatchResult {
  /** The stamps of the commands in the batch. */
  readonly applied: readonly string[]
  readonly jobs: readonly Job[]
  readonly updates: readonly FeedChange[]
}

interface Outcome extends Pick<FanOutResult, 'done' | 'updates'> {
  readonly applied?: readonly string[]
  readonly next: readonly Job[]
}

interface Pending<Item> {
  readonly item: Item
  done(): void
  failed(error: unknown): void
}

/**
 * Runs commands and jobs, one batch at a time. Work that arrives during a write forms the next batch. A promise resolves
 * once the write is durable and its follow-up jobs are in nsqd: only then may the message be finished.
 */
export class Worker {
  readonly #store: Store
  readonly #fanOut: FanOut
  readonly #publish: (next: BatchResult) => Promise<void>
  readonly #stats: Stats
  readonly #commands: Pending<Command>[] = []
  readonly #jobs: Readonly<Record<Priority, Pending<Job>[]>> = { high: [], low: [] }
  readonly #exclusiveTasks: Pending<() => Promise<readonly Job[]>>[] = []
  #isRunning = false
  /** Entries that were written with this round's commands. They count against its high-priority jobs. */
  #changesAhead = 0
  /** When a command or high-priority job was last seen. */
  #lastUrgentMs = -Infinity

  constructor(
    store: Store,
    fanOut: FanOut,
    publish: (next: BatchResult) => Promise<void>,
    stats: Stats,
  ) {
    this.#store = store
    this.#fanOut = fanOut
    this.#publish = publish
    this.#stats = stats
  }

  command(item: Command): Promise<void> {
    this.#lastUrgentMs = performance.now()
    return this.#add(this.#commands, item)
  }

  job(item: Job): Promise<void> {
    return this.#add(this.#jobs[priorityOf(item)], item)
  }

  /** Runs a task while nothing else changes the store. */
  runExclusive(item: () => Promise<readonly Job[]>): Promise<void> {
    return this.#add(this.#exclusiveTasks, item)
  }

  /** Rejects everything that has not been written yet. Nothing may be added afterwards. */
  abandon(reason: Error): void {
    for (const list of [this.#commands, this.#jobs.high, this.#jobs.low, this.#exclusiveTasks]) {
      for (const one of list.splice(0)) one.failed(reason)
    }
  }

  #add<Item>(list: Pending<Item>[], item: Item): Promise<void> {
    return new Promise((done, failed) => {
      list.push({ item, done, failed })
      if (!this.#isRunning) void this.#run()
    })
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    // Let the work that arrives in this tick join the first batch.
    await Promise.resolve()
    while (this.#isUrgent || this.#jobs.low.length > 0) {
      this.#changesAhead = 0
      await this.#runBatch(this.#commands, MAX_COMMANDS, (items) => this.#apply(items))
      await this.#runJobs('high')
      await this.#runJobs('low')
      await this.#runBatch(this.#exclusiveTasks, 1, async ([run]) => {
        return { done: 1, next: await run!(), updates: [] }
      })
    }
    this.#isRunning = false
  }

  /**
   * Applies commands and runs their first jobs at once, so that the response finds their effect: always in the targets of
   * an activity, and in followers as far as one batch of jobs goes. A redelivered command yields the same jobs.
   */
  async #apply(commands: readonly Command[]): Promise<Outcome> {
    let jobs = await apply(this.#store, commands, this.#fanOut.groups)
    const updates: FeedChange[] = []
    const stats = this.#stats.fanOut.high
    const run = async (some: readonly Job[]): Promise<void> => {
      const found = await this.#fanOut.runSome(some, MAX_CHANGES.high)
      const done = new Set(some.slice(0, found.done))
      jobs = [...jobs.filter((job) => !done.has(job)), ...found.next]
      for (const update of found.updates) updates.push(update)
      stats.jobs += found.done
      stats.entries += found.changes
      this.#changesAhead += found.changes
    }
    while (jobs.some(isForTargets)) await run(jobs.filter(isForTargets))
    const urgent = jobs.filter((job) => priorityOf(job) === 'high').slice(0, MAX_JOBS.high)
    if (urgent.length > 0) await run(urgent)
    this.#stats.commands += commands.length
    return { done: commands.length, applied: commands.map(({ at }) => at), next: jobs, updates }
  }

  get #isUrgent(): boolean {
    return this.#commands.length + this.#jobs.high.length + this.#exclusiveTasks.length > 0
  }

  #runJobs(priority: Priority): Promise<void> {
    return this.#runBatch(this.#jobs[priority], MAX_JOBS[priority], async (items) => {
      const now = performance.now()
      if (priority === 'high') this.#lastUrgentMs = now
      const isIdle = now - this.#lastUrgentMs > IDLE_AFTER_MS
      const spent = priority === 'high' ? this.#changesAhead : 0
      const max = isIdle
        ? MAX_CHANGES_WHEN_IDLE
        : Math.max(MAX_CHANGES.low, MAX_CHANGES[priority] - spent)
      const shouldContinue = (): boolean =>
        isIdle &&
        !this.#isUrgent &&
        this.#jobs.low.length < MAX_JOBS.low &&
        performance.now() - now < MAX_RUN_MS
      const found = await this.#fanOut.runSome(items, max, shouldContinue)
      const stats = this.#stats.fanOut[priority]
      stats.jobs += found.done
      stats.entries += found.changes
      return found
    })
  }

  /** Runs one batch from the front of the list. Items that `run` does not complete stay in the list. */
  async #runBatch<Item>(
    list: Pending<Item>[],
    max: number,
    run: (items: Item[]) => Promise<Outcome>,
  ): Promise<void> {
    if (list.length === 0) return
    const batch = list.slice(0, max)
    try {
      const { done, applied = [], next: jobs, updates } = await run(batch.map(({ item }) => item))
      void this.#finish(list.splice(0, done), { applied, jobs, updates })
    } catch (error) {
      for (const one of list.splice(0, batch.length)) one.failed(error)
    }
  }

  /** Publishes a batch's results and settles its promises. The next batch does not wait for this. */
  async #finish(batch: readonly Pending<unknown>[], next: BatchResult): Promise<void> {
    try {
      await this.#publish(next)
      for (const one of batch) one.done()
    } catch (error) {
      for (const one of batch) one.failed(error)
    }
  }
}

function isForTargets({ op }: Job): boolean {
  return op === 'sent'
}
