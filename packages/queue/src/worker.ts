// A consumer with the options that jobs need.

import { Consumer, type ConsumerOptions, type Message } from '@tsq/client'

import { DrainWatcher } from './draining.ts'
import { delayMsOf } from './options.ts'
import type { Session } from './connector.ts'
import type { Duration, Job, QueueWorker } from './types.ts'

const DEFAULT_CLOSE_WAIT_MS = 30_000
const USUAL_MSG_TIMEOUT_MS = 60_000

export interface WorkerSettings<Data> {
  readonly options: Pick<ConsumerOptions<Data>, 'topic' | 'schema' | 'closeTimeoutMs'>
  readonly concurrency: number
  handler(job: Job<Data>): unknown
  onFailed(error: Error, job: Job<Data>): void
  onWarning(text: string): void
  onClosed(): void
}

export class Worker<Data> implements QueueWorker {
  /** Resolves at its first subscription, or when that has failed. */
  started: Promise<void> | undefined
  readonly #settings: WorkerSettings<Data>
  /**
   * Whether jobs that outlast close() stay with this worker. A handler cannot be stopped, so a job that is given back would run
   * twice at once. An embedded broker has no other process to give it to.
   */
  readonly #keepsJobs: boolean
  #consumer: Consumer<Data> | undefined
  #closing: Promise<void> | undefined

  constructor(session: Session, settings: WorkerSettings<Data>) {
    this.#settings = settings
    const { options, concurrency } = settings
    this.#keepsJobs = options.closeTimeoutMs === undefined && session.broker === undefined
    // A subscription would create the channel without its settings.
    session.whenDeclared(({ consumerOptions }) => {
      if (this.#closing !== undefined) return
      const { maxRunTimeMs } = session.limits!
      const consumer = (this.#consumer = new Consumer<Data>({
        ...consumerOptions,
        ...options,
        closeTimeoutMs: this.#keepsJobs ? maxRunTimeMs : options.closeTimeoutMs,
        channel: session.channel,
        channelLimits: session.limits,
        // max_run_time limits only how far TOUCH extends this.
        msgTimeoutMs:
          maxRunTimeMs >= 1_000 && maxRunTimeMs < USUAL_MSG_TIMEOUT_MS ? maxRunTimeMs : undefined,
        concurrency,
        // A job that is fetched ahead could not be cancelled, nor taken by an idle worker.
        maxInFlight: concurrency,
        maxBackoffMs: 0,
        autoTouch: true,
        headers: true,
      }))
      session.watch(consumer)
      for (const event of ['handlerError', 'invalid'] as const)
        consumer.on(event, (error: Error, message: Message) =>
          settings.onFailed(error, new MessageJob(message as Message<Data>, session)),
        )
      // During a deploy, a worker with a newer schema may accept it. So it is retried like any other failure.
      consumer.on('invalid', (error, message) => message.sendAutoResponse(error))
      this.started = new Promise((resolve) => {
        for (const event of ['connect', 'error', 'close'] as const)
          consumer.once(event, () => resolve())
      })
      consumer.run((message) => settings.handler(new MessageJob(message, session)))
    })
  }

  close(): Promise<void> {
    this.#closing ??= this.#drain().then(() => this.#settings.onClosed())
    return this.#closing
  }

  async #drain(): Promise<void> {
    const consumer = this.#consumer
    if (consumer === undefined) return
    DrainWatcher.announce(new Promise((resolve) => consumer.once('close', () => resolve())))
    if (!this.#keepsJobs) return consumer.close()
    let timer: NodeJS.Timeout | undefined
    const overdue = new Promise<'overdue'>((resolve) => {
      timer = setTimeout(resolve, DEFAULT_CLOSE_WAIT_MS, 'overdue')
    })
    // Unlike with `race`, the consumer can see through this that a handler awaits the call. See ADR 33.
    const outcome = await Promise.any([consumer.close(), overdue])
    clearTimeout(timer)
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

/** Its methods are bound, so that a handler may destructure it. */
class MessageJob<Data> implements Job<Data> {
  readonly message: Message<Data>
  readonly #session: Session

  constructor(message: Message<Data>, session: Session) {
    this.#session = session
    this.message = message
  }

  /** A scheduled job, or one from another client, may have only nsqd's id. */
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
    return (delay) => this.message.requeue(delayMsOf(delay, this.#session.nowMs), { counts: false })
  }
}
