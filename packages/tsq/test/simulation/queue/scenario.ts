// One scenario: two instances of a queue add, replace, cancel and find jobs with a few ids, in
// rounds. Each round may have a fault. In the end, exactly the jobs of a plain map must run.

import { Admin } from '@tsq/admin/api'
import { Queue } from '@tsq/queue'
import { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { EventLoop } from '../event-loop.ts'
import { History } from '../history.ts'
import { Network } from '../network.ts'
import { inSimulatedProcess, type SimulatedProcess } from '../process.ts'
import type { Outcome } from '../scenario.ts'
import { Calls, DELAY_MS } from './calls.ts'
import { Outbox } from './outbox.ts'
import { QUEUE, Server } from './server.ts'

const IDS = ['a', 'b', 'c', 'd']
const ROUNDS = 6
const OLD_ATTEMPTS = 3
const NEW_ATTEMPTS = 7
const FAULTS = ['none', 'none', 'cut', 'loss', 'restart', 'deleted', 'deleting'] as const
/** Long enough for every client to reconnect, and for every declaration to be repeated. */
const CALM_MS = 20_000
const TRACE = process.env['TSQ_TRACE'] === '1'

export function runQueueScenario(seed: number): Promise<Outcome> {
  return runWithQueues(seed, 3 * DELAY_MS, (process) => new Scenario(process).play())
}

/** @param play resolves with the number of jobs, which it must do within `limitMs`. */
export async function runWithQueues(
  seed: number,
  limitMs: number,
  play: (process: SimulatedProcess) => Promise<number>,
): Promise<Outcome> {
  await loadAdmin()
  const random = new Random(seed)
  const loop = new EventLoop(new Timeline(1_000))
  const process = { random, loop, history: new History(), network: new Network(loop, 1) }
  let acknowledged = 0
  await inSimulatedProcess(process, async (onEscaped) => {
    let hasEnded = false
    void play(process)
      .then((count) => (acknowledged = count), onEscaped)
      .then(() => (hasEnded = true))
    process.history.check(await loop.runUntil(() => hasEnded, limitMs), 'the scenario ends')
  })
  return { violations: process.history.violations, acknowledged }
}

/** Admin imports its transport on first use, and simulated time would not wait for the disk. */
async function loadAdmin(): Promise<void> {
  const nsqd = { address: 'none', request: async () => ({ status: 0, text: '' }) }
  await new Admin({ nsqd, allowPartial: true }).stats()
}

class Scenario {
  readonly #process: SimulatedProcess
  readonly #server: Server
  readonly #outbox: Outbox | undefined
  readonly #calls: Calls
  /** The older code, and then the newer. */
  readonly #queues: Queue<number>[] = []
  readonly #hasVersions: boolean
  readonly #runs: string[] = []
  /** Whether the newer code's settings must be in effect. */
  #isNewer = true

  constructor(process: SimulatedProcess) {
    const { random } = process
    this.#process = process
    this.#server = new Server(process)
    if (random.chance(0.5)) this.#outbox = new Outbox(process, this.#server.route())
    this.#calls = new Calls(process, this.#outbox)
    this.#hasVersions = random.chance(0.5)
  }

  /** Returns the number of adds. */
  async play(): Promise<number> {
    const { random, loop, history } = this.#process
    const calls = this.#calls
    const opening = [() => this.#open(OLD_ATTEMPTS), () => this.#open(NEW_ATTEMPTS)]
    // Without versions, the last instance to start wins.
    for (const open of this.#hasVersions ? opening.toReversed() : opening) await open()
    const hasWorker = random.chance(0.4)
    if (hasWorker) this.#work(random.pick(this.#queues))
    for (let round = 0; round < ROUNDS; round++) {
      await this.#round(random.pick(FAULTS))
      this.#checkSettings()
    }
    for (const id of IDS) calls.find(random.pick(this.#queues), id)
    await calls.settle()
    await this.#drainOutbox()
    await this.#outbox?.close()
    await loop.sleep(DELAY_MS)
    for (const queue of this.#queues) this.#work(queue)
    await loop.sleep(CALM_MS)
    const expected = Array.from(calls.jobs, ([id, data]) => `${id}=${data}`)
      .toSorted()
      .join()
    const runs = this.#runs.toSorted().join()
    history.check(runs === expected, 'the jobs of the map run once', `${runs}, not ${expected}`)
    await Promise.all(this.#queues.map((queue) => queue.close()))
    return calls.count
  }

  async #open(attempts: number): Promise<void> {
    const queue = new Queue<number>(QUEUE, {
      connection: this.#server.route(),
      attempts,
      version: this.#hasVersions ? attempts : undefined,
      outbox: this.#outbox && { db: this.#outbox },
    })
    const log = (what: unknown): void =>
      void (TRACE && console.log(this.#process.loop.now(), attempts, String(what)))
    this.#queues.push(queue.on('error', log).on('warning', log))
    await queue.ready()
  }

  #work(queue: Queue<number>): void {
    queue.work(({ id, data }) => this.#runs.push(`${id}=${data}`))
  }

  async #round(fault: (typeof FAULTS)[number]): Promise<void> {
    const { random, loop } = this.#process
    const calls = this.#calls
    if (TRACE) console.log(loop.now(), fault)
    if (fault === 'deleted') {
      await this.#drainOutbox()
      await this.#deleteTopic()
      calls.jobs.clear()
    }
    calls.isFaulty = fault === 'cut' || fault === 'loss' || fault === 'restart'
    calls.isDeleting = fault === 'deleting'
    const owners = IDS.map(() => random.pick(this.#queues))
    const bursts = this.#queues.map(async (queue) => {
      const ids = IDS.filter((_, i) => owners[i] === queue)
      for (let left = random.between(1, 8); left > 0 && ids.length > 0; left--) {
        await calls.make(queue, ids)
        if (random.chance(0.3)) await loop.sleep(random.between(1, 200))
      }
    })
    await Promise.all([this.#disturb(fault), ...bursts])
    await calls.settle()
    this.#server.loss = 0
    if (calls.isFaulty || calls.isDeleting) await this.#recover()
  }

  async #disturb(fault: (typeof FAULTS)[number]): Promise<void> {
    const { random, loop } = this.#process
    if (fault === 'loss') this.#server.loss = 0.1
    await loop.sleep(random.between(1, 150))
    if (fault === 'restart') await this.#server.restart()
    if (fault === 'deleting') await this.#deleteTopic()
    for (let left = fault === 'cut' ? 3 : 0; left > 0; left--) {
      this.#server.cutConnection()
      await loop.sleep(random.between(1, 300))
    }
  }

  /** Cancels the jobs that may or may not exist. */
  async #recover(): Promise<void> {
    const { random, loop } = this.#process
    const calls = this.#calls
    await loop.sleep(CALM_MS)
    await this.#drainOutbox()
    for (const id of calls.isDeleting ? IDS : calls.unknown) {
      await random.pick(this.#queues).cancel(id)
      calls.jobs.delete(id)
    }
    calls.unknown.clear()
    calls.isFaulty = calls.isDeleting = false
  }

  async #deleteTopic(): Promise<void> {
    this.#isNewer = false
    await this.#server.deleteTopic()
  }

  /** Rows wait until an instance has declared a deleted topic again, which any call does. */
  async #drainOutbox(): Promise<void> {
    while (this.#outbox?.isEmpty === false) {
      await this.#queues[0]!.find('other')
      await this.#process.loop.sleep(1_000)
    }
  }

  #checkSettings(): void {
    const { maxAttempts } = this.#server
    const allowed = this.#isNewer ? [NEW_ATTEMPTS] : [NEW_ATTEMPTS, OLD_ATTEMPTS, undefined]
    this.#process.history.check(
      allowed.includes(maxAttempts),
      'the newer declaration stays in effect',
      `max_attempts is ${maxAttempts}`,
    )
    // After a deletion, only a version keeps the older instance from declaring last.
    if (this.#hasVersions && maxAttempts === NEW_ATTEMPTS) this.#isNewer = true
  }
}
