// HTTP consumers share a channel with workers over TCP, on one nsqd. Restarts, closed connections
// and repeated requests must not run a job twice, break a key's order or use an attempt. A lost
// batch or a crash may do so to the jobs that it touches, and loses none.

import { LEASE_BYTES } from '@tsq/protocol'
import { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { LINGER_MS } from '../../../src/receive/limits.ts'
import { countUnfinished } from '../../../src/unfinished.ts'
import { type HttpRun, HttpWorker } from '../../receive/simulated-worker.ts'
import { type Received, Socketless } from '../../receive/socketless.ts'
import type { Job } from '../leases/ledger.ts'
import { accountForJobs, leaseScenarioOf } from '../leases/scenario.ts'
import { LEASE_OPERATIONS } from '../leases/steps.ts'
import { CHANNEL, PERIOD_MS, TOPIC } from '../leases/worker.ts'
import { World } from '../leases/world.ts'

const STEP_COUNT = 60
/** nsqd and the HTTP consumers take turns for this long. */
const SLICE_MS = 20
const LAST_SECONDS = 180
const ENDINGS = ['finished', 'finished', 'failed', 'postponed'] as const

class Stage {
  readonly world: World
  readonly workers: HttpWorker[]
  server: Socketless | undefined
  runCount = 0
  /** The HTTP consumers' time. Unlike the world's, it runs the callbacks of promises. */
  readonly #time = new Timeline()
  readonly #random: Random

  constructor(seed: number) {
    const random = (this.#random = new Random(seed))
    const { settings } = leaseScenarioOf(seed)
    const readyCounts = settings.readyCounts.slice(0, random.below(2))
    this.world = new World({ ...settings, readyCounts }, seed)
    this.server = new Socketless(this.world.process.broker)
    this.workers = Array.from({ length: random.between(1, 3) }, () => this.#addWorker())
  }

  #jobOf({ body }: Received): Job {
    return this.world.ledger.jobs.get(body!)!
  }

  #addWorker(): HttpWorker {
    const { ledger, settings } = this.world
    return new HttpWorker({
      time: this.#time,
      random: this.#random,
      topic: TOPIC,
      channel: CHANNEL,
      leaseMs: PERIOD_MS,
      max: this.#random.pick([1, 2, 10]),
      choose: () => this.server,
      onSent: ({ body, token }) => void ledger.sent(body!, token.slice(0, LEASE_BYTES), 'HTTP'),
      onRun: ({ message }) => {
        this.runCount += 1
        ledger.started(this.#jobOf(message), message.attempts)
      },
      onLost: settings.isPlanned ? undefined : (one) => void (this.#jobOf(one).isDisturbed = true),
      onViolation: (text) => ledger.check(false, 'the routes keep their contract', text),
    })
  }

  get runs(): HttpRun[] {
    return this.workers.flatMap(({ running }) => [...running])
  }

  end(run: HttpRun, how: (typeof ENDINGS)[number]): void {
    this.world.ledger.ended(this.#jobOf(run.message), run.isLost ? 'aborted' : how)
    run.end(how)
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= SLICE_MS) {
      this.world.advance(Math.min(left, SLICE_MS))
      await this.#time.pass(Math.min(left, SLICE_MS))
    }
  }

  async restart(isKilled: boolean): Promise<void> {
    const { world } = this
    const { consumers } = this.server!
    this.server = undefined
    if (isKilled) {
      // The ledger learns of a response in the callback of a promise, which must precede the kill.
      await this.#time.pass(0)
      for (const job of world.ledger.disturb(({ lease }) => lease !== undefined))
        job.lease = undefined
      world.ledger.revoked.clear()
      world.isListening = false
      world.process.die()
    } else {
      consumers.close()
      await this.#time.pass(0)
      world.ledger.check(consumers.waitingCount === 0, 'a shutdown ends the waits', '')
      await world.stop()
    }
    await this.pass(this.#random.pick([0, 3_000, PERIOD_MS + 1_000]))
    this.server = new Socketless(world.start().broker)
    world.isListening = true
  }

  async step(): Promise<void> {
    const random = this.#random
    const name = random.weighted([
      [12, 'publish'],
      [8, 'a handler ends'],
      [20, 'an HTTP handler ends'],
      [20, 'time passes'],
      [2, 'restart'],
      [this.world.settings.isPlanned ? 0 : 2, 'kill'],
    ])
    if (process.env['TSQ_TRACE']) console.log(this.world.nowMs, name)
    if (name === 'time passes') await this.pass(random.pick([1, 100, 100, 1_100, 1_100, 14_000]))
    else if (name === 'restart' || name === 'kill') await this.restart(name === 'kill')
    else if (name === 'an HTTP handler ends') {
      if (this.runs.length > 0) this.end(random.pick(this.runs), random.pick(ENDINGS))
    } else if (name === 'publish' || this.world.workers.length > 0)
      await LEASE_OPERATIONS[name]!.run(this.world, random)
  }

  /** Lets the workers finish everything and stop. */
  async finish(): Promise<void> {
    const { world, workers } = this
    const { ledger } = world
    const left = (): number => countUnfinished(world.channel) - world.deferredCount
    const isOver = (): boolean =>
      left() === 0 && [...workers, ...world.workers].every(({ isIdle }) => isIdle)
    for (let i = 0; i < 5 * LAST_SECONDS && !isOver(); i++) {
      for (const run of this.runs) this.end(run, 'finished')
      for (const one of world.workers)
        for (const run of one.running.values()) one.respond(run, 'finished')
      await this.pass(200)
    }
    ledger.check(isOver(), 'no job stalls', `${left()} are left`)
    accountForJobs(world)
    for (const worker of workers) worker.isStopping = true
    await this.pass(6_000)
    world.advance(2 * LINGER_MS)
    const { size, waitingCount } = this.server!.consumers
    ledger.check(size + waitingCount === 0, 'consumers that have left are removed', `${size}`)
  }
}

export interface ReceiveOutcome {
  /** The first violated invariant. */
  readonly problem: string | undefined
  /** How often an HTTP consumer has run a job. */
  readonly runCount: number
}

/** TSQ_TRACE=1 prints the steps. */
export async function simulateReceives(seed: number): Promise<ReceiveOutcome> {
  const stage = new Stage(seed)
  const { ledger } = stage.world
  await stage.pass(2_000)
  for (let i = 0; i < STEP_COUNT && ledger.violation === undefined; i++) await stage.step()
  if (ledger.violation === undefined) await stage.finish()
  const { violation } = ledger
  const problem =
    violation &&
    `seed ${seed}: invariant of HTTP consumers violated: ${violation.invariant}\n  ${violation.detail}`
  return { problem, runCount: stage.runCount }
}
