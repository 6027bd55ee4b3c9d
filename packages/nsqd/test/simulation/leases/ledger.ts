import type { Violation } from '../model/model.ts'

/** The settings of a scenario that decide what may happen to a job. */
export interface JobRules {
  readonly isOrdered: boolean
  /** These are Infinity where there is no limit. */
  readonly maxPerKey: number
  readonly maxAttempts: number
}

export interface Job {
  readonly body: string
  readonly key: number
  /** How many runs have failed, which are all that may count as attempts. */
  failures: number
  isFinished: boolean
  /** Whether an operator has dropped it. */
  isDropped: boolean
  /** Whether an unplanned event has touched it, so that it may run twice or lose an attempt. */
  isDisturbed: boolean
  /** How many handlers are running it. */
  running: number
  /** The lease that nsqd has sent last, and the holder that it was sent to. */
  lease: string | undefined
  holder: string | undefined
  /** When that lease was sent, or a handler last ended. */
  changedMs: number
}

/** What has happened to each job, as the workers saw it. It records the first violated invariant. */
export class Ledger {
  violation: Violation | undefined
  runCount = 0
  /** By body, in the order of publishing. */
  readonly jobs = new Map<string, Job>()
  /** The leases that nsqd must refuse. */
  readonly revoked = new Set<string>()
  /** The holders that were killed. nsqd delivers to their connections until it notices. */
  readonly killed = new Set<string>()
  readonly #sent = new Set<string>()
  readonly #rules: JobRules
  readonly #now: () => number

  constructor(rules: JobRules, now: () => number) {
    this.#rules = rules
    this.#now = now
  }

  check(holds: boolean, invariant: string, detail: string): void {
    if (!holds) this.violation ??= { invariant, detail }
  }

  add(key: number): Job {
    const body = JSON.stringify({ key, job: this.jobs.size + 1 })
    const flags = { isFinished: false, isDropped: false, isDisturbed: false }
    const unsent = { lease: undefined, holder: undefined, changedMs: -Infinity }
    const job = { body, key, failures: 0, running: 0, ...flags, ...unsent }
    this.jobs.set(body, job)
    return job
  }

  /** nsqd has written a message to a connection, which may lose it. */
  sent(body: string, lease: string, holder: string): Job {
    const job = this.jobs.get(body)!
    this.check(!this.#sent.has(lease), 'a token is unique to its delivery', `${body} has ${lease}`)
    this.#sent.add(lease)
    if (this.killed.has(holder)) job.isDisturbed = true
    if (job.lease !== undefined) this.revoked.add(job.lease)
    Object.assign(job, { lease, holder, changedMs: this.#now() })
    return job
  }

  /** A handler begins. */
  started(job: Job, attempts: number): void {
    const { body, failures } = job
    this.runCount += 1
    job.running += 1
    if (job.isDisturbed) return
    this.check(job.running === 1 && !this.isOver(job), 'a planned event runs no job twice', body)
    const used = `${body} runs as attempt ${attempts} after ${failures} failures`
    this.check(attempts === failures + 1, 'a planned event uses no attempt', used)
    const sameKey = [...this.jobs.values()].filter((one) => one.key === job.key && !one.isDisturbed)
    const first = sameKey.find((one) => !this.isOver(one))
    const overtaken = `${body} runs before ${first?.body}`
    this.check(
      !this.#rules.isOrdered || first === job,
      "a planned event keeps a key's order",
      overtaken,
    )
    const running = sameKey.filter((one) => one.running > 0).length
    this.check(running <= this.#rules.maxPerKey, 'leases count towards max_per_key', body)
  }

  ended(job: Job, how: 'finished' | 'failed' | 'postponed' | 'aborted'): void {
    job.running -= 1
    job.changedMs = this.#now()
    if (how === 'finished') job.isFinished = true
    if (how === 'failed') job.failures += 1
    if (how === 'aborted') this.check(job.isDisturbed, 'a planned event ends no lease', job.body)
  }

  /** Whether its handlers have finished it, or have used up its attempts. */
  isOver({ isFinished, failures }: Job): boolean {
    return isFinished || failures >= this.#rules.maxAttempts
  }

  disturb(isAffected: (job: Job) => boolean): Job[] {
    const affected = [...this.jobs.values()].filter(isAffected)
    for (const job of affected) job.isDisturbed = true
    return affected
  }
}
