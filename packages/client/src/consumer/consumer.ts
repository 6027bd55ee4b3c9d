// A consumer: one channel of a topic, over all the nsqd that have it.
//
//   made ─run or iterate─► running ─close─► closing (CLS everywhere, answers go on) ─► closed
//
// Nodes keeps the connections, Subscription is one of them, ReadyControl distributes RDY, Handlers calls the user's
// function, and AutoTouch keeps messages from timing out while it runs.

import { EventEmitter } from 'node:events'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { addressOf, parseAddress, type Address } from '../connection/address.ts'
import { AutoTouch } from './auto-touch.ts'
import { exponentialBackoff, fullJitterBackoff, type BackoffStrategy } from '../backoff.ts'
import { checkedChannel, checkedTopic } from '../body.ts'
import { systemClock } from './clock.ts'
import { Connection } from '../connection/connection.ts'
import {
  resolveConsumerOptions,
  type ConsumerOptions,
  type ConsumerSettings,
} from './consumer-options.ts'
import { disconnectChannel } from '../diagnostics.ts'
import { ArgumentError, ClosedError, OptionError, ServerError, type NsqError } from '../errors.ts'
import { Handlers, type MessageHandler } from './handlers.ts'
import { lookUpTopic, parseLookupdAddress } from '../lookup/lookup.ts'
import { LookupPoller } from '../lookup/lookup-poller.ts'
import { MessageStream } from './message-stream.ts'
import type { Message } from './message.ts'
import { Nodes } from './nodes.ts'
import { ReadyControl, type Outcome } from './ready-control.ts'
import { Subscription, type SubscriptionEvents } from './subscription.ts'
import { Unheard } from '../unheard.ts'

/** The default of `maxAttempts` when `onGiveUp` is set. */
const GIVE_UP_ATTEMPTS = 5

/**
 * Events of a {@link Consumer}, with the arguments of their listeners.
 *
 * @category Consumer
 * @interface
 */
export type ConsumerEvents = {
  /** Subscribed on an nsqd. */
  connect: [address: string]
  /** A connection was closed. There is no error when this side closed it. */
  disconnect: [address: string, error: NsqError | undefined]
  /**
   * Something failed in the background: a connection, an nsqlookupd, an answer to a message. Never thrown. Without a
   * listener or a `logger`, the first one is printed on standard error.
   */
  error: [error: Error]
  /**
   * A handler threw or rejected, and its message is requeued. Without a listener or a `logger`, the first failure
   * is printed on standard error.
   */
  handlerError: [error: Error, message: Message]
  /** A message exceeded `maxAttempts`; it is finished afterwards. */
  giveUp: [message: Message]
  /** The consumer takes no messages for `durationMs`, then a single one as a test. */
  backoff: [level: number, durationMs: number]
  /** Back-off is over. */
  resume: []
  /** The consumer is closed. */
  close: []
}

/** @category Consumer */
export interface RunOptions {
  /** Closes the consumer. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Counters since the consumer was made, and its present state.
 *
 * @category Consumer
 */
export interface ConsumerStats {
  /** Deliveries. */
  readonly messagesReceived: number
  /** FINs, those of given up messages among them. */
  readonly messagesFinished: number
  /** REQs. */
  readonly messagesRequeued: number
  readonly messagesGivenUp: number
  /** In flight now. */
  readonly messagesInFlight: number
  /** Open connections to nsqd. */
  readonly connections: number
  /** 0 when it is not backing off. */
  readonly backoffLevel: number
}

/**
 * Consumes a channel of a topic, from every nsqd that has it. When the handler resolves, the message is finished. When
 * it rejects, the message is requeued and the consumer backs off. RDY is managed for you.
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
export class Consumer
  extends EventEmitter<ConsumerEvents>
  implements AsyncDisposable, AsyncIterable<Message>
{
  readonly topic: TopicName
  readonly channel: ChannelName
  readonly #options: ConsumerSettings
  readonly #onGiveUp: MessageHandler | undefined
  readonly #unheard: Unheard
  readonly #named: readonly Address[]
  readonly #poller: LookupPoller
  readonly #nodes: Nodes<Subscription>
  readonly #ready: ReadyControl
  readonly #subscriptions = new Set<Subscription>()
  /** The nsqd where the channel has begun at the place that `from` says. */
  readonly #begunAt = new Set<string>()
  readonly #events: SubscriptionEvents
  #handlers: Handlers | undefined
  #stream: MessageStream | undefined
  readonly #autoTouch = new AutoTouch((visit) => this.#handlers?.forEachRunning(visit))
  #closing: Promise<void> | undefined
  #onLastClosed: (() => void) | undefined
  #received = 0
  #finished = 0
  #requeued = 0
  #givenUp = 0

