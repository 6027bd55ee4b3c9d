// The entry point for events. Its consumers are a queue's workers, on a channel of the caller's choice.
// See docs/dev/jobs.md#the-defaults-of-queue.

import { EventEmitter } from 'node:events'

import { ClosedError, type Message, QueueFullError, type TypedTopic } from '@tsq/client'
import { systemTimers, withTimeout } from '@tsq/daemon'
import {
  checkCall,
  ClosedAtOnce,
  guard,
  type PlainTimes,
  withPlainTimes,
} from '@tsq/protocol/calls'

import { explainingFirst } from '../arguments/likely-mistakes.ts'
import { isEmbedded } from '../connection/shared-connection.ts'
import { CLOSE_STEP_MS, QueueConnector } from '../connector.ts'
import { DrainWatcher } from '../draining.ts'
import { OpenCalls } from '../open-calls.ts'
import { plainOptions } from '../options.ts'
import { QueueReporter } from '../reporter.ts'
import type { JobHandler } from '../types.ts'
import { type BatchSettings, Worker } from '../worker.ts'
import {
  BUS_API,
  checkBatch,
  checkBusOptions,
  checkConsume,
  checkTopic,
  NEW_BUS,
} from './arguments.ts'
import { labelCheckOf } from './labels.ts'
import { EventPublisher } from './publisher.ts'
import type {
  ConsumeBatchOptions,
  ConsumeOptions,
  EventBatchHandler,
  EventConsumer,
  EventBusEvents,
  EventBusOptions,
  EventHandler,
  EventOptions,
} from './types.ts'

const DEFAULT_BATCH_SIZE = 100
const MAX_CALLS = 100_000
/** How long a test's clock waits for the bus. */
const CLOCK_WAIT_MS = 2_000

/**
 * Publishes events to any topic, and consumes them with the defaults of a `Queue`: a handler may run
 * for a day and outlasts a restart of nsqd, and a failed event is retried with a backoff without
 * delaying other keys. Order, deduplication and filters are settings of the topic and its channels.
 *
 * ```ts
 * const bus = new EventBus({ connection: '127.0.0.1:4151' })
 * bus.consume('shop', 'shipping', (message) => ship(message.json()))
 * await bus.publish('shop', { id: 'e2', type: 'order.paid', order: 7 })
 * ```
 */
export class EventBus extends EventEmitter<EventBusEvents> implements AsyncDisposable {
  static {
    guard<EventBus, EventEmitter>(this.prototype, BUS_API)
  }

