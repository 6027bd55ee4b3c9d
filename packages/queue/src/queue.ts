// The entry point for background jobs. Delivery is the client's and nsqd's; this chooses their options. See ADR 47.

import { randomUUID } from 'node:crypto'
import { EventEmitter } from 'node:events'

import { ArgumentError, encodeJson, QueueFullError } from '@tsq/client'
import { type JobWrite, type OutboxClient, OutboxJobs, type OutboxTransaction } from '@tsq/outbox'
import { asError } from '@tsq/protocol'

import { addJobs, type NewJob } from './adding.ts'
import { cancelJob, dataOf, findJob } from './by-id.ts'
import { type CallKind, CallOrder } from './call-order.ts'
import { DrainWatcher } from './draining.ts'
import { checkNames, checkOptions, checkText, delayMsOf, jsonOf, refuse } from './options.ts'
import { CLOSE_STEP_MS, Session } from './connector.ts'
import type {
  AddOptions,
  AddResult,
  CancelOptions,
  CancelResult,
  FoundJob,
  Job,
  JobOptions,
  QueueEvents,
  QueueOptions,
  QueueWorker,
  WorkOptions,
} from './types.ts'
import { Worker } from './worker.ts'

const JOB_OPTIONS = ['id', 'delay', 'key', 'replace']
const ADD_OPTIONS = [...JOB_OPTIONS, 'transaction']
const BULK_FIELDS = [...JOB_OPTIONS, 'data']
const MAX_CALLS = 100_000
const MAX_PRINTED = 100
const POOL_IS_BUSY =
  'outbox.db has not responded; if transactions hold all its connections, give the queue a pool of its own'

/**
 * A job queue: a topic of this name with one channel. It declares both, with their settings and schedules, and stays connected
 * until {@link close}.
 *
 * ```ts
 * const mail = new Queue<{ to: string }>('mail', { connection: '127.0.0.1:4161' })
 * await mail.add({ to: 'ann@example.com' }, { id: 'trial-17', delay: '14d' })
 * mail.work(({ data }) => send(data.to), { concurrency: 10 })
 * ```
 */