  /**
   * Does not connect before {@link run} or the first turn of `for await`.
   *
   * @throws {OptionError | ArgumentError} for invalid options, names or addresses.
   */
  constructor(options: ConsumerOptions) {
    super()
    const { topic, channel, nsqd = [], lookupd = [], onGiveUp, ...given } = options
    const maxAttempts = given.maxAttempts ?? (onGiveUp ? GIVE_UP_ATTEMPTS : 0)
    this.#options = resolveConsumerOptions({ ...given, maxAttempts })
    this.topic = checkedTopic(topic)
    this.channel = checkedChannel(channel)
    this.#named = [nsqd].flat().map((one) => addressOf(one))
    const lookupds = [lookupd].flat().map((text) => parseLookupdAddress(text))
    if (this.#named.length + lookupds.length === 0) {
      throw new OptionError(['either nsqd or lookupd is required'])
    }
    this.#onGiveUp = onGiveUp
    this.#unheard = new Unheard(this.#options.logger)
    this.#ready = this.#makeReadyControl()
    this.#nodes = this.#makeNodes()
    this.#poller = this.#makePoller(lookupds)
    this.#events = this.#makeEvents()
  }

  /** Whether it takes no messages, because of {@link pause} or a `maxInFlight` of 0. */
  get isPaused(): boolean {
    return this.#ready.isPaused || this.#ready.maxInFlight === 0
  }

  /**
   * Whether some connection has nearly as many messages in flight as allowed, so that a larger `maxInFlight` would
   * bring more.
   */
  get isStarved(): boolean {
    return this.#ready.isStarved
  }

  /** How many messages may be in flight at once, at present. */
  get maxInFlight(): number {
    return this.#ready.maxInFlight
  }

