// One scenario: callers wait for the results of jobs, watch them and stop some, while nodes stop,
// die and lose power. The seeds take the setups in turn. `Ledger` has the rules.

import { Queue } from '@tsq/queue'

import { trace } from '../../contract/queue-calls.ts'
import { preload } from '../../contract/simulated/preload.ts'
import { Process } from '../../contract/simulated/process.ts'
import { SETUPS, SimulatedSetup } from '../../contract/simulated/setups.ts'
import type { Outcome } from '../scenario.ts'
import { Ledger, type Plan, type Report } from './ledger.ts'

const KINDS = ['restarting', 'node-down', 'growing', 'restarting', 'discovered']
const KEYS = ['ann', 'bob', 'cyd', 'dee']
const ROUNDS = 3
/** A renewal every 500 ms, and its way to the job's node and back. */
const STOP_MS = 1_000
/** A worker repeats its progress every 2 s, once it has reconnected. */
const PROGRESS_MS = 15_000
const SETTLE_MS = 600_000

let preloaded: Promise<void> | undefined

export async function runResultsScenario(seed: number): Promise<Outcome> {
  await (preloaded ??= preload())
  const process = new Process(seed)
  const kind = SETUPS[KINDS[seed % KINDS.length]!]!
  const ledger = new Ledger(process.loop, process.cluster.random)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, kind)
    await new Scenario(process, setup, ledger).play(kind.grows === true)
  })
  return { violations: ledger.history.violations, acknowledged: ledger.plans.length }
}

class Scenario {
  readonly #process: Process
  readonly #setup: SimulatedSetup
  readonly #ledger: Ledger
  readonly #caller: Queue<number, number, Report>
  readonly #worker: Queue<number, number, Report>
  readonly #waits: Promise<unknown>[] = []

  constructor(process: Process, setup: SimulatedSetup, ledger: Ledger) {
    this.#process = process
    this.#setup = setup
    this.#ledger = ledger
    this.#caller = this.#open()
    this.#worker = this.#open()
  }

  #open(): Queue<number, number, Report> {
    const { topic, queue: connection, layout } = this.#setup
    return new Queue<number, number, Report>(topic, {
      connection,
      keepResults: true,
      orderBy: 'key',
      attempts: 2,
      retry: '3s..3s',
      settings: layout === 'one node' ? { durability: 'synced' } : {},
    })
      .on('error', trace)
      .on('warning', trace)
      .on('failed', trace)
      .on('dead', trace)
  }

  async play(grows: boolean): Promise<void> {
    const { loop, cluster } = this.#process
    const { random } = cluster
    const { history, plans } = this.#ledger
    await this.#caller.ready()
    this.#worker.work((job) => this.#ledger.handle(job), { concurrency: 20 })
    await this.#stopWhileCalm()
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = random.between(3, 6); left > 0; left--) await this.#add()
      await loop.sleep(random.pick([20, 300, 1_000]))
      // The fault comes at a stop's confirmation, or just after a caller has got a result.
      const running = plans.filter((plan) => this.#ledger.activeRunOf(plan) !== undefined)
      const stops = running.filter(() => random.chance(0.5)).map((plan) => this.#stop(plan))
      this.#waits.push(...stops)
      const results = random.chance(0.5) ? stops : plans.flatMap((plan) => plan.waiting ?? [])
      await Promise.race([...results, loop.sleep(random.pick([5, 3_000]))])
      if (grows && round === 1) await this.#setup.grow({ call: 'nodesAdded', partitions: 1 }, true)
      else await this.#disturb()
      await this.#checkProgress()
    }
    let hasEnded = false
    void Promise.all(this.#waits).then(() => (hasEnded = true))
    for (let ms = 0; ms < SETTLE_MS; ms += 1_000) {
      if (hasEnded) break
      await loop.sleep(1_000)
    }
    history.check(hasEnded, 'a wait ends', plans.find(({ waiting }) => waiting !== undefined)?.id)
    if (hasEnded) {
      await this.#disturb()
      await Promise.all(plans.map((plan) => this.#ask(plan)))
    }
    await Promise.all([this.#caller.close(), this.#worker.close()])
  }

  async #add(fixed?: Partial<Plan>): Promise<Plan> {
    const plan = this.#ledger.plan(this.#process.cluster.random.pick(KEYS), fixed)
    await this.#caller.add(plan.number, { id: plan.id, key: plan.key })
    plan.waiting = this.#ask(plan).then(() => (plan.waiting = undefined))
    this.#waits.push(plan.waiting, this.#watch(plan))
    return plan
  }

  async #ask(plan: Plan): Promise<void> {
    const answer = await this.#caller
      .result(plan.id)
      .catch((error: Error & { reason?: string }) => error.reason ?? error.message)
    this.#ledger.onAnswer(plan, answer)
  }

  async #watch(plan: Plan): Promise<void> {
    try {
      let last: Report | string | undefined
      for await (const { state, progress, result } of this.#caller.watch(plan.id)) {
        this.#ledger.onProgress(plan, progress as Report | undefined)
        last = result ?? state
      }
      this.#ledger.onAnswer(plan, last!)
    } catch (error) {
      this.#ledger.history.check(false, 'a watch outlasts a failover', (error as Error).message)
    }
  }

  async #stop(plan: Plan): Promise<void> {
    const run = this.#ledger.activeRunOf(plan)
    plan.isCancelled = true
    // A call may fail during a fault, and then promises nothing.
    const result = await this.#caller.cancel(plan.id, { running: true }).catch(trace)
    if (result === 'stopping' || result === 'cancelled')
      this.#ledger.onStopped(plan, run, result === 'stopping')
  }

  async #stopWhileCalm(): Promise<void> {
    const { loop } = this.#process
    const plan = await this.#add({ durationMs: 30_000, throws: 0 })
    while (plan.runs.length === 0) await loop.sleep(100)
    await this.#stop(plan)
    this.#ledger.history.check(plan.stop?.metRun === true, 'a stop meets the running job', plan.id)
    await loop.sleep(STOP_MS)
    this.#ledger.history.check(plan.runs[0]!.signal.aborted, 'a handler is told within a second')
  }

  async #disturb(): Promise<void> {
    const { random } = this.#process.cluster
    const setup = this.#setup
    const how = random.pick(['stop', 'kill', 'power', 'power'] as const)
    await setup.disturb({ call: 'nodeDown', node: random.below(3), how })
    await setup.disturb({ call: 'nodeUp' })
  }

  async #checkProgress(): Promise<void> {
    const { loop } = this.#process
    const ledger = this.#ledger
    const endMs = loop.now() + PROGRESS_MS
    for (const plan of ledger.plans) {
      const run = ledger.activeRunOf(plan)
      if (run === undefined) continue
      while (run === ledger.activeRunOf(plan)) {
        const progress = (await this.#caller.find(plan.id))?.progress as Report | undefined
        if (progress?.run === run.number) break
        if (loop.now() > endMs) return ledger.history.check(false, 'progress is back', plan.id)
        await loop.sleep(500)
      }
    }
  }
}
