// The entry point for background jobs. The client and nsqd deliver the jobs; `Queue` chooses their
// options and keeps its calls in order. See docs/dev/jobs.md#the-defaults-of-queue.

import { EventEmitter } from 'node:events'

import { encodeJson, QueueFullError } from '@tsq/client'
import { systemTimers, withTimeout } from '@tsq/daemon'
import { type JobWrite, type OutboxClient, OutboxJobs, type OutboxTransaction } from '@tsq/outbox'
import { type JobAnswer, parseExactJson } from '@tsq/protocol'
import {
  checkCall,
  ClosedAtOnce,
  guard,
  isOptions,
  kindOf,
  type PlainTimes,
  unboundText,
  withPlainTimes,
} from '@tsq/protocol/calls'

import { addJob, addJobs } from './adding.ts'
import { ADD, checkAddArguments } from './arguments/add.ts'
import { JOB_ADVICE, WORK_ADVICE } from './arguments/advice.ts'
import { NEW_QUEUE, QUEUE_API } from './arguments/api.ts'
import { holdMsOf, plainDelay, timeoutMsOf } from './arguments/delay.ts'
import { IdleListenerWatch } from './arguments/idle-listener.ts'
import {
  EXPLAINED_OBJECTS,
  explainAddResult,
  explainCounts,
  explainFoundJob,
  warnOfRunningId,
  warnOfScheduleName,
} from './arguments/likely-mistakes.ts'
import { KeyUseCheck } from './arguments/key-use.ts'
import { MissingKeyCheck } from './arguments/missing-key.ts'
import { hasSchema, parseWith, schemaFor, withSchemas } from './arguments/schemas.ts'
import { type CallKind, CallOrder } from './call-order.ts'
import { familyInRow, rowOfFamily } from './children.ts'
import { holdUntil, setPaused } from './control.ts'
import { DrainWatcher } from './draining.ts'
import { EndedRuns } from './ended-runs.ts'
import { dataOf, foundJobOf, labelsOf } from './found-job.ts'
import { cancelJob, changeJob, countJobs, findJob, listJobs, retryJob } from './job-calls.ts'
import {
  isSentAsCall,
  JOB_OPTIONS,
  type NewJob,
  newJob,
  settingsFor,
  withChildren,
} from './new-job.ts'
import { OpenCalls } from './open-calls.ts'
import { checkNames, checkOptions, checkText, plainOptions, refuse } from './options.ts'
import { jobsBehindRows } from './outbox-order.ts'
import { OwnRunTimeCheck } from './own-run-time.ts'
import { CLOSE_STEP_MS, QueueConnector } from './connector.ts'
import { QueueReporter } from './reporter.ts'
import type {
  ResultOptions,
  StopOptions,
  StopResult,
  WatchedJob,
  WatchOptions,
} from './result-types.ts'
import { checkScheduleId, ScheduleCalls } from './schedule-calls.ts'
import { ScheduleRenewal } from './schedule-renewal.ts'
import type {
  FoundSchedule,
  ListSchedulesOptions,
  SchedulePage,
  ScheduleResult,
  UnscheduleResult,
} from './schedule-types.ts'
import { checkNotSetAside } from './set-aside.ts'
import type {
  DropResult,
  JobChanges,
  JobPage,
  ListOptions,
  PromoteResult,
  RerunResult,
  RetryResult,
  UpdateResult,
} from './support-types.ts'
import {
  type Holder,
  holderOfJob,
  holderOfRow,
  isDuplicateOf,
  type Taken,
  unlessTaken,
} from './taken-ids.ts'
import type {
  AddOptions,
  AddResult,
  CancelOptions,
  CancelResult,
  CheckedQueueOptions,
  Delay,
  FoundJob,
  Job,
  JobCounts,
  JobHandler,
  JobOptions,
  QueueEvents,
  QueueOptions,
  QueueSchedule,
  QueueWorker,
  WorkOptions,
} from './types.ts'
import { CHANGE_ADVICE, CHANGES, updateJob, updateRow } from './updating.ts'
import { Watching } from './watching.ts'
import { checkConcurrency, checkHandlers, handlerFinderOf, Worker } from './worker.ts'

const BULK_FIELDS = [...JOB_OPTIONS, 'data']
const BULK_ADVICE = { [JOB_OPTIONS.join(' ')]: 'give it to each job, beside its data' }
const MAX_CALLS = 100_000
/** How long a test's clock waits for a hold that is on its way to nsqd. */
const CLOCK_WAIT_MS = 2_000
const POOL_IS_BUSY =
  'outbox.db has not responded; if transactions hold all its connections, give the queue a pool of its own'

