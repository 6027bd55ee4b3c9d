// One scenario: an ordered topic with a backlog and delayed jobs goes from several partitions to one,
// while jobs are added, run and retried, and while the leaders of its partitions fail.
//
// Each key's jobs must start in the order in which one node starts them, and never run at once.

import { allPartitions } from '@tsq/cluster'

import { layoutOf } from '../../retired/support.ts'
import { CHANNEL, leaderOf } from '../../support.ts'
import { ACTIONS } from '../actions/index.ts'
import { TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import { type Run, Worker } from '../leases/worker.ts'
import { Oracle } from './oracle.ts'

const FAULTS = ['kill', 'kill', 'replace', 'stop', 'stall', 'isolate', 'elect']
const KEYS = 8
/** The clocks of two simulated nodes differ by less. */
const SKEW_MS = 450
const RECOVERY_MS = 180_000

interface Job {
  readonly id: number
  readonly key: number
  readonly delayMs: number
  /** The job took its place in the order at some time between these two. */
  readonly fromMs: number
  readonly toMs: number
}

export async function runRetired(seed: number): Promise<readonly string[]> {
  const cluster = await SimulatedCluster.start(seed, 3, 0.3, false)
  await new Scenario(cluster, seed % 4 !== 0).run()
  return cluster.history.violations
}

class Scenario {
  readonly #cluster: SimulatedCluster
  readonly #hasFaults: boolean
  readonly #oracle: Oracle
  readonly #jobs: Job[] = []
  /** Every start, with the id prefix of its log. */
  readonly #starts: { readonly id: number; readonly log: string }[] = []
  readonly #running = new Map<Run, number>()
  readonly #finished = new Set<number>()

  constructor(cluster: SimulatedCluster, hasFaults: boolean) {
    this.#cluster = cluster
    this.#hasFaults = hasFaults
    this.#oracle = new Oracle(cluster, CHANNEL)
  }

  async run(): Promise<void> {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    const settings = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_for: '5m' }
    const partitions = random.pick([2, 3, 6])
    await cluster.change({ kind: 'set', values: { ...settings, partitions } })
    await cluster.change({ kind: 'create', channel: CHANNEL })
    for (let left = 60; left > 0; left--)
      await this.#add(random.chance(0.3) ? random.between(8_000, 40_000) : 0)
    for (const holder of [1, 2]) this.#work(holder)
    await timeline.pass(random.pick([0, 700]))
    await cluster.change({ kind: 'set', values: { partitions: 1 } })
    if (this.#hasFaults) for (const fromMs of [0, 15_000]) this.#planFault(fromMs)
    for (let left = 100; left > 0; left--) {
      await this.#add(random.chance(0.05) ? random.between(500, 5_000) : 0)
      await timeline.pass(random.pick([0, 20, 1_000]))
    }
    const isDone = (): boolean => this.#finished.size === this.#jobs.length
    if (!(await timeline.until(isDone, RECOVERY_MS, 500))) this.#violated('jobs are left')
    await timeline.pass(1_000)
    this.#checkOrder()
  }

  #violated(text: string): void {
    this.#cluster.history.violations.push(text)
  }

  #planFault(fromMs: number): void {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    timeline.after(fromMs + random.pick([30, 600, random.between(0, 5_000)]), () => {
      const [home, ...retired] = allPartitions(layoutOf(cluster))
      const node = leaderOf(cluster, (random.chance(0.5) ? home! : random.pick(retired)).shard)
      if (node !== undefined)
        ACTIONS[random.pick(FAULTS)]!(cluster, node, random.pick([1_000, 9_000]))
    })
  }

  /** Repeats the publish until it is acknowledged. */
  async #add(delayMs: number): Promise<void> {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    const job = { id: this.#jobs.length, key: random.below(KEYS) }
    const command = delayMs > 0 ? `DPUB ${TOPIC} ${Math.round(delayMs)}\n` : `PUB ${TOPIC}\n`
    const fromMs = timeline.now + delayMs
    let isStored = false
    for (let left = 100; left > 0; left--) {
      const connection = random.pick(cluster.listening).connect({
        onOk: () => (isStored = true),
        onClosed: () => undefined,
      })
      connection.send(command, JSON.stringify(job))
      await timeline.until(() => isStored, 2_000, 2)
      connection.destroy()
      if (isStored) break
    }
    if (!isStored) this.#violated(`job ${job.id} was never stored`)
    this.#oracle.publish(command, JSON.stringify(job))
    this.#jobs.push({ ...job, delayMs, fromMs, toMs: timeline.now + delayMs })
  }

  #work(holder: number): Worker {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    const choose = () => random.pick(cluster.listening)
    const onRun = (run: Run): void => {
      const { id, key } = JSON.parse(run.body) as Job
      const log = run.id.slice(0, 6)
      for (const [other, itsKey] of this.#running) {
        // A new leader may repeat a run of its own log that its predecessor had not saved.
        const mayRepeat = this.#hasFaults && other.id.startsWith(log)
        if (itsKey === key && !mayRepeat) this.#violated(`${run.body} runs beside ${other.body}`)
      }
      this.#starts.push({ id, log })
      this.#running.set(run, key)
      timeline.after(random.pick([1, 20, 300, 1_500]), () => {
        this.#running.delete(run)
        const fails = random.chance(0.1)
        if (!fails && !run.isLost) this.#finished.add(id)
        run.respond(fails ? 'REQ' : 'FIN')
      })
    }
    return new Worker(timeline, {
      holder,
      channel: CHANNEL,
      ready: random.pick([2, 8]),
      choose,
      onRun,
    })
  }

  /** Whether only the clocks decide which of two jobs of a key is first. */
  #isTie(a: Job, b: Job): boolean {
    return a.delayMs + b.delayMs > 0 && a.fromMs < b.toMs + SKEW_MS && b.fromMs < a.toMs + SKEW_MS
  }

  /** A job may start after a later one only as a repeat, and only if both are in one log. */
  #checkOrder(): void {
    const { started } = this.#oracle
    if (started.length !== this.#jobs.length) this.#violated('the oracle lacks jobs')
    for (const [at, { id, log }] of this.#starts.entries()) {
      const job = this.#jobs[id]!
      const before = this.#starts.slice(0, at)
      const isRepeat = this.#hasFaults && before.some((one) => one.id === id)
      const overtaker = before.find((one) => {
        const other = this.#jobs[one.id]!
        if (other.key !== job.key || started.indexOf(other.id) <= started.indexOf(id)) return false
        return !this.#isTie(job, other) && !(isRepeat && one.log === log)
      })
      if (overtaker !== undefined) this.#violated(`job ${overtaker.id} has overtaken job ${id}`)
    }
  }
}
