// One scenario: jobs with few attempts run through deploys, kills, frozen workers, workers that
// lack a handler, and jobs that end their process. It checks the two rules of
// docs/dev/workers.md#attempts-and-interruptions:
//
// 1. A job never dies for something that its handler did not do, and one that keeps killing its
//    worker dies by the limit.
// 2. While a worker has a free slot, a runnable job does not wait for long.

import { MemoryNsqd } from '@tsq/nsqd/testing'
import { Queue } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import { runWithQueues } from '../queue/scenario.ts'
import type { Outcome } from '../scenario.ts'
import { Route } from './route.ts'
import { type Application, type Plan, Worker } from './worker.ts'

const PERIOD_MS = 20_000
const GRACE_MS = 10_000
const ROUNDS = 5
const MAX_KILLS = 20
/** A job with a new name reaches a newer worker by chance, so it may take many deliveries. */
const MAX_WAIT_MS = { old: 15_000, new: 600_000 }

export function runAttemptsScenario(seed: number): Promise<Outcome> {
  return runWithQueues(seed, 3_600_000, (process) => new Scenario(process).play())
}

class Scenario {
  readonly #application: Application
  readonly #nsqd: MemoryNsqd
  readonly #attempts: number
  readonly #plans: Plan[] = []
  readonly #adders = new Map<string, Queue<number>>()
  readonly #workers: Worker[] = []
  #poisonsLeft: number
  #faultsLeft: number
  #losses = 0
  /** Until then, a job may be leased to a worker that is gone. */
  #leasedUntilMs = 0

  constructor(process: SimulatedProcess) {
    const { random, loop } = process
    const queues = random.pick([['a'], ['a'], ['a', 'b']])
    const onPoisoned = this.#lose.bind(this)
    this.#application = { ...process, queues, plans: this.#plans, onPoisoned }
    this.#nsqd = new MemoryNsqd({ msgTimeoutMs: PERIOD_MS }, loop)
    this.#nsqd.start(() => random.next())
    this.#attempts = random.pick([1, 1, 2, 5])
    // nsqd cannot tell a kill, or a crash by another queue's job, from a crash by the job itself.
    // There are as many of those as the limit lets a job survive.
    this.#poisonsLeft = random.between(0, queues.length === 1 ? 3 : 1)
    if (this.#poisonsLeft === 0) this.#faultsLeft = 4
    else this.#faultsLeft = queues.length === 1 ? 2 : 0
  }

  /** Returns the number of jobs. */
  async play(): Promise<number> {
    const { random, loop, queues } = this.#application
    for (const name of queues) {
      const queue = new Queue<number>(name, {
        connection: this.#route().broker,
        attempts: this.#attempts,
        retry: '1s..1s',
        settings: { priorities: random.chance(0.3) },
      })
      queue.on('error', () => {})
      this.#adders.set(name, queue)
      await queue.ready()
    }
    for (let left = random.between(1, 3); left > 0; left--) this.#start(left !== 2)
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = random.between(1, 4); left > 0; left--) await this.#add()
      await loop.sleep(random.pick([0, 30, 3_000]))
      await this.#disturb()
      await this.#watch(random.pick([1, 12, 20]))
    }
    while (this.#plans.some(({ outcome }) => outcome === undefined)) await this.#watch(5)
    await Promise.all([...this.#workers, ...this.#adders.values()].map((one) => one.close()))
    await loop.sleep(PERIOD_MS)
    return this.#plans.length
  }

  #route(): Route {
    return new Route(this.#application, this.#nsqd)
  }

  #start(isNewer: boolean): void {
    this.#workers.push(new Worker(this.#application, this.#route(), isNewer))
  }

  async #add(): Promise<void> {
    const { random, loop, queues } = this.#application
    const isPoison = random.chance(0.2) && this.#poisonsLeft-- > 0
    const throws = random.pick([0, 0, 0, this.#attempts - 1, Infinity])
    const plan: Plan = {
      queue: random.pick(queues),
      name: random.chance(0.2) ? 'new' : 'old',
      durationMs: random.pick(isPoison || throws > 1 ? [0, 50, 3_000] : [0, 50, 3_000, 40_000]),
      throws,
      poison: isPoison ? random.pick(['cut', 'silence'] as const) : undefined,
      // A worker that is already frozen may still get the job.
      lossesBefore: loop.now() < this.#leasedUntilMs ? 0 : this.#losses,
      failures: 0,
      kills: 0,
      outcome: undefined,
      runnableSinceMs: loop.now(),
    }
    const number = this.#plans.push(plan) - 1
    await this.#adders.get(plan.queue)!.add(number, { name: plan.name })
  }

  async #disturb(): Promise<void> {
    const { random, loop } = this.#application
    const worker = random.pick(this.#workers.filter(({ state }) => state === 'working'))
    const event = random.pick(['cut', 'cut', 'silence', 'deploy', 'restart', 'none'] as const)
    if (event === 'deploy') {
      void worker.close()
      this.#start(worker.isNewer)
      await loop.sleep(1_000)
      // The supervisor does not wait for close().
      if (random.chance(0.5)) worker.die('cut')
      this.#expectLeases(GRACE_MS)
    } else if (event === 'restart') {
      await this.#nsqd.stop()
      await loop.sleep(500)
      this.#nsqd.start(() => random.next())
      this.#expectLeases(PERIOD_MS)
    } else if (event !== 'none' && this.#faultsLeft-- > 0) {
      this.#lose(worker, event)
    }
  }

  #lose(worker: Worker, how: 'cut' | 'silence'): void {
    if (worker.state === 'working') this.#start(worker.isNewer)
    worker.die(how)
    this.#losses += 1
    // An idle worker is found to be frozen by its next job, or after two heartbeats.
    this.#expectLeases(how === 'cut' ? GRACE_MS : 60_000 + GRACE_MS)
  }

  #expectLeases(forMs: number): void {
    this.#leasedUntilMs = Math.max(this.#leasedUntilMs, this.#application.loop.now() + forMs)
  }