/**
 * A job queue, stored as a topic of the same name with one channel. The queue declares both, with
 * their settings and schedules, and stays connected until {@link close}.
 *
 * ```ts
 * const mail = new Queue<{ to: string }>('mail', { connection: '127.0.0.1:4151' })
 * await mail.add({ to: 'ann@example.com' }, { id: 'trial-17', delay: '14d' })
 * mail.work(({ data }) => send(data.to), { concurrency: 10 })
 * ```
 */
export class Queue<Input = unknown, Output = Input, Result = unknown>
  extends EventEmitter<QueueEvents<Output>>
  implements AsyncDisposable
{
  static {
    guard<Queue, EventEmitter>(this.prototype, QUEUE_API)
  }

  readonly name: string
  readonly #options: PlainTimes<QueueOptions<Input, Output, Result>>
  readonly #connector: QueueConnector
  readonly #outbox: OutboxJobs | undefined
  readonly #workers = new Set<Worker<Output>>()
  readonly #calls = new OpenCalls()
  readonly #holds = new Set<Promise<void>>()
  readonly #order = new CallOrder((wait) =>
    this.#connector.limited(wait, 'an earlier call with the same id or key has not ended'),
  )
  readonly #events: QueueReporter<Output>
  readonly #idleListener = new IdleListenerWatch()
  readonly #closedAtOnce = new ClosedAtOnce()
  readonly #drains: DrainWatcher
  readonly #ended: EndedRuns
  readonly #watching: Watching
  readonly #ownRunTime = new OwnRunTimeCheck()
  readonly #keyUse: KeyUseCheck
  readonly #schedules: ScheduleCalls
  readonly #missingKey = new MissingKeyCheck()
  /** Undefined without declared schedules, and with an embedded broker, which one release has to itself. */
  readonly #renewal: ScheduleRenewal | undefined
  readonly #releaseClock: (() => void) | undefined
  /** Resolves when the latest add has reached the producer, or has failed before reaching it. */
  #lastSent: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined
  #acceptsCalls = true
  /** How many adds have neither reached the producer nor failed. */
  #unsent = 0
  #adds = 0
  #finds = 0
  #counts = 0

  /**
   * @throws {OptionError} for invalid options. An option that only nsqd can find invalid makes
   * {@link ready} and every call reject instead.
   */
  constructor(name: string, options: CheckedQueueOptions<Input, Output, Result> = {}) {
    super()
    const plain = plainOptions(options)
    checkOptions(name, plain)
    checkCall(NEW_QUEUE, arguments, QUEUE_API.invalid)
    const { outbox, tracing } = options
    this.name = name
    this.#options = plain
    this.#events = new QueueReporter(this, `queue ${name}`)
    const query: OutboxClient['query'] = (text, values) =>
      this.#connector.limited(outbox!.db.query(text, values), POOL_IS_BUSY)
    this.#outbox = outbox && new OutboxJobs(name, { query }, outbox.table, tracing)
    this.#connector = new QueueConnector(name, plain, {
      onError: (error) => this.#onError(error),
      onWarning: (text) => void this.#events.report(text, 'warning', text),
    })
    this.#keyUse = new KeyUseCheck(this.#connector, name, plain)
    this.#schedules = new ScheduleCalls(this.#connector, plain, this.#keyUse)
    const renews = options.schedules !== undefined && this.#connector.broker === undefined
    this.#renewal = renews ? new ScheduleRenewal(this.#connector) : undefined
    this.#drains = new DrainWatcher()
    this.#ended = new EndedRuns(this.#connector)
    const rows = this.#outbox
    this.#watching = new Watching({
      connector: this.#connector,
      afterEarlierCalls: (id) => this.#inOrder('read', [`id ${id}`], () => Promise.resolve()),
      isInOutbox: rows && (async (id) => (await rows.read([id])).has(id)),
      checkNotSetAside: async (id) => {
        const row = await rows?.readSetAside(id)
        const job = row && (await findJob(this.#connector, id, true)).job
        if (row && job) checkNotSetAside(name, row, job)
      },
    })
    this.#releaseClock = this.#connector.broker?.clock?.waitFor?.({
      name: `queue ${name}`,
      waitMs: CLOCK_WAIT_MS,
      pending: () => [...this.#holds],
      flush: async () => {
        await Promise.allSettled([this.#connector.attempted, this.#calls.ended()])
        for (const worker of this.#workers) await worker.started
      },
    })
  }

  /**
   * Resolves once nsqd has the channel, settings and schedules. Calling it is optional, since every
   * other call waits for the same.
   */
  async ready(): Promise<void> {
    await this.#connector.ready()
  }

  /**
   * Adds a job. Resolves when nsqd has stored it or, with `transaction`, when its row is inserted.
   * If the call fails with its connection, the job may exist. Give it an `id` to retry safely.
   *
   * @throws {ValidationError} if the data does not match the schema.
   * @throws {IdTakenError} if its `id` belongs to a job with other content.
   */
  async add(data: Input, options: AddOptions = {}): Promise<AddResult> {
    if (!this) refuse(unboundText(ADD))
    checkAddArguments(arguments, hasSchema(this.#options))
    const job = newJob(this.#connector, data, options)
    const adding = options.transaction === undefined ? this.#addAtOnce(job) : undefined
    const result = unlessTaken(
      adding ? [await adding] : await this.#add([job], options.transaction),
    )[0]!
    if (result.status === 'duplicate' && [...this.#workers].some((one) => one.isRunning(job.id)))
      warnOfRunningId()
    return this.#adds++ < EXPLAINED_OBJECTS ? explainAddResult(result) : result
  }

  /**
   * Adds jobs in order. If one is invalid, none is added. After any other failure some jobs may
   * have been added, unless there is a `transaction`. Give each job an `id` to repeat the call safely.
   *
   * @throws {IdTakenError} with the jobs whose ids belong to other content, once all others are added.
   */
  async addBulk(
    jobs: readonly (JobOptions & { readonly data: Input })[],
    options: Pick<AddOptions, 'transaction'> = {},
  ): Promise<AddResult[]> {
    checkNames(options, ['transaction'], BULK_ADVICE)
    if (!Array.isArray(jobs)) refuse('addBulk takes an array of { data, id, delay, key, replace }')
    const all = Array.from(jobs, (job: JobOptions & { readonly data: Input }) => {
      if (!isOptions(job))
        refuse(`addBulk takes each job as { data, id, delay }, not ${kindOf(job)}`)
      if (job.data === undefined)
        refuse(
          'the data of a job cannot be undefined; addBulk takes each job as { data, id, delay }',
        )
      checkNames(job, BULK_FIELDS, JOB_ADVICE)
      return newJob(this.#connector, job.data, job)
    })
    return this.#add(all, options.transaction)
  }

  /**
   * Starts a worker that calls `handler` for each job. It waits for nsqd without a time limit.
   *
   * @param handler a function, or an object with one for each name. A job with another name is
   *   passed on to other workers without using an attempt, and becomes a dead letter after a day.
   */
  work(
    handler: JobHandler<Output, Result> | Readonly<Record<string, JobHandler<Output, Result>>>,
    options: WorkOptions = {},
  ): QueueWorker {
    if (this.#closing !== undefined) throw this.#connector.closedError()
    checkHandlers(handler)
    const findHandler = handlerFinderOf(withSchemas<Output>(this.name, this.#options, handler))
    checkNames(options, ['concurrency'], WORK_ADVICE)
    const { concurrency = 1 } = options
    checkConcurrency(concurrency)
    const { schema, resultSchema, closeTimeoutMs, leases = true } = this.#options
    const worker: Worker<Output> = new Worker(this.#connector, {
      options: { topic: this.name, schema, closeTimeoutMs, leases },
      concurrency,
      resultSchema,
      hasUnnamedSchedule: Object.values(this.#options.schedules ?? {}).some(({ name }) => !name),
      findHandler,
      hold: (delayMs) =>
        this.#hold(Math.ceil(this.#connector.nowMs) + delayMs, true).catch((error: Error) =>
          this.#onError(error),
        ),
      wantsCompleted: () => this.listenerCount('completed') > 0,
      onCompleted: (job) =>
        this.#ended.report(job, () => this.#events.report('', 'completed', job)),
      onFailed: (error, job, isDeliberate) => this.#onFailed(error, job, isDeliberate),
      onError: (error) => this.#onError(error),
      onWarning: (text) => void this.#events.report(text, 'warning', text),
      onClosed: () => void this.#workers.delete(worker),
    })
    this.#workers.add(worker)
    this.#idleListener.stop()
    this.#closedAtOnce.onStart('queue.work')
    return worker
  }

  /** A failure without a listener is printed, unless the handler has chosen it. */
  #onFailed(error: Error, job: Job<Output>, isDeliberate: boolean): void {
    const events = this.#events
    if (!isDeliberate || this.listenerCount('failed') > 0)
      this.#ended.report(job, () =>
        events.report(`a job failed: ${error.message}`, 'failed', error, job),
      )
    if (this.listenerCount('dead') > 0) void this.#reportIfDead(job, error)
  }

  async #reportIfDead(job: Job<Output>, failure: Error): Promise<void> {
    try {
      if (await this.#keep(this.#ended.isDead(job)))
        await this.#events.report('', 'dead', failure, job)
    } catch (cause) {
      const text = `cannot tell whether job ${job.id} is dead: ${(cause as Error).message}`
      this.#onError(new Error(text, { cause }))
    }
  }

  /**
   * Waits until the latest job with an id has ended, and resolves to what its handler has returned.
   * The queue needs `keepResults`. The wait lasts through retries, restarts and failovers, and ends if
   * nsqd stays unreachable for `timeoutMs`.
   *
   * @throws {JobResultError} if the job has ended without a result, is unknown, or takes too long.
   */
  async result(id: string, options: ResultOptions = {}): Promise<Result> {
    checkText('id', id)
    const { resultSchema } = this.#options
    const result = await this.#watching.result(id, timeoutMsOf(options.timeout), options.signal)
    return (resultSchema ? await parseWith(this.name, resultSchema, result) : result) as Result
  }

  /**
   * Yields the latest job with an id, and again whenever its state or its progress changes, until it
   * has ended. A slow loop skips to the latest state, and always gets the last one.
   *
   * @throws {JobResultError} if there is no such job.
   */
  watch(id: string, options: WatchOptions = {}): AsyncGenerator<WatchedJob<Result>, void> {
    checkText('id', id)
    return this.#watching.watch(id, options.signal) as AsyncGenerator<WatchedJob<Result>, void>
  }

  /**
   * Looks up the latest job with an id. Resolves to undefined if it was never added, or has ended and
   * has no record; see `keepFinished` and {@link recordsSince}.
   *
   * @throws {JobResultError} if the outbox's relay has set the job aside, and nsqd has an earlier one.
   */
  async find(id: string): Promise<FoundJob<Input, Result> | undefined> {
    checkText('id', id)
    const found = await this.#inOrder<JobAnswer | FoundJob>('read', [`id ${id}`], () =>
      this.#outbox === undefined ? findJob(this.#connector, id) : this.#findBesideOutbox(id),
    )
    const job = ('state' in found ? found : found.job && foundJobOf(found.job)) as
      | FoundJob<Input, Result>
      | undefined
    return job && this.#finds++ < EXPLAINED_OBJECTS ? explainFoundJob(job) : job
  }

  /** Resolves to the job if it is a row in the outbox, and otherwise to nsqd's answer. */
  async #findBesideOutbox(id: string): Promise<JobAnswer | FoundJob> {
    const row = (await this.#outbox!.read([id])).get(id)
    if (row === undefined || row.isCancelled) {
      const answer = await (row
        ? this.#despiteCancellation(id)
        : findJob(this.#connector, id, true))
      const setAside = answer.job && (await this.#outbox!.readSetAside(id))
      if (setAside) checkNotSetAside(this.name, setAside, answer.job)
      return answer
    }
    const family = familyInRow(row)
    const data = dataOf((family ?? row).body)
    const children = family && { children: { total: family.children.length, ended: 0 } }
    const labels = labelsOf({ ...row.headers, '##key': row.key })
    const addedMs = Number(row.headers['##added'])
    const times = { due: row.due, ...(addedMs > 0 && { added: new Date(addedMs) }) }
    return {
      id,
      state: 'outbox',
      data,
      attempts: 0,
      error: undefined,
      ...times,
      ...labels,
      ...children,
    }
  }

  /** What `find` will say once the relay has applied the job's cancellation. */
  async #despiteCancellation(id: string): Promise<JobAnswer> {
    const answer = await findJob(this.#connector, id, true)
    const { job, scope } = answer
    if (job?.state !== 'waiting' && job?.state !== 'delayed') return answer
    if (job.running === undefined) return { outcome: 'absent', scope, result: 'not_found' }
    return { outcome: 'unchanged', scope, result: 'running', job: job.running }
  }

  /** Cancels a job, and with `running` also one that has started. */
  cancel(id: string, options: StopOptions): Promise<StopResult>
  /**
   * Cancels a job in every channel, unless the job has started. Its id can then be used again.
   * If a replacement waits for a running job, that replacement is cancelled, and the result is `running`.
   */
  cancel(id: string, options?: CancelOptions): Promise<CancelResult>
  async cancel(
    id: string,
    options: CancelOptions & Partial<StopOptions> = {},
  ): Promise<StopResult> {
    checkText('id', id)
    checkNames(options, ['transaction', 'key', 'running'])
    const { transaction, key, running } = options
    if (transaction !== undefined) {
      if (running) refuse('a transaction cannot stop a running job; cancel it after the commit')
      await this.#track(() => this.#write(transaction, [{ action: 'cancel', id, key }]))
      return 'outbox'
    }
    return this.#inOrder('request', [`id ${id}`], async () => {
      const row = this.#outbox && (await this.#outbox.read([id])).get(id)
      if (row?.isCancelled === false) {
        await this.#write(undefined, [{ action: 'cancel', id, key: row.key, body: row.body }])
        // nsqd may have an earlier job with this id. Cancel that job now, or it could start before
        // the relay applies the row.
        const { result } = await cancelJob(this.#connector, id, running)
        return result === 'running' || result === 'stopping' ? result : 'outbox'
      }
      const { result } = await cancelJob(this.#connector, id, running)
      if (result === 'not_found' && Object.hasOwn(this.#options.schedules ?? {}, id))
        warnOfScheduleName()
      return result as StopResult
    })
  }

  /** Lists a page of the jobs in a state. Jobs that are still in the outbox are left out. */
  async list(options: ListOptions = {}): Promise<JobPage<Input, Result>> {
    return this.#track(() => listJobs(this.#connector, options) as Promise<JobPage<Input, Result>>)
  }

  /**
   * Changes a waiting or delayed job, and keeps its other options and its due time. The job then
   * goes behind those that are waiting, with all its attempts. With `orderBy` that changes the order of
   * its key, so the queue emits a `warning`. A job in the outbox is changed there,
   * with the result `outbox`. For any other job nothing changes, and it resolves to the state.
   *
   * @throws {ValidationError} if the data does not match the schema.
   */
  async update(id: string, changes: JobChanges<Input>): Promise<UpdateResult> {
    checkText('id', id)
    checkNames(changes, CHANGES, CHANGE_ADVICE)
    const { data, ...options } = changes
    const changed = newJob(this.#connector, data ?? null, { ...options, id })
    return this.#inOrder('request', [`id ${id}`], async () => {
      // With one schema for all names, invalid data is refused even if there is no such job.
      const hasOneSchema = this.#options.schema !== undefined
      if (data !== undefined && hasOneSchema) await this.#validate([changed])
      const validateFor = (name: unknown): Promise<unknown> | undefined =>
        data === undefined || hasOneSchema
          ? undefined
          : this.#validate([{ ...changed, headers: { name: name as string } }])
      const onMoved = (key: string | undefined): void => {
        const { orderBy } = this.#connector
        if (orderBy === undefined || (orderBy === 'key' && key === undefined)) return
        this.#connector.warn(
          `update has moved job ${id} behind any other jobs with its orderBy value`,
        )
      }
      const update = { changes: { ...options, data }, changed, validateFor, onMoved }
      const result = this.#outbox && (await updateRow(this.#outbox, update))
      if (result === 'outbox') this.#enableLater([changed])
      if (result === 'not_found')
        return (await this.#despiteCancellation(id)).result as UpdateResult
      if (result !== undefined) return result
      await this.#enable([changed])
      await this.#connector.ready()
      this.#ownRunTime.check(this.#connector, [changed])
      return updateJob(this.#connector, update)
    })
  }

  /**
   * Ends the delay of a delayed job, a retry, or a job in the outbox, which gives `outbox`. For any
   * other job it resolves to the state.
   */
  async promote(id: string): Promise<PromoteResult> {
    checkText('id', id)
    return this.#inOrder('request', [`id ${id}`], async () => {
      const row =
        this.#outbox &&
        (await updateRow(this.#outbox, {
          changes: { delay: 0 },
          changed: newJob(this.#connector, null, { id }),
        }))
      if (row === 'outbox') return row
      const { result } = await (row === 'not_found'
        ? this.#despiteCancellation(id)
        : changeJob(this.#connector, 'promote', id))
      return result as PromoteResult
    })
  }

  /**
   * Runs a dead job again, with all its attempts. For any other job it resolves to the state. Of the
   * jobs that have had a reused id, only the latest counts, as for {@link find}.
   */
  async retry(id: string): Promise<RetryResult> {
    checkText('id', id)
    const retry = (): Promise<JobAnswer> => retryJob(this.#connector, id)
    return (await this.#inOrder('request', [`id ${id}`], retry)).result as RetryResult
  }

  /**
   * Runs a job again from its record, at once and with the same data and options. For a job without
   * a record it resolves to the state.
   */
  async rerun(id: string): Promise<RerunResult> {
    checkText('id', id)
    return this.#inOrder('request', [`id ${id}`], async () => {
      const isInOutbox = (await this.#outbox?.read([id]))?.has(id) === true
      if (isInOutbox) return 'outbox'
      return (await changeJob(this.#connector, 'rerun', id)).result as RerunResult
    })
  }

  /**
   * Deletes the dead jobs with this id, which can then be used again. For any other job it resolves
   * to the state; see {@link cancel}.
   */
  async drop(id: string): Promise<DropResult> {
    checkText('id', id)
    const drop = (): Promise<JobAnswer> => changeJob(this.#connector, 'drop', id)
    return (await this.#inOrder('request', [`id ${id}`], drop)).result as DropResult
  }

  /**
   * Adds or replaces a schedule, which adds a job at each due time until {@link unschedule}. Setting the
   * same one again changes nothing. The option `schedules` never touches it.
   *
   * ```ts
   * await digests.schedule(`digest:${user}`, { cron: '0 9 * * *', zone, data: { user } })
   * ```
   *
   * @throws {ValidationError} if the data does not match the schema.
   */
  async schedule(id: string, options: QueueSchedule<Input>): Promise<ScheduleResult> {
    const plain = withPlainTimes(options, QUEUE_API.invalid)
    this.#schedules.check(id, plain)
    return this.#inOrder('request', [`schedule ${id}`], () => this.#schedules.set(id, plain))
  }

  /**
   * Removes a schedule. It adds no job after this has resolved, but its earlier jobs stay. If it has
   * the option `id`, `cancel(id)` removes the pending one.
   */
  async unschedule(id: string): Promise<UnscheduleResult> {
    checkScheduleId(id)
    return this.#inOrder('request', [`schedule ${id}`], () => this.#schedules.remove(id))
  }

  /** Looks up a schedule. The id of a declared one is the queue's name, a dot and its own name. */
  async findSchedule(id: string): Promise<FoundSchedule<Input> | undefined> {
    checkScheduleId(id)
    const found = await this.#inOrder('read', [`schedule ${id}`], () => this.#schedules.find(id))
    return found as FoundSchedule<Input> | undefined
  }

  /** Lists a page of the queue's schedules, including the declared ones. */
  async listSchedules(options: ListSchedulesOptions = {}): Promise<SchedulePage<Input>> {
    return this.#track(() => this.#schedules.list(options) as Promise<SchedulePage<Input>>)
  }

  /** Counts the jobs in each state. Waits for a failover. */
  async counts(): Promise<JobCounts> {
    const answer = await this.#track(() => countJobs(this.#connector))
    const { waiting, delayed, running, dead, finished } = answer.counts!
    const waitingForChildren = answer.counts!.waiting_for_children
    const counts = {
      waiting,
      delayed,
      ...(waitingForChildren !== undefined && { waitingForChildren }),
      running,
      dead,
      ...(finished !== undefined && { finished }),
    }
    return this.#counts++ < EXPLAINED_OBJECTS ? explainCounts(counts) : counts
  }

  /**
   * How far back the records of `keepFinished` go without a gap; undefined while there are none. A
   * discard leaves a gap, and so does a time without the option. A job that {@link find} does not
   * know may have ended before this time.
   */
  async recordsSince(): Promise<Date | undefined> {
    const { records_since: sinceMs } = await this.#track(() => countJobs(this.#connector))
    return sinceMs === undefined ? undefined : new Date(sinceMs)
  }

  /** Starts no more jobs, on any worker, until {@link resume}. Running jobs continue. */
  async pause(): Promise<void> {
    await this.#inOrder('request', ['pause'], () => setPaused(this.#connector, this.name, true))
  }

  async resume(): Promise<void> {
    await this.#inOrder('request', ['pause'], () => setPaused(this.#connector, this.name, false))
  }

  /** Whether {@link pause} or an operator has paused the queue. */
  async isPaused(): Promise<boolean> {
    return (await this.#inOrder('read', ['pause'], () => countJobs(this.#connector))).counts!.paused
  }

  /**
   * Starts no job, on any worker, for this long or until this time. An earlier hold that lasts
   * longer stays in effect, and `null` ends any hold but an operator's. The delay may be the text of
   * a `Retry-After` header.
   */
  async hold(delay: Delay | null): Promise<void> {
    const { nowMs } = this.#connector
    const untilMs = delay === null ? null : Math.ceil(nowMs) + holdMsOf(delay, nowMs)
    await this.#hold(untilMs, delay !== null && !(plainDelay(delay) instanceof Date))
  }

  async #hold(untilMs: number | null, isDuration: boolean): Promise<void> {
    // Holds may overlap, since the longest hold wins. Only a call that ends the hold must keep its
    // place in the order of calls.
    const kind = untilMs === null ? 'request' : 'publish'
    const call = this.#inOrder(kind, ['hold'], () =>
      holdUntil(this.#connector, untilMs, isDuration),
    )
    this.#holds.add(call)
    await call.finally(() => this.#holds.delete(call))
  }

  /**
   * Closes the queue and its workers. Waits up to `closeTimeoutMs` for running jobs, and up to 10 s
   * for calls in progress. Never rejects. While a closing worker of any queue in this process still
   * runs a job, that job can use this queue.
   */
  close(): Promise<void> {
    this.#idleListener.stop()
    this.#closedAtOnce.onClose()
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    // Close the workers first, because their running jobs may still add jobs.
    await Promise.all([...this.#workers].map((worker) => worker.close()))
    const drained = this.#drains.stop()
    if (drained === undefined) return this.#disconnect()
    void drained.then(() => this.#disconnect())
    await this.#waitForCalls()
  }

  async #disconnect(): Promise<void> {
    this.#acceptsCalls = false
    this.#renewal?.stop()
    this.#watching.close()
    await this.#waitForCalls()
    this.#releaseClock?.()
    await this.#connector.close()
  }

  async #waitForCalls(): Promise<void> {
    const ended = Promise.allSettled([this.#connector.attempted, this.#calls.ended()])
    await withTimeout(systemTimers, CLOSE_STEP_MS, ended, () => undefined)
  }

  /**
   * Hot: sends a job for which {@link #send} would have nothing to await. Returns undefined for any
   * other job, and while an earlier add has not reached the producer.
   */
  #addAtOnce(job: NewJob): Promise<AddResult | Taken> | undefined {
    const connector = this.#connector
    const { clients } = connector
    if (clients === undefined || this.#unsent > 0 || isSentAsCall(job)) return undefined
    if (this.#outbox !== undefined || hasSchema(this.#options)) return undefined
    const jobs = [job]
    if (this.#keyUse.isInDoubt(jobs) || settingsFor(jobs) !== undefined) return undefined
    const names = this.#namesOf(jobs)
    if (names.some((name) => this.#order.has(name) || this.#ended.has(name))) return undefined
    this.#idleListener.onAdd(this.listenerCount('completed') > 0)
    this.#ownRunTime.check(connector, jobs)
    this.#missingKey.check(connector, job)
    return this.#inOrder('publish', names, () => addJob(connector, clients, job))
  }

  /** The names by which {@link CallOrder} keeps these jobs in order with other calls. */
  #namesOf(jobs: readonly NewJob[]): string[] {
    const names: string[] = []
    for (const { id, key, hasGeneratedId } of jobs) {
      if (!hasGeneratedId) names.push(`id ${id}`)
      if (key && this.#options.orderBy) names.push(`key ${key}`)
    }
    return names
  }

  #add(jobs: readonly NewJob[], transaction: OutboxTransaction | undefined): Promise<AddResult[]> {
    this.#idleListener.onAdd(this.listenerCount('completed') > 0)
    if (transaction !== undefined) {
      // Send the INSERT before any await, unless a check needs one. Otherwise the caller may
      // roll back first, and the INSERT would commit by itself.
      return this.#track(async () => {
        const validating = this.#validate(jobs)
        if (validating !== undefined) await validating
        if (this.#keyUse.isInDoubt(withChildren(jobs))) await this.#keyUse.checkIfReachable()
        await this.#write(transaction, jobs)
        this.#enableLater(jobs)
        return jobs.map(({ id }) => ({ id, status: 'outbox' }))
      })
    }
    const names = this.#namesOf(jobs)
    if (jobs.every(isSentAsCall)) return this.#inOrder('request', names, () => this.#send(jobs))
    // Each add waits for the previous one to reach the producer. So jobs are sent in the order of
    // their calls, however long each takes to validate.
    const before = this.#lastSent
    const { promise: sent, resolve: onSent } = Promise.withResolvers<void>()
    // A bulk is sent in rounds, and a later publish could slip in between two of them. So later
    // calls with the same id or key must wait for a bulk as they do for a request.
    const isBulk = jobs.length !== 1
    // With an outbox, wait for an earlier add of the same id. That add may become a row, which this
    // add must see when it reads the outbox.
    const mustWait = isBulk || (this.#outbox !== undefined && this.#order.has(`id ${jobs[0]!.id}`))
    const kind = mustWait ? 'request' : 'publish'
    const call = this.#inOrder(kind, names, () => this.#send(jobs, before, onSent))
    this.#lastSent = sent
    this.#unsent++
    void sent.then(() => this.#unsent--)
    call.catch(() => before.then(onSent))
    return call
  }

  /**
   * @param turn resolves when the previous add has reached the producer.
   * @param onSent lets the next add proceed.
   */
  async #send(
    jobs: readonly NewJob[],
    turn?: Promise<void>,
    onSent?: () => void,
  ): Promise<AddResult[]> {
    await this.#validate(jobs)
    if (this.#keyUse.isInDoubt(withChildren(jobs))) await this.#keyUse.check()
    const enabling = this.#enable(jobs)
    if (enabling !== undefined) await enabling
    const diverted = await this.#divert(jobs, turn)
    const direct = diverted.size > 0 ? jobs.filter((job) => !diverted.has(job)) : jobs
    const clients = direct.length > 0 && (await this.#connector.ready())
    this.#ownRunTime.check(this.#connector, withChildren(direct))
    this.#missingKey.check(this.#connector, direct[0])
    await turn
    // The next add can be released before this one is sent. The next add resumes only at this
    // function's next await, and `addJobs` has sent its first round by then.
    onSent?.()
    const sent = clients ? await addJobs(this.#connector, clients, direct) : []
    let next = 0
    return unlessTaken(
      diverted.size > 0 ? jobs.map((job) => diverted.get(job) ?? sent[next++]!) : sent,
    )
  }

  /**
   * Turns on the settings that the jobs' options need. Returns undefined if the jobs need no
   * setting.
   */
  #enable(jobs: readonly NewJob[]): Promise<unknown> | undefined {
    const settings = settingsFor(jobs)
    return (
      settings && Promise.all(Array.from(settings, (one) => this.#connector.onDemand.enable(one)))
    )
  }

  /**
   * Like `#enable`, but in the background, because adding a job to the outbox must not depend on
   * nsqd. The delay is harmless, since the settings also apply to jobs that are already stored.
   */
  #enableLater(jobs: readonly NewJob[]): void {
    const enabling = this.#enable(jobs)
    if (enabling !== undefined) this.#keep(enabling).catch((error: Error) => this.#onError(error))
  }

  /** Checks the jobs' data against the schema. Returns undefined if they pass without an await. */
  #validate(parents: readonly NewJob[]): Promise<unknown> | undefined {
    if (!hasSchema(this.#options)) return undefined
    const jobs = withChildren(parents)
    const schemas = jobs.map(({ headers }) => schemaFor(this.#options, headers?.['name'])!)
    const results = jobs.map(({ body }, i) =>
      schemas[i]!['~standard'].validate(parseExactJson(body)),
    )
    if (results.every((result) => !('then' in result) && !result.issues)) return undefined
    return Promise.all(
      results.map(async (result, i) => {
        // `encodeJson` validates again, and throws the same ValidationError as a producer would.
        if ((await result).issues)
          await encodeJson({ topic: this.name, schema: schemas[i]! }, parseExactJson(jobs[i]!.body))
      }),
    )
  }

  /**
   * Routes a job through the outbox if its id or its `orderBy` value already has rows there, because a
   * job sent straight to nsqd would overtake those rows. Returns the results of the jobs that it has handled.
   */
  async #divert(
    jobs: readonly NewJob[],
    turn: Promise<void> | undefined,
  ): Promise<Map<NewJob, AddResult | Taken>> {
    const results = new Map<NewJob, AddResult | Taken>()
    if (this.#outbox === undefined) return results
    const named = jobs.filter(({ hasGeneratedId }) => !hasGeneratedId)
    const rows = named.length === 0 ? undefined : await this.#outbox.read(named.map(({ id }) => id))
    const written = new Map<string, Holder>()
    for (const job of named) {
      const { id, action } = job
      const row = rows?.get(id)
      if (row === undefined) continue
      const held = written.get(id) ?? (row.isCancelled ? undefined : holderOfRow(row))
      if (action === 'add' && held !== undefined) {
        results.set(
          job,
          isDuplicateOf(held, job) ? { id, status: 'duplicate' } : { id, status: 'taken' },
        )
        continue
      }
      results.set(job, { id, status: 'outbox' })
      written.set(id, holderOfJob(job))
    }
    const isRow = (job: NewJob): boolean => results.get(job)?.status === 'outbox'
    const rest = jobs.filter((job) => !results.has(job))
    // Only the declaration tells whether another program has set an order.
    if (rest.length > 0 && this.#connector.orderBy === undefined) await this.#connector.ready()
    const { orderBy } = this.#connector
    if (orderBy !== undefined) {
      // The previous add may become a row, which this one must follow.
      await turn
      for (const job of await jobsBehindRows(this.#outbox, orderBy, rest, named.filter(isRow)))
        results.set(job, { id: job.id, status: 'outbox' })
    }
    await this.#write(undefined, jobs.filter(isRow))
    return results
  }

  async #write(
    transaction: OutboxTransaction | undefined,
    given: readonly (JobWrite | NewJob)[],
  ): Promise<void> {
    if (this.#outbox === undefined)
      refuse('a transaction needs the queue option outbox: { db, table }')
    const jobs = given.map((job) =>
      'children' in job ? rowOfFamily(this.#connector, this.#options, job) : job,
    )
    const added = { '##added': String(Math.floor(this.#connector.nowMs)) }
    const rows = jobs.map(({ action, id, key, delayMs, body, headers }) => ({
      action,
      id,
      key,
      delayMs,
      body,
      headers: action === 'cancel' ? headers : { ...headers, ...added },
    }))
    if (rows.length > 0) await this.#outbox.write(transaction, rows)
  }

  #inOrder<R>(kind: CallKind, names: readonly string[], start: () => Promise<R>): Promise<R> {
    return this.#track(() => this.#order.run(kind, names, this.#ended.before(names, start)))
  }

  /** Starts a call, unless the queue is closed or overloaded, and lets `close()` wait for it. */
  #track<R>(start: () => Promise<R>): Promise<R> {
    if (!this.#acceptsCalls) throw this.#connector.closedError()
    if (this.#calls.count >= MAX_CALLS)
      throw new QueueFullError(`queue ${this.name} has ${MAX_CALLS} calls in progress`)
    return this.#keep(start())
  }

  /** Lets `close()` wait for a call. */
  #keep<R>(call: Promise<R>): Promise<R> {
    this.#calls.add(call)
    return call
  }

  #onError(error: Error): void {
    void this.#events.report(error.message, 'error', error)
  }
}
