import { apply } from '../commands/apply.ts'
import { type Command, type Job, type Priority, priorityOf } from '../commands/command.ts'
import type { Figures } from '../figures.ts'
import type { Done, FanOut } from '../timelines/fan-out.ts'
import type { FeedChange } from '../timelines/updates.ts'
import type { Store } from '../store/store.ts'

/** Commands and jobs that are done in one write. */
const MOST_COMMANDS = 1_000
const MOST_JOBS: Readonly<Record<Priority, number>> = { high: 100, low: 10 }
/** Entries of timelines in one write. Low jobs always get some room, and never hold up others for long. */
const MOST_CHANGES: Readonly<Record<Priority, number>> = { high: 4_000, low: 700 }
/** The same while nobody else wants anything: a larger write costs less. */
const MOST_WHEN_CALM = 4_000
const CALM_AFTER_MS = 100
/** While little else waits, a job may go on with more followers for so long. Otherwise the next thousand are a new job in nsqd. */
const LONGEST_RUN_MS = 100

/** What is published once the store has written. */
export interface Next {
  /** The stamps of the commands in the batch. */
  readonly applied: readonly string[]
  readonly jobs: readonly Job[]
  readonly updates: readonly FeedChange[]
}

interface Outcome extends Pick<Done, 'done' | 'updates'> {
  readonly applied?: readonly string[]
  readonly next: readonly Job[]
}

interface Waiting<Item> {
  readonly item: Item
  done(): void
  failed(error: unknown): void
}

/**
 * Does commands and jobs, one batch at a time. What comes while the store writes is the next batch. A promise resolves when
 * the store has written, and what follows is in the queue: only then may the message be finished.
 */
export class Worker {
  readonly #store: Store
  readonly #fanOut: FanOut
  readonly #publish: (next: Next) => Promise<void>
  readonly #figures: Figures
  readonly #commands: Waiting<Command>[] = []
  readonly #jobs: Readonly<Record<Priority, Waiting<Job>[]>> = { high: [], low: [] }
  readonly #others: Waiting<() => Promise<readonly Job[]>>[] = []
  #isRunning = false
  /** Entries that were written with this round's commands. They count against its high-priority jobs. */
  #changesAhead = 0
  /** When something else than a low job was done last. */
  #lastUrgentMs = -Infinity

  constructor(
    store: Store,
    fanOut: FanOut,
    publish: (next: Next) => Promise<void>,
    figures: Figures,
  ) {
    this.#store = store
    this.#fanOut = fanOut
    this.#publish = publish
    this.#figures = figures
  }

  command(item: Command): Promise<void> {
    this.#lastUrgentMs = performance.now()
    return this.#add(this.#commands, item)
  }

  job(item: Job): Promise<void> {
    return this.#add(this.#jobs[priorityOf(item)], item)
  }

  /** Runs something while nothing else changes the store. */
  alone(item: () => Promise<readonly Job[]>): Promise<void> {
    return this.#add(this.#others, item)
  }

  /** Rejects everything that has not been written yet. Nothing may be added afterwards. */
  abandon(reason: Error): void {
    for (const list of [this.#commands, this.#jobs.high, this.#jobs.low, this.#others]) {
      for (const one of list.splice(0)) one.failed(reason)
    }
  }

  #add<Item>(list: Waiting<Item>[], item: Item): Promise<void> {
    return new Promise((done, failed) => {
      list.push({ item, done, failed })
      if (!this.#isRunning) void this.#run()
    })
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    // What arrives in this turn of the event loop belongs to the first batch.
    await Promise.resolve()
    while (this.#isUrgent || this.#jobs.low.length > 0) {
      this.#changesAhead = 0
      await this.#do(this.#commands, MOST_COMMANDS, (items) => this.#apply(items))
      await this.#doJobs('high')
      await this.#doJobs('low')
      await this.#do(this.#others, 1, async ([run]) => {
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
    const startMs = performance.now()
    let jobs = await apply(this.#store, commands, this.#fanOut.groups)
    const updates: FeedChange[] = []
    const figures = this.#figures.fanOut.high
    const run = async (some: readonly Job[]): Promise<void> => {
      const found = await this.#fanOut.runSome(some, MOST_CHANGES.high)
      const done = new Set(some.slice(0, found.done))
      jobs = [...jobs.filter((job) => !done.has(job)), ...found.next]
      for (const update of found.updates) updates.push(update)
      figures.jobs += found.done
      figures.entries += found.changes
      figures.lagMs = performance.now() - startMs
      this.#changesAhead += found.changes
    }
    while (jobs.some(isForTargets)) await run(jobs.filter(isForTargets))
    const urgent = jobs.filter((job) => priorityOf(job) === 'high').slice(0, MOST_JOBS.high)
    if (urgent.length > 0) await run(urgent)
    this.#figures.commands += commands.length
    return { done: commands.length, applied: commands.map(({ at }) => at), next: jobs, updates }
  }

  get #isUrgent(): boolean {
    return this.#commands.length + this.#jobs.high.length + this.#others.length > 0
  }

  #doJobs(priority: Priority): Promise<void> {
    return this.#do(this.#jobs[priority], MOST_JOBS[priority], async (items) => {
      const now = performance.now()
      if (priority === 'high') this.#lastUrgentMs = now
      const isCalm = now - this.#lastUrgentMs > CALM_AFTER_MS
      const spent = priority === 'high' ? this.#changesAhead : 0
      const most = isCalm
        ? MOST_WHEN_CALM
        : Math.max(MOST_CHANGES.low, MOST_CHANGES[priority] - spent)
      const goesOn = (): boolean =>
        isCalm &&
        !this.#isUrgent &&
        this.#jobs.low.length < MOST_JOBS.low &&
        performance.now() - now < LONGEST_RUN_MS
      const found = await this.#fanOut.runSome(items, most, goesOn)
      const figures = this.#figures.fanOut[priority]
      figures.jobs += found.done
      figures.entries += found.changes
      return found
    })
  }

  /** Does the first ones of a list, as many as `run` takes. */
  async #do<Item>(
    list: Waiting<Item>[],
    most: number,
    run: (items: Item[]) => Promise<Outcome>,
  ): Promise<void> {
    if (list.length === 0) return
    const batch = list.slice(0, most)
    try {
      const { done, applied = [], next: jobs, updates } = await run(batch.map(({ item }) => item))
      void this.#end(list.splice(0, done), { applied, jobs, updates })
    } catch (error) {
      for (const one of list.splice(0, batch.length)) one.failed(error)
    }
  }

  /** The next batch doesn't wait for nsqd. */
  async #end(batch: readonly Waiting<unknown>[], next: Next): Promise<void> {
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