  async #watch(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left--) {
      await this.#application.loop.sleep(1_000)
      await this.#checkDeaths()
      this.#checkWaits()
    }
  }

  async #checkDeaths(): Promise<void> {
    const { history } = this.#application
    for (const [name, queue] of this.#adders) {
      const known = this.#plans.filter((plan) => plan.queue === name && plan.outcome === 'dead')
      const stored = this.#nsqd.broker!.find(`${name}.workers.dead`)?.own.log.endSequence ?? 1
      if (stored - 1 === known.length) continue
      for (const { data } of (await queue.list({ state: 'dead' })).jobs) {
        const plan = this.#plans[data!]!
        const isDeserved = plan.kills > 0 || plan.failures >= this.#attempts
        history.check(isDeserved, 'a job dies only of what its handler did', `job ${data}`)
        plan.outcome = 'dead'
      }
    }
    const isLimited = this.#plans.every(({ kills }) => kills <= MAX_KILLS)
    history.check(isLimited, 'a job that kills its workers dies')
  }

  #checkWaits(): void {
    const { history, loop } = this.#application
    const running = this.#workers.flatMap((worker) => [...worker.running])
    const mayBeSuspect = (plan: Plan): boolean => this.#losses - plan.lossesBefore >= 2
    for (const [number, plan] of this.#plans.entries()) {
      const isRunnable =
        plan.outcome === undefined &&
        !running.includes(plan) &&
        loop.now() >= this.#leasedUntilMs &&
        // All workers share this process, so a suspect waits for one on any of them.
        !(mayBeSuspect(plan) && running.some(mayBeSuspect)) &&
        this.#workers.some((worker) => worker.canStart(plan))
      if (!isRunnable) plan.runnableSinceMs = loop.now()
      const isPrompt = loop.now() - plan.runnableSinceMs <= MAX_WAIT_MS[plan.name]
      history.check(isPrompt, 'a job does not wait beside a free slot', `job ${number}`)
    }
  }
}
