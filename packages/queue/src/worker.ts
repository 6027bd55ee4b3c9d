// A queue's worker: a `Consumer` with the options that jobs need.

import { Consumer, type ConsumerOptions, type Message, type Schema } from '@tsq/client'
import { systemTimers, withTimeout } from '@tsq/daemon'
import { guard, handlerProblem, kindOf } from '@tsq/protocol/calls'

import { WORKER_API } from './arguments/api.ts'
import { EXPLAINED_OBJECTS, explainJob } from './arguments/likely-mistakes.ts'
import { DrainWatcher } from './draining.ts'
import { type JobHost, MessageJob } from './job.ts'
import { refuse } from './options.ts'
import { ChildIsPending } from './children.ts'
import type { QueueConnector } from './connector.ts'
import { withResult } from './reports.ts'
import type { Job, JobHandler, QueueWorker } from './types.ts'

const DEFAULT_CLOSE_WAIT_MS = 30_000
const USUAL_MSG_TIMEOUT_MS = 60_000
const WORKER_LOST = 'its worker crashed or fell silent during the last attempt'

/** Returns the handler for a job; undefined if its name has none. */
type HandlerFinder<Data> = (job: Job<Data>) => JobHandler<Data> | undefined

export interface BatchSettings<Data> {
  readonly size: number
  readonly waitMs: number | undefined
  handle(messages: Message<Data>[]): unknown
}

export interface WorkerSettings<Data> {
  readonly options: Pick<ConsumerOptions<Data>, 'topic' | 'schema' | 'closeTimeoutMs' | 'leases'>
  readonly concurrency: number
  readonly resultSchema: Schema | undefined
  readonly hasUnnamedSchedule: boolean
  readonly findHandler: HandlerFinder<Data>
  /** Runs batches instead of the handlers of {@link findHandler}. `concurrency` then counts batches. */
  readonly batch?: BatchSettings<Data> | undefined
  /** Pauses the whole queue for `delayMs`. Never rejects. */
  hold(delayMs: number): Promise<void>
  /** Whether {@link onCompleted} has a listener. */
  wantsCompleted(): boolean
  onCompleted(job: Job<Data>): void
  /** @param isDeliberate whether the handler has called `deadLetter()` without throwing. */
  onFailed(error: Error, job: Job<Data>, isDeliberate: boolean): void
  onError(error: Error): void
  onWarning(text: string): void
  onClosed(): void
}

export class Worker<Data> implements QueueWorker {
  static {
    guard<QueueWorker & Pick<Worker<unknown>, 'isRunning'>, unknown>(this.prototype, WORKER_API)
  }

  /**
   * Resolves when the consumer first connects, fails or closes. Undefined until the consumer is
   * created.
   */
  started: Promise<void> | undefined
  readonly #settings: WorkerSettings<Data>
  /**
   * Whether jobs that outlast close() stay with this worker instead of being requeued. A handler
   * cannot be stopped, so a requeued job could run on another worker while it still runs here. With
   * an embedded broker there is no worker in another process, so jobs are not kept.
   */
  readonly #keepsJobs: boolean
  readonly #host: JobHost
  #concurrency: number
  #isPaused = false
  #hasPassedOn = false
  #jobs = 0
  /** How many requests to hold the queue, made by this worker's jobs, are on their way to nsqd. */
  #holds = 0
  #consumer: Consumer<Data> | undefined
  #closing: Promise<void> | undefined

