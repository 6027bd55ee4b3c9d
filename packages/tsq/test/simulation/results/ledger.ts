// What each job's handler does, what its callers have been told, and the rules over both.

import type { Job } from '@tsq/queue'
import type { Random } from '@tsq/testing'

import { trace } from '../../contract/queue-calls.ts'
import type { EventLoop } from '../event-loop.ts'
import { History } from '../history.ts'

/** A stop may be confirmed while the run that it has met is still on its way to the worker. */
const DELIVERY_MS = 1_000

/** A result or a progress, which tells the runs of a job apart. */
export interface Report {
  readonly job: number
  readonly run: number
}

export interface Run {
  readonly number: number
  readonly signal: AbortSignal
  state: 'running' | 'completed' | 'failed'
}

export interface Plan {
  readonly number: number
  readonly id: string
  readonly key: string
  readonly durationMs: number
  /** How long a handler takes to end once its signal has aborted. */
  readonly lingerMs: number
  /** How many runs throw before one succeeds. */
  readonly throws: number
  readonly runs: Run[]
  /** Whether anyone has tried to cancel it. */
  isCancelled: boolean
  /**
   * Set once a stop is confirmed. `run` was running from before the call until then. `metRun` says
   * whether nsqd knew that: a crash may undo a delivery before its worker hears of that.
   */
  stop?: { readonly atMs: number; readonly run: Run | undefined; readonly metRun: boolean }
  /** The first answer that a caller has got, as JSON. */
  answer?: string
  waiting?: Promise<unknown> | undefined
}

export class Ledger {
  readonly history = new History()
  readonly plans: Plan[] = []
  readonly #loop: EventLoop
  readonly #random: Random

  constructor(loop: EventLoop, random: Random) {
    this.#loop = loop
    this.#random = random
  }

  plan(key: string, fixed?: Partial<Plan>): Plan {
    const random = this.#random
    const number = this.plans.length
    const plan = {
      number,
      id: `job-${number}`,
      key,
      durationMs: random.pick([0, 300, 2_000, 25_000]),
      lingerMs: random.pick([0, 2_000, 12_000]),
      throws: random.pick([0, 0, 0, 1, Infinity]),
      runs: [],
      isCancelled: false,
      ...fixed,
    }
    this.plans.push(plan)
    return plan
  }

  /** The run that has not ended, and has not been told to. */
  activeRunOf({ runs }: Plan): Run | undefined {
    return runs.findLast(({ state, signal }) => state === 'running' && !signal.aborted)
  }

  async handle(job: Job<number>): Promise<Report> {
    const loop = this.#loop
    const plan = this.plans[job.data]!
    this.#checkStart(plan)
    const { signal } = job
    const run: Run = { number: plan.runs.length, signal, state: 'running' }
    plan.runs.push(run)
    const report = { job: plan.number, run: run.number }
    trace(`${plan.id} begins run ${run.number}`)
    void job.updateProgress(report)
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve))
    await Promise.race([loop.sleep(plan.durationMs), aborted])
    const isAborted = signal.aborted
    if (isAborted) await loop.sleep(plan.lingerMs)
    run.state = isAborted || run.number < plan.throws ? 'failed' : 'completed'
    trace(`${plan.id} has ${run.state} run ${run.number}: ${String(signal.reason)}`)
    if (run.state === 'failed') throw new Error('failed')
    return report
  }

  #checkStart({ id, key, answer, stop }: Plan): void {
    const { history } = this
    history.check(answer === undefined, 'a job does not run after its end was told', id)
    const isOnItsWay = stop && !stop.run && this.#loop.now() < stop.atMs + DELIVERY_MS
    history.check(stop === undefined || isOnItsWay === true, 'a stopped job never runs again', id)
    const stopping = this.plans.find(
      (one) => one.key === key && one.stop?.metRun === true && one.stop.run?.state === 'running',
    )
    history.check(!stopping, 'a stopped run keeps its key', `${id} beside ${stopping?.id}`)
  }

  /** @param run the job's active run when the call began. */
  onStopped(plan: Plan, run: Run | undefined, metRun: boolean): void {
    trace(`the stop of ${plan.id} is confirmed`)
    // A crash may undo a delivery, and the stop then meets a job that is waiting, or its next run.
    const hasLostLease = run?.signal.aborted === true && !/cancel/.test(String(run.signal.reason))
    const isSure = run?.state === 'running' && run === plan.runs.at(-1) && !hasLostLease
    plan.stop ??= { atMs: this.#loop.now(), run: isSure ? run : undefined, metRun }
  }

  onProgress({ id, number, runs }: Plan, progress: Report | undefined): void {
    const isOwn = progress === undefined || (progress.job === number && progress.run < runs.length)
    this.history.check(isOwn, 'a progress is that of a run of its job', id)
  }

  /** @param answer a result, or the reason why there is none. */
  onAnswer(plan: Plan, answer: Report | string): void {
    const text = JSON.stringify(answer)
    trace(`${plan.id} has the answer ${text}`)
    const failures = plan.runs.filter(({ state }) => state === 'failed').length
    const isTrue =
      typeof answer === 'string'
        ? (answer === 'cancelled' && plan.isCancelled) ||
          (answer === 'dead' && failures >= 2 && plan.stop === undefined)
        : answer.job === plan.number && plan.runs[answer.run]?.state === 'completed'
    this.history.check(isTrue, 'a wait invents no answer', `${plan.id} has ${text}`)
    plan.answer ??= text
    const detail = `${plan.id} has ${text} after ${plan.answer}`
    this.history.check(plan.answer === text, 'an answer is never contradicted', detail)
  }
}