export class Queue<Input = unknown, Output = Input>
  extends EventEmitter<QueueEvents<Output>>
  implements AsyncDisposable
{
  readonly name: string
  readonly #options: QueueOptions<Input, Output>
  readonly #session: Session
  readonly #outbox: OutboxJobs | undefined
  readonly #workers = new Set<Worker<Output>>()
  readonly #calls = new Set<Promise<unknown>>()
  readonly #order = new CallOrder((wait) =>
    this.#session.limited(wait, 'an earlier call with the same id or key has not ended'),
  )
  readonly #printed = new Set<string>()
  readonly #drains: DrainWatcher
  readonly #releaseClock: (() => void) | undefined
  /** Resolves when the last publish so far has been sent or has failed. */
  #lastSent: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined
  #acceptsCalls = true

  /** @throws {OptionError} for invalid options. Those that only nsqd can check make {@link ready} and every call reject. */
  constructor(name: string, options: QueueOptions<Input, Output> = {}) {
    super()
    checkOptions(name, options)
    const { outbox, tracing } = options
    this.name = name
    this.#options = options
    const query: OutboxClient['query'] = (text, values) =>
      this.#session.limited(outbox!.db.query(text, values), POOL_IS_BUSY)
    this.#outbox = outbox && new OutboxJobs(name, { query }, outbox.table, tracing)
    this.#session = new Session(name, options, {
      onError: (error) => this.#report(error.message, 'error', error),
      onWarning: (text) => this.#report(text, 'warning', text),
    })
    this.#drains = new DrainWatcher()
    this.#releaseClock = this.#session.broker?.clock?.waitFor?.({
      name: `queue ${name}`,
      waitMs: 0,
      pending: () => [],
      flush: async () => {
        await Promise.allSettled([this.#session.attempted, ...this.#calls])
        for (const worker of this.#workers) await worker.started
      },
    })
  }

  /** Resolves once nsqd has the channel, settings and schedules. Other calls wait for that by themselves. */
  async ready(): Promise<void> {
    await this.#session.ready()
  }

  /**
   * Adds a job. Resolves when nsqd has stored it, or with `transaction` when its row is inserted.
   *
   * @throws {ValidationError} if the data does not match the schema. After a failed connection the job may exist, so repeat the call
   * with an `id`.
   */
  async add(data: Input, options: AddOptions = {}): Promise<AddResult> {
    checkNames(options, ADD_OPTIONS)
    return (await this.#add([this.#jobOf(data, options)], options.transaction))[0]!
  }

  /** Adds jobs in order. If one is invalid, none is added. After any other failure some may be, unless there is a `transaction`. */
  async addBulk(
    jobs: readonly (JobOptions & { readonly data: Input })[],
    options: Pick<AddOptions, 'transaction'> = {},
  ): Promise<AddResult[]> {
    checkNames(options, ['transaction'])
    if (!Array.isArray(jobs)) refuse('addBulk takes an array of { data, id, delay, key, replace }')
    const all = Array.from(jobs, (job: JobOptions & { readonly data: Input }) => {
      checkNames(job, BULK_FIELDS)
      return this.#jobOf(job.data, job)
    })
    return this.#add(all, options.transaction)
  }

  /** Calls `handler` for each job. It waits for nsqd without a time limit. */
  work(handler: (job: Job<Output>) => unknown, options: WorkOptions = {}): QueueWorker {
    if (this.#closing !== undefined) throw this.#session.closedError()
    if (typeof handler !== 'function') refuse('the handler comes first: work(handler, options)')
    checkNames(options, ['concurrency'])
    const { concurrency = 1 } = options
    if (!Number.isSafeInteger(concurrency) || concurrency < 1)
      refuse('concurrency must be a positive integer')
    const { schema, closeTimeoutMs } = this.#options
    const worker: Worker<Output> = new Worker(this.#session, {
      options: { topic: this.name, schema, closeTimeoutMs },
      concurrency,
      handler,
      onFailed: (error, job) =>
        this.#report(`a job failed: ${error.message}`, 'failed', error, job),
      onWarning: (text) => this.#report(text, 'warning', text),
      onClosed: () => void this.#workers.delete(worker),
    })
    this.#workers.add(worker)
    return worker
  }

  /** Undefined if the job was never added, was cancelled, or is finished and forgotten. Rejects if nsqd cannot tell. */
  async find(id: string): Promise<FoundJob<Input> | undefined> {
    checkText('id', id)
    return this.#inOrder('read', [`id ${id}`], async () => {
      const row = (await this.#outbox?.read([id]))?.get(id)
      if (row === undefined)
        return (await findJob(this.#session, this.name, id)) as FoundJob<Input> | undefined
      if (row.isCancelled) return undefined
      const data = dataOf(row.body) as Input | undefined
      return { id, state: 'outbox', data, attempts: 0, due: row.due, error: undefined }
    })
  }

  /** Cancels a job unless it has started, in every channel. Its id is then free. */
  async cancel(id: string, options: CancelOptions = {}): Promise<CancelResult> {
    checkText('id', id)
    checkNames(options, ['transaction', 'key'])
    const { transaction, key } = options
    if (transaction !== undefined) {
      const { orderBy } = this.#session
      // The relay could not tell which partition has the job.
      if (orderBy && (orderBy !== 'key' || key === undefined))
        refuse(
          `with orderBy, a cancellation in a transaction needs orderBy: 'key' and the job's key`,
        )
      await this.#track(() => this.#write(transaction, [{ action: 'cancel', id, key }]))
      return 'outbox'
    }
    return this.#inOrder('request', [`id ${id}`], async () => {
      const row = (await this.#outbox?.read([id]))?.get(id)
      const isInOutbox = row?.isCancelled === false
      if (isInOutbox)
        await this.#write(undefined, [{ action: 'cancel', id, key: row.key, body: row.body }])
      // nsqd may have an earlier job with the id, which must not wait for the relay.
      const result = await cancelJob(this.#session, this.name, id)
      return isInOutbox && result !== 'running' ? 'outbox' : result
    })
  }

  /**
   * Waits up to `closeTimeoutMs` for running jobs, and up to 10 s for calls in progress. Never rejects. While a closing worker of any
   * queue in this process still runs a job, that job can use this queue.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    // Running jobs may still add others.
    await Promise.all([...this.#workers].map((worker) => worker.close()))
    const drained = this.#drains.stop()
    if (drained === undefined) return this.#disconnect()
    void drained.then(() => this.#disconnect())
    await this.#waitForCalls()
  }

  async #disconnect(): Promise<void> {
    this.#acceptsCalls = false
    await this.#waitForCalls()
    this.#releaseClock?.()
    await this.#session.close()
  }

  #waitForCalls(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, CLOSE_STEP_MS)
      void Promise.allSettled([this.#session.attempted, ...this.#calls])
        .then(() => clearTimeout(timer))
        .then(resolve)
    })
  }

  #jobOf(data: Input, { id, delay, key, replace = false }: JobOptions): NewJob {
    if (id !== undefined) checkText('id', id)
    if (key !== undefined) checkText('key', key)
    if (typeof replace !== 'boolean') refuse('replace must be true or false')
    if (replace && id === undefined) refuse('replace needs an id')
    const body = jsonOf(data)
    const max = this.#session.maxMessageBytes
    if (3 * body.length > max && Buffer.byteLength(body) > max) {
      const text = `job too big ${Buffer.byteLength(body)} > ${max} (see the option maxMessageBytes)`
      throw new ArgumentError('ERR_BODY_TOO_BIG', text)
    }
    return {
      action: replace ? 'replace' : 'add',
      id: id ?? randomUUID(),
      isUnique: id === undefined,
      body,
      key,
      delayMs: delay === undefined ? undefined : delayMsOf(delay, this.#session.nowMs) || undefined,
    }
  }

  #add(jobs: readonly NewJob[], transaction: OutboxTransaction | undefined): Promise<AddResult[]> {
    if (transaction !== undefined) {
      // The statement reaches the driver within the call. Any later, a sibling's failure could roll back first, and it would commit.
      return this.#track(async () => {
        const validating = this.#validate(jobs)
        if (validating !== undefined) await validating
        await this.#write(transaction, jobs)
        return jobs.map(({ id }) => ({ id, status: 'outbox' }))
      })
    }
    const names = jobs.filter(({ isUnique }) => !isUnique).map(({ id }) => `id ${id}`)
    if (this.#options.orderBy) for (const { key } of jobs) if (key) names.push(`key ${key}`)
    if (jobs.every(({ action }) => action === 'replace'))
      return this.#inOrder('request', names, async () => {
        // The order may be that of another instance.
        if (this.#session.limits === undefined) await this.#session.attempted
        return this.#send(jobs)
      })
    // Publishes leave in the order of their calls, however long each takes to prepare.
    const before = this.#lastSent
    let onSent!: () => void
    const sent = new Promise<void>((resolve) => (onSent = resolve))
    // A bulk is sent in rounds, between which a later call could pass.
    const kind = jobs.length === 1 ? 'publish' : 'request'
    const call = this.#inOrder(kind, names, () => this.#send(jobs, before, onSent))
    this.#lastSent = sent
    call.catch(() => before.then(onSent))
    return call
  }

  async #send(
    jobs: readonly NewJob[],
    turn?: Promise<void>,
    onSent?: () => void,
  ): Promise<AddResult[]> {
    await this.#validate(jobs)
    const diverted = await this.#divert(jobs)
    const direct = diverted.size > 0 ? jobs.filter((job) => !diverted.has(job)) : jobs
    const clients = direct.length > 0 && (await this.#session.ready())
    await turn
    // The next call continues only after this one has yielded.
    onSent?.()
    const sent = clients ? await addJobs(this.#session, clients, this.name, direct) : []
    let next = 0
    return diverted.size > 0 ? jobs.map((job) => diverted.get(job) ?? sent[next++]!) : sent
  }

  /** Returns undefined if the jobs are known at once to be valid. */
  #validate(jobs: readonly NewJob[]): Promise<unknown> | undefined {
    const lacksKey = jobs.some(({ action, key }) => action === 'replace' && key === undefined)
    // It would go to another partition than the job that it replaces.
    if (lacksKey && this.#session.orderBy === 'key')
      refuse(`with orderBy: 'key', a replacement needs the job's key`)
    const { schema } = this.#options
    if (schema === undefined) return undefined
    const results = jobs.map(({ body }) => schema['~standard'].validate(JSON.parse(body)))
    if (results.every((result) => !('then' in result) && !result.issues)) return undefined
    return Promise.all(
      results.map(async (result, i) => {
        // It throws the client's error for these issues.
        if ((await result).issues)
          await encodeJson({ topic: this.name, schema }, JSON.parse(jobs[i]!.body))
      }),
    )
  }

  /** Handles the jobs whose id has rows in the outbox. Sent directly, they would overtake those. */
  async #divert(jobs: readonly NewJob[]): Promise<Map<NewJob, AddResult>> {
    const results = new Map<NewJob, AddResult>()
    const named = jobs.filter(({ isUnique }) => !isUnique)
    if (this.#outbox === undefined || named.length === 0) return results
    const rows = await this.#outbox.read(named.map(({ id }) => id))
    for (const job of named) {
      const row = rows.get(job.id)
      if (row === undefined) continue
      const isDuplicate = job.action === 'add' && !row.isCancelled
      results.set(job, { id: job.id, status: isDuplicate ? 'duplicate' : 'outbox' })
    }
    await this.#write(
      undefined,
      named.filter((job) => results.get(job)?.status === 'outbox'),
    )
    return results
  }

  async #write(
    transaction: OutboxTransaction | undefined,
    jobs: readonly JobWrite[],
  ): Promise<void> {
    if (this.#outbox === undefined)
      refuse('a transaction needs the queue option outbox: { db, table }')
    const rows = jobs.map(({ action, id, key, delayMs, body }) => ({
      action,
      id,
      key,
      delayMs,
      body,
    }))
    if (rows.length > 0) await this.#outbox.write(transaction, rows)
  }

  #inOrder<R>(kind: CallKind, names: readonly string[], start: () => Promise<R>): Promise<R> {
    return this.#track(() => this.#order.run(kind, names, start))
  }

  #track<R>(start: () => Promise<R>): Promise<R> {
    if (!this.#acceptsCalls) throw this.#session.closedError()
    if (this.#calls.size >= MAX_CALLS)
      throw new QueueFullError(`queue ${this.name} has ${MAX_CALLS} calls in progress`)
    const call = start()
    const forget = (): boolean => this.#calls.delete(call)
    this.#calls.add(call)
    call.then(forget, forget)
    return call
  }

  #report<E extends keyof QueueEvents>(
    text: string,
    event: E,
    ...args: QueueEvents<Output>[E]
  ): void {
    const emitter = this as EventEmitter
    const print = (problem: string, error: unknown): void => {
      if (this.#printed.has(problem) || this.#printed.size >= MAX_PRINTED) return
      this.#printed.add(problem)
      const detail = event === 'failed' ? (error as Error).stack : undefined
      process.emitWarning(`queue ${this.name}: ${problem}`, { type: 'TsqWarning', detail })
    }
    const listeners = emitter.rawListeners(event)
    if (listeners.length === 0) print(text, args[0])
    // A listener that throws or rejects must not stop the queue.
    for (const listener of listeners) {
      new Promise((resolve) => resolve(Reflect.apply(listener, this, args))).catch((thrown) =>
        print(`a listener for '${event}' failed: ${asError(thrown).message}`, asError(thrown)),
      )
    }
  }
}
