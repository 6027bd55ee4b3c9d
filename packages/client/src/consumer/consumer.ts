// A consumer: one channel of a topic, over all the nsqd that have it.
//
//   created ─run or iterate─► running ─close─► closing ─► closed
//
// Subscriptions keeps the connections, Deliveries owns the received messages, Handlers passes them
// to the user's function or loop, and Shutdown closes all three.

import { EventEmitter } from 'node:events'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { ClosedAtOnce, guard, handlerProblem } from '@tsq/protocol/calls'
import { onAbort } from '../abort.ts'
import { addressesIn, checkConstructor } from '../api/constructors.ts'
import { BATCH_HELP, checkHandler, CONSUMER_API } from '../api/consumer-api.ts'
import { checkedChannel, checkedTopic } from '../body.ts'
import { addressOf, parseAddress } from '../connection/address.ts'
import { ArgumentError, ClosedError, OptionError } from '../errors.ts'
import { parseLookupdAddress } from '../lookup/lookup.ts'
import { resolveOptions } from '../options.ts'
import { Reporter } from '../reporter.ts'
import type { ConsumerEvents, ConsumerStats } from './consumer-events.ts'
import {
  batchOptions,
  readyOptions,
  resolveConsumerOptions,
  type BatchOptions,
  type CloseOptions,
  type ConsumerOptions,
  type ConsumerSettings,
  type ReadyOptions,
  type RunOptions,
} from './consumer-options.ts'
import { Deliveries } from './deliveries.ts'
import { Admission } from './handling/admission.ts'
import { asyncStack } from './handling/async-stack.ts'
import { withMessageOutcomes } from './handling/batch-outcomes.ts'
import { splitting } from './handling/batch-splitter.ts'
import { Batches } from './handling/batches.ts'
import {
  type BatchHandler,
  Handlers,
  withOutcome,
  type HandlersSettings,
  type MessageHandler,
} from './handling/handlers.ts'
import { MessageStream } from './handling/message-stream.ts'
import { Spans } from './handling/spans.ts'
import { Message } from './message.ts'
import { Shutdown } from './shutdown.ts'
import { Subscriptions } from './subscriptions.ts'

/** The default of `maxAttempts` when `onGiveUp` is set. */
const GIVE_UP_ATTEMPTS = 5
/**
 * An abandoned handler cannot be stopped, and keeps its memory and sockets. Once this many are
 * running, or `maxInFlight` if that is more, the consumer takes no messages until one of them ends.
 */
const MAX_ABANDONED = 100

/**
 * Consumes a channel of a topic, from every nsqd that has it. When the handler resolves, the
 * message is finished. When it rejects, the message is requeued and the consumer backs off. RDY is
 * managed for you.
 *
 * ```ts
 * const consumer = new Consumer({ topic: 'orders', channel: 'billing', lookupd: ['127.0.0.1:4161'], maxInFlight: 100 })
 * consumer.run(async (message) => {
 *   await bill(message.json())
 * })
 * ```
 *
 * @category Consumer
 */
