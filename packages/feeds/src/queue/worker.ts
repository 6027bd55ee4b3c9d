import { apply } from '../commands/apply.ts'
import { type Command, type Job, type Priority, priorityOf } from '../commands/command.ts'
import type { Figures } from '../figures.ts'
import type { Done, FanOut } from '../timelines/fan-out.ts'
import type { Told } from '../timelines/updates.ts'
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
  readonly jobs: readonly Job[]
  readonly updates: Told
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
      await this.#do(this.#commands, MOST_COMMANDS, async (items) => {
        const next = await apply(this.#store, items, this.#fanOut.groups)
        this.#figures.commands += items.length
        return { done: items.length, next, updates: [] }
      })
      await this.#doJobs('high')
      await this.#doJobs('low')
      await this.#do(this.#others, 1, async ([run]) => {
        return { done: 1, next: await run!(), updates: [] }
      })
    }
    this.#isRunning = false
  }

  get #isUrgent(): boolean {
    return this.#commands.length + this.#jobs.high.length + this.#others.length > 0
  }

  #doJobs(priority: Priority): Promise<void> {
    return this.#do(this.#jobs[priority], MOST_JOBS[priority], async (items) => {
      const now = performance.now()
      if (priority === 'high') this.#lastUrgentMs = now
      const isCalm = now - this.#lastUrgentMs > CALM_AFTER_MS
      const most = isCalm ? MOST_WHEN_CALM : MOST_CHANGES[priority]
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
    run: (items: Item[]) => Promise<Pick<Done, 'done' | 'updates'> & { next: readonly Job[] }>,
  ): Promise<void> {
    if (list.length === 0) return
    const batch = list.slice(0, most)
    try {
      const { done, next: jobs, updates } = await run(batch.map(({ item }) => item))
      void this.#end(list.splice(0, done), { jobs, updates })
    } catch (error) {
      for (const one of list.splice(0, batch.length)) one.failed(error)
    }
  }

  /** The next batch doesn't wait for nsqd. */
  async #end(batch: readonly Waiting<unknown>[], next: Next): Promise<void> {
    try {
      if (next.jobs.length + next.updates.length > 0) await this.#publish(next)
      for (const one of batch) one.done()
    } catch (error) {
      for (const one of batch) one.failed(error)
    }
  }
}