  readonly #options: PlainTimes<EventBusOptions>
  readonly #reporter = new QueueReporter<unknown, Message>(this, 'event bus')
  readonly #events = {
    onError: (error: Error): void => void this.#reporter.report(error.message, 'error', error),
    onWarning: (text: string): void => void this.#reporter.report(text, 'warning', text),
  }
  readonly #workers = new Map<Pick<Worker<unknown>, 'started' | 'close'>, QueueConnector>()
  readonly #calls = new OpenCalls()
  readonly #closedAtOnce = new ClosedAtOnce()
  readonly #drains: DrainWatcher
  readonly #releaseClock: (() => void) | undefined
  #publisher: EventPublisher | undefined
  #closing: Promise<void> | undefined
  #acceptsCalls = true

  /**
   * Connects at the first call.
   *
   * @throws {OptionError} for invalid options.
   */
  constructor(options: EventBusOptions = {}) {
    super()
    this.#options = plainOptions(options)
    checkBusOptions(this.#options)
    checkCall(NEW_BUS, arguments, BUS_API.invalid)
    this.#drains = new DrainWatcher()
    const { connection } = options
    this.#releaseClock = (isEmbedded(connection) ? connection.clock : undefined)?.waitFor?.({
      name: 'event bus',
      waitMs: CLOCK_WAIT_MS,
      pending: () => [],
      flush: async () => {
        const declarations = Array.from(this.#workers.values(), ({ attempted }) => attempted)
        await Promise.allSettled([...declarations, this.#calls.ended()])
        for (const worker of this.#workers.keys()) await worker.started
      },
    })
  }

  /**
   * Resolves once the channel of every {@link consume} so far exists, and so misses no new event.
   * Without a consumer, it resolves once a server has responded. Rejects after `timeoutMs`.
   */
  async ready(): Promise<void> {
    if (this.#closing !== undefined) throw closedError()
    const connectors = [...this.#workers.values()]
    if (connectors.length === 0) connectors.push(this.#openPublisher().connector)
    await Promise.all(connectors.map((connector) => connector.ready()))
  }

  /**
   * Publishes a string or bytes as they are, and any other value as JSON. Resolves when nsqd has
   * stored the event. The events of one key keep the order of the calls, even if those are not awaited.
   *
   * @param topic a name, or `{ topic, schema }` to validate the value and always send it as JSON.
   * @throws {ValidationError} if the value does not match the schema.
   */
  async publish<Input = unknown>(
    topic: string | TypedTopic<Input, unknown>,
    value: NoInfer<Input>,
    options: EventOptions = {},
  ): Promise<void> {
    if (!this.#acceptsCalls) throw closedError()
    if (this.#calls.count >= MAX_CALLS)
      throw new QueueFullError(`the event bus has ${MAX_CALLS} publishes in progress`)
    const call = this.#openPublisher().publish(topic, value, options)
    this.#calls.add(call)
    await call
  }

  /**
   * Calls `handler` for each event of a channel, and creates the channel if it is missing. All
   * instances of a service name the same channel, and share its events. It waits for nsqd without a
   * time limit.
   *
   * Unless the topic or the channel has other settings, an event gets five attempts, with a backoff
   * from 10 s, and then becomes a dead letter.
   *
   * @param topic a name, or `{ topic, schema }` to get the validated value as `message.data`.
   */
  consume<Data = unknown>(
    topic: string | TypedTopic<unknown, Data>,
    channel: string,
    handler: EventHandler<Data>,
    options: ConsumeOptions = {},
  ): EventConsumer {
    if (this.#closing !== undefined) throw closedError()
    checkTopic(topic)
    const plain = withPlainTimes(options, BUS_API.invalid)
    checkConsume(channel, handler, plain)
    return this.#start(topic, channel, plain, explainingFirst(handler))
  }

  /**
   * Like {@link consume}, with a handler that gets several events at once. With `order_by`, a batch
   * has at most one event of each key. The handler may settle single events. If it throws, it is
   * called again with parts of the batch until the bad events fail alone.
   */
  consumeBatch<Data = unknown>(
    topic: string | TypedTopic<unknown, Data>,
    channel: string,
    handler: EventBatchHandler<Data>,
    options: ConsumeBatchOptions = {},
  ): EventConsumer {
    if (this.#closing !== undefined) throw closedError()
    checkTopic(topic)
    const plain = withPlainTimes(options, BUS_API.invalid)
    checkConsume(channel, handler, plain, 'consumeBatch')
    checkBatch(plain)
    const { size = DEFAULT_BATCH_SIZE, waitMs } = plain
    const batch = { size, waitMs, handle: handler }
    return this.#start(topic, channel, plain, (message) => handler([message]), batch)
  }

  #start<Data>(
    topic: string | TypedTopic<unknown, Data>,
    channel: string,
    options: ConsumeOptions,
    handler: EventHandler<Data>,
    batch?: BatchSettings<Data>,
  ): EventConsumer {
    const name = typeof topic === 'string' ? topic : topic.topic
    const { concurrency = 1, from } = options
    const connector = new QueueConnector(name, { ...this.#options, channel }, this.#events, {
      declaration: { events: true, from },
    })
    const schema = typeof topic === 'string' ? undefined : topic.schema
    const onEventLabel = labelCheckOf(name, connector)
    const handle: JobHandler<Data> = ({ message }) => {
      message.onEventLabel = onEventLabel
      return handler(message)
    }
    const worker: Worker<Data> = new Worker(connector, {
      options: { topic: name, schema, closeTimeoutMs: this.#options.closeTimeoutMs, leases: true },
      concurrency,
      resultSchema: undefined,
      hasUnnamedSchedule: false,
      findHandler: () => handle,
      batch,
      // Only a job can ask for a hold, and a handler gets the message.
      hold: () => Promise.resolve(),
      wantsCompleted: () => false,
      onCompleted: () => {},
      onError: this.#events.onError,
      onFailed: (error, { message }, isDeliberate) => {
        if (isDeliberate && this.listenerCount('failed') === 0) return
        const text = `a handler of ${name}/${channel} failed: ${error.message}`
        void this.#reporter.report(text, 'failed', error, message)
      },
      onWarning: this.#events.onWarning,
      onClosed: () => {
        this.#workers.delete(worker)
        void connector.close()
      },
    })
    this.#workers.set(worker, connector)
    this.#closedAtOnce.onStart('bus.consume')
    return worker
  }

  /**
   * Takes no more events, and waits as `Queue.close` does for running handlers and for publishes in
   * progress. Those handlers can still publish. Never rejects.
   */
  close(): Promise<void> {
    this.#closedAtOnce.onClose()
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #openPublisher(): EventPublisher {
    return (this.#publisher ??= new EventPublisher(this.#options, this.#events))
  }

  async #shutDown(): Promise<void> {
    await Promise.all(Array.from(this.#workers.keys(), (worker) => worker.close()))
    const drained = this.#drains.stop()
    if (drained === undefined) return this.#disconnect()
    void drained.then(() => this.#disconnect())
    await this.#waitForCalls()
  }

  async #disconnect(): Promise<void> {
    this.#acceptsCalls = false
    await this.#waitForCalls()
    this.#releaseClock?.()
    await this.#publisher?.connector.close()
  }

  async #waitForCalls(): Promise<void> {
    await withTimeout(systemTimers, CLOSE_STEP_MS, this.#calls.ended(), () => undefined)
  }
}

function closedError(): Error {
  return new ClosedError('the event bus is closed')
}