  constructor(connector: QueueConnector, settings: WorkerSettings<Data>) {
    this.#settings = settings
    this.#concurrency = settings.concurrency
    this.#host = {
      connector,
      hasUnnamedSchedule: settings.hasUnnamedSchedule,
      hold: (delayMs) => this.#hold(delayMs),
      onError: (error) => settings.onError(error),
    }
    const { options } = settings
    this.#keepsJobs = options.closeTimeoutMs === undefined && connector.broker === undefined
    // Subscribe only after the declaration, or SUB would create the channel without its settings.
    connector.whenDeclared(({ consumerOptions }) => {
      if (this.#closing !== undefined) return
      const { maxRunTimeMs } = connector.limits!
      const consumer = (this.#consumer = new Consumer<Data>({
        ...consumerOptions,
        ...options,
        closeTimeoutMs: this.#keepsJobs ? maxRunTimeMs : options.closeTimeoutMs,
        channel: connector.channel,
        channelLimits: connector.limits,
        // `max_run_time` limits only how far TOUCH extends a job's timeout. To enforce a run time
        // below the usual timeout, request that run time as the timeout.
        msgTimeoutMs:
          maxRunTimeMs >= 1_000 && maxRunTimeMs < USUAL_MSG_TIMEOUT_MS ? maxRunTimeMs : undefined,
        concurrency: this.#concurrency,
        // Do not prefetch: a prefetched job could not be cancelled, or taken by an idle worker.
        maxInFlight: this.#concurrency * (settings.batch?.size ?? 1),
        maxBackoffMs: 0,
        // nsqd chooses the delay of a retry. With `retry: 0` nsqd has no backoff and uses the
        // client's delay, which must therefore be 0.
        maxRequeueDelayMs: 0,
        autoTouch: true,
        headers: true,
        sendStacks: true,
      }))
      connector.watch(consumer)
      // The declaration has created the channel, and discovery may not list it yet.
      consumer.waitsForTopic = true
      consumer.waitsForRunLimits = this.#keepsJobs
      consumer.on('handlerError', (error, message) => this.#onFailed(error, message))
      consumer.observer = {
        onSettled: (message, isFinished) => this.#onSettled(message, isFinished),
        onLostJob: (message) => {
          message.deadLetterReason = WORKER_LOST
          this.#onFailed(new Error(WORKER_LOST), message)
        },
        onMaxAttempts: (count) => connector.attemptLimit.update(count),
      }
      // A job that fails the schema is retried like any other failure, because during a deploy a
      // worker with a newer schema may accept it.
      consumer.on('invalid', (error, message) => {
        const job = new MessageJob(message as Message<Data>, this.#host)
        if (settings.findHandler(job) === undefined) {
          this.#passOn(job)
          return
        }
        this.#onFailed(error, message)
        message.sendAutoResponse(error)
      })
      this.started = new Promise((resolve) => {
        for (const event of ['connect', 'error', 'close'] as const)
          consumer.once(event, () => resolve())
      })
      this.#applyPause()
      const { batch } = settings
      if (batch !== undefined) {
        const handle = (messages: Message<Data>[]): unknown =>
          this.#isPaused ? messages.forEach((one) => one.returnUnread()) : batch.handle(messages)
        consumer.runBatch(handle, { size: batch.size, waitMs: batch.waitMs })
        return
      }
      consumer.run((message) => {
        // Return a job that nsqd sent before it learned of the pause.
        if (this.#isPaused || this.#holds > 0) return message.returnUnread()
        if (message.attempts > 1) connector.attemptLimit.refresh()
        const job = new MessageJob(message, this.#host)
        if (this.#jobs++ < EXPLAINED_OBJECTS) explainJob(job, message.text())
        const handler = settings.findHandler(job)
        if (handler === undefined) return this.#passOn(job)
        if (!message.keepsResult) return handler(job)
        // A child's result is for its parent, and the schema describes what a caller waits for.
        const schema =
          settings.resultSchema && job.parent === undefined ? settings.resultSchema : undefined
        return withResult(message, handler(job), options.topic, schema)
      })
    })
  }

  get concurrency(): number {
    return this.#concurrency
  }

  set concurrency(count: number) {
    checkConcurrency(count)
    this.#concurrency = count
    this.#consumer?.setConcurrency(count)
    this.#consumer?.setMaxInFlight(count * (this.#settings.batch?.size ?? 1))
  }

  get isConnected(): boolean {
    return this.#closing === undefined && (this.#consumer?.stats.connections ?? 0) > 0
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  pause(): void {
    this.#isPaused = true
    this.#applyPause()
  }

  resume(): void {
    this.#isPaused = false
    this.#applyPause()
  }

  /** Whether a handler of this worker has the job with this id. */
  isRunning(id: string): boolean {
    return this.#consumer?.startedMessages.some(({ publishId }) => publishId === id) === true
  }

  async #hold(delayMs: number): Promise<void> {
    this.#holds += 1
    this.#applyPause()
    await this.#settings.hold(delayMs)
    this.#holds -= 1
    this.#applyPause()
  }

  #applyPause(): void {
    if (this.#isPaused || this.#holds > 0) this.#consumer?.pause()
    else this.#consumer?.resume()
  }

  /**
   * Returns a job for which this worker has no handler. During a deploy, a newer worker may have
   * the handler.
   */
  #passOn({ message, name }: Job<Data>): void {
    const which = name === undefined ? 'without a name' : `named ${JSON.stringify(name)}`
    const reason = `this worker has no handler for a job ${which}`
    message.passOn(reason)
    if (this.#hasPassedOn) return
    this.#hasPassedOn = true
    const advice =
      name === undefined ? '; a job, and also a schedule, gets its name from the option name' : ''
    this.#settings.onWarning(`${reason}, so it passes such jobs on to other workers${advice}`)
  }

  #onSettled(message: Message, isFinished: boolean): void {
    if (isHandedBack(message)) return
    const settings = this.#settings
    if (isFinished) {
      const problem = message.result?.error
      if (problem !== undefined) {
        const id = message.publishId ?? message.id
        settings.onError(new Error(`job ${id} has finished without its result: ${problem}`))
      }
      if (settings.wantsCompleted())
        settings.onCompleted(new MessageJob(message as Message<Data>, this.#host))
    } else if (message.deadLetterReason !== undefined && message.isFailureReported !== true) {
      const reason = message.deadLetterReason || 'the handler has called deadLetter()'
      this.#onFailed(message.handlerError ?? new Error(reason), message, true)
    }
  }

  #onFailed(error: Error, message: Message, isDeliberate = false): void {
    if (isHandedBack(message) || message.heldLease?.stop !== undefined) return
    if (error instanceof ChildIsPending) return
    // A run is reported once, even if its handler both throws and calls `deadLetter()`.
    message.isFailureReported = true
    // BullMQ retries no job whose error has this name. The error of a batch does not say which job it means.
    if (error.name === 'UnrecoverableError' && this.#settings.batch === undefined)
      message.deadLetter(error)
    this.#settings.onFailed(
      error,
      new MessageJob(message as Message<Data>, this.#host),
      isDeliberate,
    )
  }

  close(): Promise<void> {
    this.#closing ??= this.#drain().then(() => this.#settings.onClosed())
    return this.#closing
  }

  async #drain(): Promise<void> {
    const consumer = this.#consumer
    if (consumer === undefined) return
    const closed = new Promise<void>((resolve) => consumer.once('close', () => resolve()))
    DrainWatcher.announce(closed)
    if (!this.#keepsJobs) return consumer.close()
    const deadline = withTimeout(systemTimers, DEFAULT_CLOSE_WAIT_MS, closed, () => 'overdue')
    // The consumer finds out from V8's async stack trace whether a handler awaits its close() (see
    // docs/dev/workers.md#closing-from-a-handler). That trace passes through `Promise.any`, but not
    // through the `Promise.race` in `withTimeout`, so close() must not be the work that `withTimeout` is given.
    const outcome = await Promise.any([consumer.close(), deadline])
    if (outcome !== 'overdue') return
    this.#settings.onWarning(
      `close() has stopped waiting after ${DEFAULT_CLOSE_WAIT_MS / 1000} s, with ${consumer.stats.messagesInFlight} of its jobs still running. ` +
        'They run again if the process exits first; to wait longer, set closeTimeoutMs',
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * Whether `close()` has given up the run. The job will run again, so this run has neither failed
 * nor completed.
 */
function isHandedBack(message: Message): boolean {
  return message.heldLease?.handBack !== undefined
}

/** @throws {ArgumentError} */
export function checkConcurrency(count: number): void {
  if (!Number.isSafeInteger(count) || count < 1)
    refuse(
      `concurrency must be a positive integer${typeof count === 'number' ? '' : `, not ${kindOf(count)}`}`,
    )
}

/** Checks the functions among the first argument of `work()`. @throws {ArgumentError} */
export function checkHandlers(given: unknown): void {
  for (const handler of typeof given === 'function' ? [given] : Object.values(given ?? {})) {
    if (typeof handler !== 'function') continue
    const problem = handlerProblem('queue.work', 'job', handler as JobHandler)
    if (problem !== undefined) refuse(problem)
  }
}

/** Turns the first argument of `work()` into a lookup. @throws {ArgumentError} */
export function handlerFinderOf<Data>(
  given: JobHandler<Data> | Readonly<Record<string, JobHandler<Data>>>,
): HandlerFinder<Data> {
  if (typeof given === 'function') return () => given
  const handlers = new Map(Object.entries(given ?? {}))
  if (handlers.size === 0 || handlers.values().some((one) => typeof one !== 'function'))
    refuse('the handler comes first: work(handler, options), or work({ name: handler }, options)')
  for (const [name, handler] of handlers) handlers.set(name, handler.bind(given))
  return ({ name }) => handlers.get(name!)
}
