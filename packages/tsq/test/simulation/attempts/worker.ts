// One process of an application, with a worker for each queue.

import { type Job, Queue } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import type { Route } from './route.ts'

const CLOSE_TIMEOUT_MS = 2_000
const TRACE = process.env['TSQ_TRACE'] === '1'

/** What a job's handler does, and what has become of the job. */
export interface Plan {
  readonly queue: string
  /** Only newer workers have a handler for `new`. */
  readonly name: 'old' | 'new'
  readonly durationMs: number
  /** How many runs throw before one succeeds. */
  readonly throws: number
  /** Set if each run ends its process: by a crash, or by blocking it for good. */
  readonly poison: 'cut' | 'silence' | undefined
  /** How many workers had been lost when it was added. */
  readonly lossesBefore: number
  failures: number
  kills: number
  outcome: 'succeeded' | 'dead' | undefined
  /** Since when it could have been running. */
  runnableSinceMs: number
}

export interface Application extends SimulatedProcess {
  readonly queues: readonly string[]
  readonly plans: readonly Plan[]
  onPoisoned(worker: Worker, how: 'cut' | 'silence'): void
}

export class Worker {
  state: 'working' | 'closing' | 'gone' = 'working'
  readonly running = new Set<Plan>()
  readonly route: Route
  readonly isNewer: boolean
  readonly #application: Application
  readonly #concurrency: number
  readonly #queues: Queue<number>[]

  constructor(application: Application, route: Route, isNewer: boolean) {
    this.#application = application
    this.route = route
    this.isNewer = isNewer
    this.#concurrency = application.random.pick([1, 4, 10])
    const handle = (job: Job<number>): Promise<void> => this.#handle(job)
    const log = (what: unknown): void => this.#log(String(what))
    this.#queues = application.queues.map((name) => {
      const options = { connection: route.broker, closeTimeoutMs: CLOSE_TIMEOUT_MS }
      const queue = new Queue<number>(name, options)
      queue.on('error', log).on('warning', log).on('failed', log)
      const handlers = { old: handle, ...(isNewer && { new: handle }) }
      queue.work(handlers, { concurrency: this.#concurrency })
      return queue
    })
  }

  canStart({ queue, name }: Plan): boolean {
    const used = [...this.running].filter((plan) => plan.queue === queue).length
    return this.state === 'working' && used < this.#concurrency && (this.isNewer || name === 'old')
  }

  async close(): Promise<void> {
    if (this.state === 'working') this.state = 'closing'
    await Promise.all(this.#queues.map((queue) => queue.close()))
    this.#end()
  }

  /** nsqd hears no more of it. Its queues are closed only to free their timers. */
  die(how: 'cut' | 'silence'): void {
    this.#log(`dies (${how})`)
    this.route.fail(how)
    this.#end()
    void this.#application.loop.sleep(1).then(() => this.close())
  }

  #end(): void {
    this.state = 'gone'
    this.running.clear()
  }

  async #handle(job: Job<number>): Promise<void> {
    const { plans, history, loop, random } = this.#application
    if (this.state === 'gone') return
    const plan = plans[job.data]!
    const run = `job ${job.data} has attempt ${job.attempts} after ${plan.failures} failures`
    this.#log(run)
    history.check(job.attempts <= plan.failures + 1, 'only a failure uses an attempt', run)
    this.running.add(plan)
    const signal = random.chance(0.5) ? job.signal : undefined
    if (plan.durationMs > 0) {
      const aborted = new Promise((resolve) => signal?.addEventListener('abort', resolve))
      await Promise.race([loop.sleep(plan.durationMs), aborted])
    }
    if (!this.running.delete(plan)) return
    plan.runnableSinceMs = loop.now()
    if (signal?.aborted === true) {
      random.pick([
        () => job.postpone(1),
        () => job.message.requeue(1),
        () => signal.throwIfAborted(),
        () => {},
      ])()
    } else if (plan.poison !== undefined) {
      plan.kills += 1
      this.#application.onPoisoned(this, plan.poison)
    } else if (plan.failures < plan.throws) {
      plan.failures += 1
      throw new Error('failed')
    } else {
      plan.outcome = 'succeeded'
    }
  }

  #log(text: string): void {
    if (TRACE) console.log(this.#application.loop.now(), this.route.broker.address, text)
  }
}
