// A queue's worker: a `Consumer` with the options that jobs need.

import { Consumer, type ConsumerOptions, type Message } from '@tsq/client'
import { systemTimers, withTimeout } from '@tsq/daemon'

import { DrainWatcher } from './draining.ts'
import { delayMsOf } from './options.ts'
import type { QueueConnector } from './connector.ts'
import type { Duration, Job, QueueWorker } from './types.ts'

const DEFAULT_CLOSE_WAIT_MS = 30_000
const USUAL_MSG_TIMEOUT_MS = 60_000

export interface WorkerSettings<Data> {
  readonly options: Pick<ConsumerOptions<Data>, 'topic' | 'schema' | 'closeTimeoutMs' | 'leases'>
  readonly concurrency: number
  handler(job: Job<Data>): unknown
  onFailed(error: Error, job: Job<Data>): void
  onWarning(text: string): void
  onClosed(): void
}

export class Worker<Data> implements QueueWorker {
  /** Resolves when the consumer first connects, fails or closes. Undefined until it is created. */
  started: Promise<void> | undefined
  readonly #settings: WorkerSettings<Data>
  /**
   * Whether jobs that outlast close() stay with this worker instead of being requeued. A handler
   * cannot be stopped, so another worker would run a requeued job while it still runs here. With an
   * embedded broker there is no worker in another process, so jobs are not kept.
   */
  readonly #keepsJobs: boolean
  #consumer: Consumer<Data> | undefined
  #closing: Promise<void> | undefined

  constructor(connector: QueueConnector, settings: WorkerSettings<Data>) {
    this.#settings = settings
    const { options, concurrency } = settings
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
        // `max_run_time` limits only how far TOUCH extends a job's timeout. To enforce a shorter
        // run time than the usual timeout, ask for it as the timeout.
        msgTimeoutMs:
          maxRunTimeMs >= 1_000 && maxRunTimeMs < USUAL_MSG_TIMEOUT_MS ? maxRunTimeMs : undefined,
        concurrency,
        // Do not prefetch: a prefetched job could not be cancelled, or taken by an idle worker.
        maxInFlight: concurrency,
        maxBackoffMs: 0,
        autoTouch: true,
        headers: true,
      }))
      connector.watch(consumer)
      for (const event of ['handlerError', 'invalid'] as const)
        consumer.on(event, (error: Error, message: Message) =>
          settings.onFailed(error, new MessageJob(message as Message<Data>, connector)),
        )
      // A job that fails the schema is retried like any other failure, because during a deploy a
      // worker with a newer schema may accept it.
      consumer.on('invalid', (error, message) => message.sendAutoResponse(error))
      this.started = new Promise((resolve) => {
        for (const event of ['connect', 'error', 'close'] as const)
          consumer.once(event, () => resolve())
      })
      consumer.run((message) => settings.handler(new MessageJob(message, connector)))
    })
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
    // ADR 33). That trace passes through `Promise.any`, but not through the `Promise.race` in
    // `withTimeout`, so close() must not be the work that `withTimeout` is given.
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

/** A message as a handler sees it. The methods are bound, so a handler may destructure the job. */
class MessageJob<Data> implements Job<Data> {
  readonly message: Message<Data>
  readonly #connector: QueueConnector

  constructor(message: Message<Data>, connector: QueueConnector) {
    this.#connector = connector
    this.message = message
  }

  /** The publisher's id, or else nsqd's: a job from a schedule or another client may have none. */
  get id(): string {
    return this.message.publishId ?? this.message.id
  }

  get data(): Data {
    return this.message.data
  }

  get attempts(): number {
    return this.message.attempts
  }

  get key(): string | undefined {
    return this.message.key
  }

  get signal(): AbortSignal {
    return this.message.signal
  }

  get deadLetter(): (reason?: unknown) => void {
    return (reason) => this.message.deadLetter(reason)
  }

  get postpone(): (delay: Duration | Date) => void {
    return (delay) =>
      this.message.requeue(delayMsOf(delay, this.#connector.nowMs), { counts: false })
  }
}