export class Consumer<Data = unknown>
  extends EventEmitter<ConsumerEvents>
  implements AsyncDisposable, AsyncIterable<Message<Data>>
{
  static {
    guard<Consumer, EventEmitter>(this.prototype, CONSUMER_API)
  }

  readonly topic: TopicName
  readonly channel: ChannelName
  /**
   * How `Queue` learns what has become of its jobs. The methods must not throw.
   *
   * @internal
   */
  observer:
    | {
        onSettled(message: Message, isFinished: boolean): void
        /** nsqd has dead-lettered a message whose worker was lost. */
        onLostJob(message: Message): void
        /** nsqd has reported the channel's `max_attempts` for the messages that follow. */
        onMaxAttempts(count: number): void
      }
    | undefined
  /**
   * Whether `close()` waits beyond `closeTimeoutMs` for a handler whose limit on run time is longer.
   *
   * @internal
   */
  waitsForRunLimits = false
  /**
   * Whether it waits until discovery lists its topic, as NSQ's clients do, instead of creating its channel.
   *
   * @internal
   */
  waitsForTopic = false
  readonly #options: ConsumerSettings
  readonly #hasSchema: boolean
  readonly #admission: Admission
  readonly #spans: Spans | undefined
  readonly #reporter: Reporter<ConsumerEvents>
  readonly #subscriptions: Subscriptions
  readonly #deliveries: Deliveries
  #handlers: Handlers | undefined
  #stream: MessageStream | undefined
  #shutdown: Shutdown | undefined
  #stopWatchingSignal: (() => void) | undefined
  #releaseClock: (() => void) | undefined
  readonly #onClosing = new Set<() => void>()
  readonly #closedAtOnce = new ClosedAtOnce()
  #hasDefaultMaxInFlight: boolean
  #concurrency: number
  #isFullOfAbandoned = false
  /** The channel's `max_attempts`, which nsqd reports only with leases. 0 for no limit. */
  #channelMaxAttempts = 0

  /**
   * Does not connect until {@link run} or {@link ready} is called or a `for await` loop starts.
   *
   * @throws {OptionError | ArgumentError} for invalid options, names or addresses.
   */
  constructor(options: ConsumerOptions<Data>) {
    super({ captureRejections: true })
    checkConstructor('Consumer', arguments, "{ nsqd: '127.0.0.1:4150', topic, channel }")
    const { topic, channel, nsqd = [], lookupd = [], onGiveUp, schema, ...given } = options
    const maxAttempts = given.maxAttempts ?? (onGiveUp ? GIVE_UP_ATTEMPTS : 0)
    this.#options = resolveConsumerOptions({ ...given, maxAttempts }, schema)
    if (onGiveUp && typeof onGiveUp !== 'function')
      throw new OptionError(['onGiveUp must be a function'])
    const problem = onGiveUp ? handlerProblem('onGiveUp', 'message', onGiveUp) : undefined
    if (problem !== undefined) throw new OptionError([problem])
    this.topic = checkedTopic(topic)
    this.channel = checkedChannel(channel)
    const named = addressesIn('nsqd', nsqd, true).map((one) => addressOf(one))
    const lookupds = addressesIn('lookupd', lookupd).map((text) => parseLookupdAddress(text))
    if (named.length + lookupds.length === 0) {
      throw new OptionError(['either nsqd or lookupd is required'])
    }
    this.#concurrency = this.#options.concurrency || Infinity
    this.#hasSchema = schema !== undefined
    this.#hasDefaultMaxInFlight = given.maxInFlight === undefined
    this.#reporter = new Reporter<ConsumerEvents>(this, this.#options.logger)
    this.#admission = new Admission({
      name: `${this.topic}/${this.channel}`,
      maxAttempts,
      schema,
      onGiveUp,
      reporter: this.#reporter,
      isClosing: () => this.#shutdown !== undefined,
      onHandlerError: (error, message) => this.#onHandlerError(error, message),
    })
    const { tracing } = this.#options
    this.#spans = tracing && new Spans(tracing, this.topic, this.channel)
    this.#deliveries = new Deliveries(
      this.#options.autoTouch,
      () => {
        this.#handlers?.schedule()
        this.#shutdown?.onProgress()
      },
      (message) =>
        this.#reporter.warnOnce(
          `a message of ${this.topic}/${this.channel} ${message.timeoutCause}`,
        ),
    )
    this.#subscriptions = new Subscriptions({
      topic: this.topic,
      channel: this.channel,
      named,
      lookupds,
      options: this.#options,
      hasDefaultDelay: given.requeueDelayMs === undefined,
      reporter: this.#reporter,
      waitsForTopic: () => this.waitsForTopic,
      onSubscribed: (msgTimeoutMs) => this.#deliveries.watch(msgTimeoutMs),
      onMessage: (message) => {
        this.#deliveries.add(message)
        this.#handlers?.schedule()
      },
      onSettled: (message, isFinished) => {
        this.#deliveries.release(message)
        this.#spans?.onSettled(message)
        this.observer?.onSettled(message, isFinished)
        this.#shutdown?.onProgress()
      },
      onLostJob: (message) => this.observer?.onLostJob(message),
      onMaxAttempts: (count) => {
        this.#channelMaxAttempts = count
        this.observer?.onMaxAttempts(count)
      },
      onDrained: () => this.#shutdown?.onProgress(),
      onDisconnected: () => {
        this.#deliveries.check()
        this.#shutdown?.onProgress()
      },
      onLeasesChanged: (mayAffectRuns) => {
        if (mayAffectRuns) {
          this.#deliveries.check()
          this.#handlers?.checkLimit()
        }
        // A job beyond `maxInFlight` would wait for a long one here, while another worker may be idle.
        const { ready } = this.#subscriptions
        this.#deliveries.returnSome(ready.excess)
        ready.rebalance()
        this.#handlers?.schedule()
        this.#shutdown?.onProgress()
      },
      onBlocked: (error, message) => {
        message.isFailureReported = true
        this.#onHandlerError(error, message)
      },
      isInLoopBody: (message) => this.#stream?.unsettled === message,
    })
  }

  /** Whether delivery is stopped, by {@link pause} or a `maxInFlight` of 0. */
  get isPaused(): boolean {
    return this.#subscriptions.ready.isPaused || this.#subscriptions.ready.maxInFlight === 0
  }

  /**
   * Whether some connection has nearly as many messages in flight as allowed, so that a larger
   * `maxInFlight` would increase throughput.
   */
  get isStarved(): boolean {
    return this.#subscriptions.ready.isStarved
  }

  /** The current limit on messages in flight. */
  get maxInFlight(): number {
    return this.#subscriptions.ready.maxInFlight
  }

  /**
   * The messages that handlers have, for `Queue`.
   *
   * @internal
   */
  get startedMessages(): readonly Message[] {
    return this.#deliveries.started
  }

  /** A snapshot of the consumer's counters. */
  get stats(): ConsumerStats {
    const subscriptions = this.#subscriptions
    return {
      messagesReceived: subscriptions.received,
      messagesFinished: subscriptions.finished,
      messagesRequeued: subscriptions.requeued,
      messagesGivenUp: this.#admission.givenUp,
      messagesDeadLettered: subscriptions.deadLettered,
      messagesInFlight: subscriptions.inFlight,
      connections: subscriptions.size,
      backoffLevel: subscriptions.ready.level,
    }
  }

  /**
   * Starts the consumer, and calls `handler` for every message, `concurrency` at a time. When the
   * handler resolves (or returns), the message is finished. When it rejects (or throws), the
   * message is requeued and the consumer backs off. Every handler starts in the async context of
   * this call, never in that of another message or of a publisher.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` when the consumer is already running.
   * @throws {ClosedError} when it is closed.
   */
  run(handler: MessageHandler<Data>, options: RunOptions = {}): void {
    checkHandler('run', 'message', handler)
    const guarded = this.#admission.guard(handler as MessageHandler)
    this.#run(this.#spans?.around(withOutcome(guarded)) ?? guarded, options.signal, undefined)
    const { concurrency } = this.#options
    if (concurrency > this.maxInFlight && this.maxInFlight > 0) {
      this.#reporter.warnOnce(
        `${this.topic}/${this.channel}: concurrency is ${concurrency}, but maxInFlight allows only ${this.maxInFlight} at a time; raise maxInFlight`,
      )
    }
  }

  /**
   * Starts the consumer like {@link run}, but calls `handler` with up to `size` messages,
   * `concurrency` batches at a time. The handler may settle single messages, and the rest are
   * finished if it resolves. If it rejects, it is called again with parts of the rest, so that only
   * the bad messages are requeued. Messages do not time out while their batch fills.
   *
   * Unless `maxInFlight` is set, it becomes `size` times `concurrency`, or `size` without that.
   *
   * @throws {OptionError} for an invalid option, or when `maxInFlight` is too small for a batch.
   */
  runBatch(handler: BatchHandler<Data>, options: BatchOptions = {}): void {
    checkHandler('runBatch', 'messages', handler)
    const { signal, ...given } = options
    const { ready, brokerClock } = this.#subscriptions
    const limit = this.#hasDefaultMaxInFlight ? 0 : ready.maxInFlight
    const size = given.size ?? Math.min(batchOptions.size.default, limit || Infinity)
    const rules = (): string[] =>
      limit > 0 && size > limit ? [`batch size ${size} > maxInFlight ${limit}`] : []
    const { waitMs, split } = resolveOptions(batchOptions, given, rules, BATCH_HELP)
    const isLastAttempt = (message: Message): boolean =>
      message.isLastOf(this.#channelMaxAttempts) || message.attempts === this.#options.maxAttempts
    const batches = new Batches(this.#deliveries, {
      size,
      waitMs,
      brokerClock,
      isExhausted: () => ready.isExhausted,
      runsAlone: (message) => split && message.attempts > 1 && isLastAttempt(message),
      onDue: () => this.#handlers?.schedule(),
    })
    const onHandlerError = (error: Error, message: Message): void =>
      this.#onHandlerError(error, message)
    const handle = withOutcome(withMessageOutcomes(handler as BatchHandler, onHandlerError))
    const splitter = splitting(handle, {
      onClosing: this.#onClosing,
      isClosing: () => this.#shutdown !== undefined,
      isLastAttempt,
      onHandlerError,
    })
    const guarded = this.#admission.guardBatch(split ? splitter : handle)
    const traced = this.#spans?.aroundBatch(guarded) ?? guarded
    this.#run((_, batch) => traced(batch!), signal, batches)
    if (this.#hasDefaultMaxInFlight) ready.setMaxInFlight(size * (this.#options.concurrency || 1))
    else if (limit > 0 && size * (this.#options.concurrency - 1) >= limit) {
      this.#reporter.warnOnce(
        `${this.topic}/${this.channel}: maxInFlight ${limit} is too small for ${this.#options.concurrency} concurrent batches of ${size}; raise maxInFlight`,
      )
    }
  }

  /**
   * Starts the consumer, and yields messages one at a time. Call `finish` or `requeue` on each; up
   * to `maxInFlight` may be in flight at once. Leaving the loop closes the consumer, and waits for
   * the messages that it has passed to other tasks. An unanswered message returns to nsqd, at the
   * latest after `closeTimeoutMs`.
   */
  [Symbol.asyncIterator](): MessageStream<Data> {
    const stream = new MessageStream<Data>(
      {
        onRead: () => {
          this.#handlers?.dispatch()
          this.#shutdown?.onProgress()
        },
        onLeave: (current, style) => this.#shutDown().leaveLoop(current, style),
      },
      asyncStack()[0],
    )
    const push = this.#admission.guard((message) => stream.push(message))
    // In a loop, a running handler is a message that is being validated for the waiting reader, so
    // only one may run.
    const hasRoom = (running: number): boolean =>
      stream.hasReader && (running === 0 || !this.#hasSchema)
    this.#start(this.#spans?.untilSettled(push) ?? push, hasRoom, undefined)
    this.#stream = stream
    stream.identity.onStart()
    return stream
  }

  /**
   * Resolves when the channel exists wherever a message can arrive, so that it misses nothing that is
   * published from then on. It creates a topic that no nsqd has yet. Before {@link run} or a loop, it
   * connects, and up to `maxInFlight` messages wait for the handler.
   *
   * @throws {ConnectionError} `ERR_NOT_CONNECTED` after `timeoutMs`, with what is missing. The
   *   consumer keeps running.
   * @throws {ClosedError} when the consumer is closed.
   */
  async ready(options: ReadyOptions = {}): Promise<void> {
    const { signal, ...given } = options
    const { timeoutMs } = resolveOptions(readyOptions, given, () => [], { others: ['signal'] })
    signal?.throwIfAborted()
    this.#checkOpen()
    await this.#subscriptions.untilSubscribed(timeoutMs, signal)
  }

  /** Stops receiving new messages until {@link resume}. Running handlers continue. */
  pause(): void {
    this.#subscriptions.ready.pause()
  }

  /** Receives messages again after {@link pause}. */
  resume(): void {
    this.#subscriptions.ready.resume()
  }

  /**
   * Changes how many messages may be in flight at once; 0 pauses.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` unless `count` is a non-negative integer.
   */
  setMaxInFlight(count: number): void {
    if (!Number.isSafeInteger(count) || count < 0) {
      throw new ArgumentError('ERR_ARGUMENT', `maxInFlight ${count} is not a non-negative integer`)
    }
    this.#hasDefaultMaxInFlight = false
    this.#subscriptions.ready.setMaxInFlight(count)
  }

  /**
   * Changes how many handlers run at once, for `Queue`.
   *
   * @internal
   */
  setConcurrency(count: number): void {
    this.#concurrency = count
    this.#handlers?.schedule()
  }

  /**
   * Connects to one more nsqd. Rejects when the first attempt fails; the consumer keeps trying
   * anyway.
   *
   * @throws {ArgumentError} `ERR_ADDRESS`, or `ERR_ARGUMENT` when the consumer is already connected
   *   to this nsqd.
   */
  async addNsqd(address: string): Promise<void> {
    this.#checkOpen()
    const parsed = parseAddress(address)
    if (this.#subscriptions.nodes.has(parsed.key)) {
      throw new ArgumentError('ERR_ARGUMENT', `already connected to ${parsed.key}`)
    }
    await this.#subscriptions.nodes.add(parsed)
  }

  /**
   * Disconnects from an nsqd once its messages in flight are finished or requeued.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` when the consumer is not connected to this nsqd.
   */
  removeNsqd(address: string): void {
    const { key } = parseAddress(address)
    if (!this.#subscriptions.nodes.remove(key)) {
      throw new ArgumentError('ERR_ARGUMENT', `not connected to ${key}`)
    }
  }

  /** Adds an nsqlookupd, starting with the next poll. */
  addLookupd(address: string): void {
    this.#subscriptions.poller.add(parseLookupdAddress(address))
  }

  /** Stops polling this nsqlookupd. The last one cannot be removed. */
  removeLookupd(address: string): void {
    const url = parseLookupdAddress(address)
    const { addresses } = this.#subscriptions.poller
    if (!addresses.includes(url.href)) {
      throw new ArgumentError('ERR_ARGUMENT', `nsqlookupd ${address} is not known`)
    }
    if (addresses.length === 1) {
      throw new ArgumentError('ERR_ARGUMENT', `cannot remove the last nsqlookupd, ${address}`)
    }
    this.#subscriptions.poller.remove(url)
  }

  /** Polls every nsqlookupd now instead of waiting for the next interval. */
  queryLookupd(): Promise<void> {
    return this.#subscriptions.poller.poll()
  }

  /**
   * Starts no more handlers, and requeues the messages that no handler has seen, without counting
   * an attempt. Waits up to `closeTimeoutMs` for running handlers and messages in flight, then
   * closes the connections. Idempotent, and never rejects.
   *
   * A handler or a loop's body would wait for itself, so it passes its message as `except`. Without
   * that option, the result is the same only if the client can see that the handler awaits the
   * call.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` when `except` is not a message.
   */
  close(options?: CloseOptions): Promise<void> {
    const except = options?.except
    if (except !== undefined && !(except instanceof Message)) {
      throw new ArgumentError('ERR_ARGUMENT', 'except must be the message of the calling handler')
    }
    this.#closedAtOnce.onClose()
    const caller =
      except === undefined
        ? (this.#handlers?.findCaller() ?? this.#stream?.findCaller())
        : { message: except, isAwaiting: () => true }
    const shutdown = this.#shutDown()
    shutdown.onRequested(except)
    if (caller === undefined) return shutdown.done
    return shutdown.doneExcept(caller, except === undefined && caller.isInDoubt !== true)
  }

  /** Calls {@link close} at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #run(
    handler: HandlersSettings['handler'],
    signal: AbortSignal | undefined,
    batches: Batches | undefined,
  ): void {
    signal?.throwIfAborted()
    this.#start(
      handler,
      (running) => running < this.#concurrency && this.#hasRoomBesideLost(),
      batches,
    )
    // A `Queue` starts its consumer itself, and gives this warning in its own words.
    if (this.observer === undefined) this.#closedAtOnce.onStart('consumer.run')
    this.#stopWatchingSignal = onAbort(signal, () => void this.#shutDown())
  }

  #start(
    handler: HandlersSettings['handler'],
    hasRoom: (running: number) => boolean,
    batches: Batches | undefined,
  ): void {
    this.#checkOpen()
    if (this.#handlers !== undefined)
      throw new ArgumentError('ERR_ARGUMENT', 'consumer is already running')
    this.#handlers = new Handlers(this.#deliveries, {
      handler,
      batches,
      hasRoom,
      onHandlerError: (error, message) => this.#onHandlerError(error, message),
      onHandlerEnd: () => this.#shutdown?.onProgress(),
      limit: this.#options.leases
        ? {
            brokerClock: this.#subscriptions.brokerClock,
            onAbandoned: (count) => this.#onAbandoned(count),
          }
        : undefined,
    })
    // After addNsqd() or ready(), messages may be waiting already.
    this.#handlers.schedule()
    this.#subscriptions.start()
    // Without autoTouch, a test may advance the clock in order to time a message out.
    if (!this.#options.autoTouch) return
    this.#releaseClock = this.#subscriptions.brokerClock?.waitFor?.({
      name: `the handlers of ${this.topic}/${this.channel}`,
      waitMs: this.#options.clockWaitMs,
      pending: () => this.#deliveries.started,
    })
  }

  /**
   * Whether another handler may start. After a reconnect, nsqd delivers `maxInFlight` messages
   * regardless of the handlers that are still running, so the client must count those handlers
   * itself. This is a method because V8 reads a private getter through a slow call into C++.
   */
  #hasRoomBesideLost(): boolean {
    const { lost, started } = this.#deliveries
    const isCounted = lost.size === 0 && this.#subscriptions.orphanCount === 0
    return isCounted || lost.size + started.length < this.maxInFlight
  }

  #onAbandoned(count: number): void {
    const isFull = count >= Math.max(MAX_ABANDONED, this.maxInFlight)
    if (isFull === this.#isFullOfAbandoned) return
    this.#isFullOfAbandoned = isFull
    this.#subscriptions.setSuspended(isFull)
    if (!isFull) return
    const text = `${count} handlers of ${this.topic}/${this.channel} are still running after max_run_time, so it takes no messages until one ends; stop a handler's work when its signal aborts`
    this.#reporter.error(new Error(text))
  }

  #onHandlerError(error: Error, message: Message): void {
    const { id } = message
    this.#reporter.logger.error(`handler failed for ${id}: ${error.message}`)
    if (this.#reporter.emit('handlerError', error, message)) return
    const text = `handler failed for message ${id} of ${this.topic}/${this.channel}: ${error.message}`
    this.#reporter.printFirst('handlerError', text, error)
  }

  #checkOpen(): void {
    if (this.#shutdown !== undefined) throw new ClosedError('consumer is closed')
  }

  #shutDown(): Shutdown {
    if (this.#shutdown !== undefined) return this.#shutdown
    const runLimitMs = this.waitsForRunLimits ? (this.#handlers?.longestLimitMs ?? 0) : 0
    this.#shutdown = new Shutdown({
      subscriptions: this.#subscriptions,
      deliveries: this.#deliveries,
      handlers: this.#handlers,
      stream: this.#stream,
      timeoutMs: Math.max(this.#options.closeTimeoutMs, runLimitMs),
      onWarning: (text) => this.#reporter.warnOnce(text),
      onClosed: () => {
        this.#stream?.identity.onExit()
        this.#releaseClock?.()
        this.#reporter.emit('close')
      },
    })
    this.#stopWatchingSignal?.()
    this.#stream?.end()
    void this.#shutdown.run()
    // Run these callbacks only after CLS is sent. Otherwise the messages that they return would be
    // delivered to this consumer again.
    for (const onClosing of this.#onClosing) onClosing()
    return this.#shutdown
  }
}