  /** A snapshot: it does not change afterwards. */
  get stats(): ConsumerStats {
    let inFlight = 0
    for (const subscription of this.#subscriptions) inFlight += subscription.inFlight
    return {
      messagesReceived: this.#received,
      messagesFinished: this.#finished,
      messagesRequeued: this.#requeued,
      messagesGivenUp: this.#givenUp,
      messagesInFlight: inFlight,
      connections: this.#subscriptions.size,
      backoffLevel: this.#ready.level,
    }
  }

  /**
   * Starts, and calls `handler` for every message, `concurrency` at a time. When it resolves (or returns), the message
   * is finished. When it rejects (or throws), the message is requeued and the consumer backs off.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` when it runs already.
   * @throws {ClosedError} when it is closed.
   */
  run(handler: MessageHandler, options: RunOptions = {}): void {
    if (typeof handler !== 'function')
      throw new ArgumentError('ERR_ARGUMENT', 'handler must be a function')
    const { signal } = options
    signal?.throwIfAborted()
    this.#start(handler, this.#options.concurrency)
    if (signal === undefined) return
    const onAbort = (): void => void this.close()
    signal.addEventListener('abort', onAbort, { once: true })
    this.once('close', () => signal.removeEventListener('abort', onAbort))
  }

  /**
   * Starts, and returns messages one by one. Answer each with `finish` or `requeue`; up to `maxInFlight` may be
   * unanswered at once. Leaving the loop closes the consumer.
   */
  [Symbol.asyncIterator](): MessageStream {
    const stream = new MessageStream(() => this.close())
    this.#start((message) => {
      message.disableAutoResponse()
      stream.push(message)
    }, 0)
    this.#stream = stream
    return stream
  }

  /** Takes no new messages until {@link resume}. Running handlers continue. */
  pause(): void {
    this.#ready.pause()
  }

  /** Takes messages again after {@link pause}. */
  resume(): void {
    this.#ready.resume()
  }

  /**
   * Changes how many messages may be in flight at once; 0 pauses.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` unless `count` is a whole number from 0.
   */
  setMaxInFlight(count: number): void {
    if (!Number.isSafeInteger(count) || count < 0) {
      throw new ArgumentError('ERR_ARGUMENT', `maxInFlight ${count} is not a non-negative integer`)
    }
    this.#ready.setMaxInFlight(count)
  }

  /**
   * Connects to one more nsqd. Rejects when the first attempt fails; the consumer keeps trying anyway.
   *
   * @throws {ArgumentError} `ERR_ADDRESS`, or `ERR_ARGUMENT` when it is connected to it already.
   */
  async addNsqd(address: string): Promise<void> {
    this.#checkOpen()
    const parsed = parseAddress(address)
    if (this.#nodes.has(parsed.key)) {
      throw new ArgumentError('ERR_ARGUMENT', `already connected to ${parsed.key}`)
    }
    await this.#nodes.add(parsed)
  }

  /**
   * Disconnects from an nsqd once its messages in flight are answered.
   *
   * @throws {ArgumentError} `ERR_ARGUMENT` when it is not connected to it.
   */
  removeNsqd(address: string): void {
    const { key } = parseAddress(address)
    if (!this.#nodes.remove(key)) {
      throw new ArgumentError('ERR_ARGUMENT', `not connected to ${key}`)
    }
  }

  /** Asks one more nsqlookupd from the next round on. */
  addLookupd(address: string): void {
    this.#poller.add(parseLookupdAddress(address))
  }

  /** Stops asking this nsqlookupd. The last one cannot be removed. */
  removeLookupd(address: string): void {
    const url = parseLookupdAddress(address)
    const { addresses } = this.#poller
    if (!addresses.includes(url.href)) {
      throw new ArgumentError('ERR_ARGUMENT', `nsqlookupd ${address} is not known`)
    }
    if (addresses.length === 1) {
      throw new ArgumentError('ERR_ARGUMENT', `cannot remove the last nsqlookupd, ${address}`)
    }
    this.#poller.remove(url)
  }

  /** Asks every nsqlookupd now instead of waiting for the next interval. */
  queryLookupd(): Promise<void> {
    return this.#poller.poll()
  }

  /**
   * Takes no more messages, waits up to `closeTimeoutMs` until those in flight are answered, and closes the
   * connections. Messages that no handler has started with are requeued. Every call returns the same promise, which
   * never rejects.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  /** As {@link close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // --- the parts

  #makeReadyControl(): ReadyControl {
    const { backoffStrategy, backoffMultiplierMs } = this.#options
    let strategy: BackoffStrategy
    if (typeof backoffStrategy === 'function') strategy = backoffStrategy
    else if (backoffStrategy === 'full_jitter') strategy = fullJitterBackoff(backoffMultiplierMs)
    else strategy = exponentialBackoff(backoffMultiplierMs)
    return new ReadyControl(
      this.#named.find(({ embedded }) => embedded?.clock)?.embedded?.clock ?? systemClock,
      { ...this.#options, strategy },
      {
        onBackoff: (level, durationMs) => {
          this.#options.logger.warn(`backing off for ${durationMs} ms (level ${level})`)
          this.emit('backoff', level, durationMs)
        },
        onResume: () => {
          this.#options.logger.info('backoff ended')
          this.emit('resume')
        },
      },
    )
  }

  #makeNodes(): Nodes<Subscription> {
    return new Nodes<Subscription>({
      reconnectMinMs: this.#options.reconnectMinMs,
      reconnectMaxMs: this.#options.reconnectMaxMs,
      connect: (address, signal) => this.#connect(address, signal),
      onConnectFailed: (_address, error) => this.#reportError(error),
      onFoundNodeLost: () => {
        if (this.#closing === undefined) void this.#poller.poll()
      },
    })
  }

  #makePoller(lookupds: readonly URL[]): LookupPoller {
    const options = this.#options
    const request = {
      timeoutMs: options.lookupdPollTimeoutMs,
      authSecret: options.lookupdAuthorization ? options.authSecret : '',
      tls: options.lookupdTls,
    }
    return new LookupPoller(lookupds, {
      intervalMs: options.lookupdPollIntervalMs,
      jitter: options.lookupdPollJitter,
      filter: options.discoveryFilter,
      ask: (lookupd, signal) => lookUpTopic(lookupd, this.topic, { ...request, signal }),
      onNodes: (addresses) => {
        if (this.#closing === undefined) this.#nodes.setListed(addresses)
      },
      onError: (error) => this.#reportError(error),
    })
  }

  #makeEvents(): SubscriptionEvents {
    const { requeueDelayMs, maxRequeueDelayMs } = this.#options
    return {
      onMessage: (message, from) => {
        this.#received++
        this.#ready.onMessage(from)
        this.#handlers?.push(message)
      },
      onAnswer: (outcome: Outcome) => {
        if (outcome === 'success') this.#finished++
        else this.#requeued++
        this.#ready.onOutcome(outcome)
      },
      onAnswered: (from) => this.#ready.onAnswered(from),
      onServerError: (error) => this.#reportError(error),
      onClose: (from, error) => this.#onDisconnect(from, error),
      requeueDelayMs: (attempts) => Math.min(requeueDelayMs * attempts, maxRequeueDelayMs),
    }
  }

  #start(handler: MessageHandler, concurrency: number): void {
    this.#checkOpen()
    if (this.#handlers !== undefined)
      throw new ArgumentError('ERR_ARGUMENT', 'consumer is already running')
    const { maxAttempts } = this.#options
    const handlerOrGiveUp: MessageHandler = (message) =>
      message.attempts > maxAttempts ? this.#giveUp(message) : handler(message)
    this.#handlers = new Handlers({
      handler: maxAttempts === 0 ? handler : handlerOrGiveUp,
      concurrency,
      onHandlerError: (error, message) => this.#onHandlerError(error, message),
    })
    // onConnectFailed reports failures, and connecting is tried again.
    for (const address of this.#named) this.#nodes.add(address).catch(() => {})
    if (this.#poller.addresses.length > 0) this.#poller.start()
  }

  async #giveUp(message: Message): Promise<void> {
    this.#options.logger.warn(`giving up ${message.id} after ${message.attempts} attempts`)
    await this.#onGiveUp?.(message)
    this.emit('giveUp', message)
    this.#givenUp++
  }

  #onHandlerError(error: Error, message: Message): void {
    const { id } = message
    this.#options.logger.error(`handler failed for ${id}: ${error.message}`)
    if (this.emit('handlerError', error, message)) return
    const text = `handler failed for message ${id} of ${this.topic}/${this.channel}: ${error.message}`
    this.#unheard.printFirst('handlerError', text, error)
  }

  async #connect(address: Address, signal: AbortSignal): Promise<Subscription> {
    // After a reconnect an ephemeral channel is a new one. It would get all of that once more.
    const from = this.#begunAt.has(address.key) ? undefined : this.#options.from
    const headers = this.#options.headers || from !== undefined
    const connection = await Connection.open(address, { ...this.#options, headers }, signal)
    const subscription = await Subscription.start(
      connection,
      this.topic,
      this.channel,
      from,
      this.#events,
    )
    this.#begunAt.add(address.key)
    if (signal.aborted) {
      subscription.destroy()
      signal.throwIfAborted()
    }
    this.#options.logger.info(`subscribed at ${address.key}`)
    this.#subscriptions.add(subscription)
    if (subscription.maxRdyCount < this.#ready.maxInFlight) {
      const text = `${address.key} limits RDY to ${subscription.maxRdyCount}, less than maxInFlight`
      this.#options.logger.warn(`${text} ${this.#ready.maxInFlight}`)
    }
    if (this.#options.autoTouch) this.#autoTouch.keep(subscription.msgTimeoutMs)
    this.#ready.add(subscription)
    this.emit('connect', address.key)
    return subscription
  }

  #onDisconnect(subscription: Subscription, error: NsqError | undefined): void {
    this.#subscriptions.delete(subscription)
    this.#ready.remove(subscription)
    if (disconnectChannel.hasSubscribers) {
      disconnectChannel.publish({ address: subscription.address, error })
    }
    if (error !== undefined && this.#closing === undefined) {
      this.#options.logger.warn(`disconnected from ${subscription.address}: ${error.message}`)
      if (!(error instanceof ServerError)) this.#reportError(error)
    }
    this.#nodes.onClosed(subscription)
    this.emit('disconnect', subscription.address, error)
    if (this.#subscriptions.size === 0) this.#onLastClosed?.()
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw new ClosedError('consumer is closed')
  }

  #reportError(error: Error): void {
    if (this.listenerCount('error') > 0) this.emit('error', error)
    else this.#unheard.warn('error', error.message)
  }

  async #shutDown(): Promise<void> {
    // 1. No new connections, and no more RDY.
    this.#ready.stop()
    this.#poller.stop()
    this.#nodes.stop()
    // 2. Every nsqd is told to stop; each connection closes when its last message is answered.
    for (const subscription of this.#subscriptions) subscription.drain()
    this.#stream?.end()
    await this.#allClosed()
    // 3. Messages that no handler has started with are requeued now instead of timing out. Running handlers are left
    // alone.
    for (const message of this.#handlers?.takeWaiting() ?? [])
      message.requeue(0, { backoff: false })
    this.#stream?.requeueWaiting()
    for (const subscription of this.#subscriptions) subscription.end()
    this.#autoTouch.stop()
    this.emit('close')
  }

  #allClosed(): Promise<void> {
    if (this.#subscriptions.size === 0) return Promise.resolve()
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#options.closeTimeoutMs)
      this.#onLastClosed = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
