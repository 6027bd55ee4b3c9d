// The jobs of a scenario with leases, their handler, and the invariants over their runs.

import type { Message } from '@tsq/client'

import { fail } from '../context.ts'
import type { SimulatedProcess } from '../process.ts'
import type { Servers } from './servers.ts'

const KEY_COUNT = 5
/** How late the holder's own clock may tell a handler: two ticks, after a blocked event loop. */
export const TICKS_MS = 600
const TRACE = process.env['TSQ_TRACE'] === '1'

export interface Job {
  readonly n: number
  readonly key: number
  readonly durationMs: number
  /** What its first run does. Later ones succeed. */
  readonly first: 'succeed' | 'fail' | 'postpone' | 'hang'
  starts: number
  failures: number
  /** Whether its worker may have been silent or disconnected at `max_run_time`. */
  mayBeInterrupted: boolean
  hasSucceeded: boolean
}

export interface Run {
  readonly job: Job
  readonly message: Message
  /** Undefined for a handler that ignores it. */
  readonly signal: AbortSignal | undefined
  /** What `handlerError` has reported for it. */
  readonly errors: string[]
}

export class Jobs {
  readonly all: Job[] = []
  readonly running = new Set<Run>()
  /** Whether every job must run once: no event so far may lose a lease. */
  isExact = true
  /** How long a run may continue without being told, once its job has started again. */
  overlapMs = TICKS_MS
  /** Called when a run starts. */
  onStart: (() => void) | undefined
  readonly #process: SimulatedProcess
  readonly #servers: Servers
  readonly #readsSignals: boolean
  readonly #runs = new WeakMap<Message, Run>()

  constructor(process: SimulatedProcess, servers: Servers, readsSignals: boolean) {
    const { random } = process
    this.#process = process
    this.#servers = servers
    this.#readsSignals = readsSignals
    const { periodMs } = servers
    for (let n = 0; n < 3 * KEY_COUNT; n++) {
      this.all.push({
        n,
        key: n % KEY_COUNT,
        durationMs: random.pick([0, 0, 50, 2_000, 2_000, 0.5 * periodMs, 2.2 * periodMs]),
        first: random.weighted([
          [20, 'succeed'],
          [3, 'fail'],
          [3, 'postpone'],
          [1, 'hang'],
        ]),
        starts: 0,
        failures: 0,
        mayBeInterrupted: false,
        hasSucceeded: false,
      })
    }
  }

  /** The runs that occupy a slot: one that has reached `max_run_time` no longer does. */
  get active(): Run[] {
    return [...this.running].filter(({ message }) => !message.hasResponded)
  }

  /**
   * nsqd may not hear from a worker between these times from now. It takes a run that reaches
   * `max_run_time` meanwhile for interrupted, so the job returns without an attempt or a backoff.
   */
  mayLoseContact(fromMs: number, toMs: number): void {
    for (const run of this.active) {
      const leftMs = this.#leftMs(run)
      if (leftMs > fromMs && leftMs < toMs) run.job.mayBeInterrupted = true
    }
  }

  /** The time until `max_run_time`. nsqd counts from the delivery, so its limit comes a little earlier. */
  #leftMs({ message }: Run): number {
    return message.receivedAtMs + this.#servers.maxRunMs - this.#process.loop.now()
  }

  onHandlerError(error: Error, message: Message): void {
    this.#runs.get(message)!.errors.push(error.message)
  }

  async handle(message: Message): Promise<void> {
    const { loop, history, random } = this.#process
    const job = this.all[message.json<Job>().n]!
    if (TRACE) console.log(loop.now(), `start ${job.n}, attempt ${message.attempts}`, job)
    this.#checkStart(job, message)
    const action = job.starts++ === 0 ? job.first : 'succeed'
    const signal = this.#readsSignals && random.chance(0.7) ? message.signal : undefined
    const run: Run = { job, message, signal, errors: [] }
    this.running.add(run)
    this.#runs.set(message, run)
    this.onStart?.()
    if (action === 'hang') return this.#hang(run)
    if (job.durationMs > 0) await loop.sleep(job.durationMs)
    this.running.delete(run)
    if (TRACE) console.log(loop.now(), `end ${job.n}`, String(signal?.reason))
    if (signal?.aborted === true) {
      history.check(!this.isExact, 'a planned event aborts no signal', String(signal.reason))
      // A handler may stop quietly. Its job is not done.
      if (random.chance(0.5)) signal.throwIfAborted()
    } else if (action === 'fail') {
      job.failures++
      fail()
    } else if (action === 'postpone') {
      // The next delivery has the same id and attempt count.
      message.requeue(random.pick([0, 300]), { counts: false })
    } else {
      job.hasSucceeded = true
    }
  }

  async #hang(run: Run): Promise<void> {
    const { loop, history, random } = this.#process
    const { job, message, errors } = run
    job.failures++
    await loop.sleep(this.#leftMs(run))
    await loop.sleep(TICKS_MS)
    const hasFailed = errors.length === 1 && /max_run_time|blocked/.test(errors[0]!)
    history.check(hasFailed, 'a run fails once at max_run_time', `${job.n}: ${errors.join()}`)
    history.check(message.signal.aborted, 'a signal aborts at max_run_time')
    // By then the job may be running again.
    await (random.chance(0.5) ? new Promise(() => {}) : loop.sleep(random.between(0, 3_000)))
    this.running.delete(run)
    if (random.chance(0.3)) message.deadLetter('too late')
    if (random.chance(0.5)) fail()
  }

  #checkStart(job: Job, message: Message): void {
    const { loop, history } = this.#process
    const before = this.all[job.n - KEY_COUNT]
    history.check(before?.hasSucceeded !== false, 'a key keeps its order', `${job.n}`)
    const others = this.active.filter((run) => run.job.key === job.key)
    if (this.isExact) {
      const isAlone = others.every(
        (run) => run.job.mayBeInterrupted && this.#leftMs(run) < TICKS_MS,
      )
      history.check(!job.hasSucceeded && isAlone, 'a job runs once', `${job.n}`)
      history.check(
        message.attempts === job.failures + 1 ||
          (job.mayBeInterrupted && message.attempts === job.failures),
        'only a failure uses an attempt',
        `${job.n} has attempt ${message.attempts} after ${job.failures} failures`,
      )
    }
    for (const run of others.filter((one) => one.job === job)) {
      const isTold = (): boolean => run.signal?.aborted !== false || !this.running.has(run)
      const check = (): void => history.check(isTold(), 'a run that overlaps is told', `${job.n}`)
      void loop.sleep(this.overlapMs).then(check)
    }
  }
}
