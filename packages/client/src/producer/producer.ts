// Hot: publishes in, answers out, in order. One producer talks to one nsqd.
//
//   idle ─► connecting ─► connected ─► waiting (to reconnect) ─► connecting …   any ─► closed

import { EventEmitter } from 'node:events'
import { encodeNop } from '@tsq/protocol'
import { addressOf, type Address } from '../connection/address.ts'
import { reconnectDelayMs } from '../backoff.ts'
import { Batcher } from './batcher.ts'
import { bodyBytes, checkedTopic, type Body } from '../body.ts'
import { Connection, type ConnectionHandler } from '../connection/connection.ts'
import { disconnectChannel, publishChannel } from '../diagnostics.ts'
import {
  ArgumentError,
  asError,
  ClosedError,
  ConnectionError,
  NsqError,
  PeerError,
  type ServerError,
} from '../errors.ts'
import {
  resolveProducerOptions,
  type GivenProducerOptions,
  type ProducerSettings,
} from './producer-options.ts'
import { HeadedPublish, headersOf, type MessageHeaders } from './headed-publish.ts'
import { PublishQueue } from './publish-queue.ts'
import { Heads, Publish } from './publish.ts'
import { warnOfUnknownOptions } from './unknown-options.ts'
import type { EmbeddedNsqd } from '../connection/embedded-nsqd.ts'
import type { AuthInfo, ServerInfo } from '../connection/server-info.ts'
import { Unheard } from '../unheard.ts'

/**
 * The options of a {@link Producer}. Only `nsqd` is required. An invalid or unknown option throws {@link OptionError}.
 *
 * @category Producer
 * @interface
 */
export type ProducerOptions = GivenProducerOptions & {
  /** `host:port` of the nsqd, the path of its unix socket, or a broker in this process. */
  readonly nsqd: string | EmbeddedNsqd
}

/**
 * Options of one publish. With `key`, `id`, `ttlMs` or `headers` the message has headers, which NSQ's nsqd does not take: see
 * {@link NotSupportedError}.
 *
 * @category Producer
 */
export interface PublishOptions {
  /** Aborts the publish. If it was not sent yet, it never is. Its promise rejects either way. */
  readonly signal?: AbortSignal | undefined
  /** Says what the message is about. Where a channel keeps the order of keys, messages of one key are handled one by one. */
  readonly key?: string | undefined
  /** Tells the message from others. Where a topic takes no duplicates, a second one with this id is dropped. */
  readonly id?: string | undefined
  /** How long the message may be delivered, in ms. */
  readonly ttlMs?: number | undefined
  /** The message is delivered after this time at the earliest: as {@link Producer.publishDeferred}. */
  readonly delayMs?: number | undefined
  /** What consumers get beside the body, if they ask for it. */
  readonly headers?: MessageHeaders | undefined
}

/**
 * Options of a publish of several messages, which all get them.
 *
 * @category Producer
 */
export type PublishManyOptions = Omit<PublishOptions, 'id'>

/**
 * Events of a {@link Producer}, with the arguments of their listeners.
 *
 * @category Producer
 * @interface
 */
export type ProducerEvents = {
  /** The handshake with nsqd is done. */
  connect: [address: string]
  /** The connection was closed. There is no error when this side closed it. */
  disconnect: [address: string, error: NsqError | undefined]
  /**
   * Something failed in the background. Never thrown. Without a listener or a `logger`, the first one is printed on
   * standard error.
   */
  error: [error: Error]
}

/**
 * Counters since the producer was made.
 *
 * @category Producer
 */
export interface ProducerStats {
  /** Answered `OK`. */
  readonly messagesPublished: number
  /** Failed for any reason. */
  readonly messagesFailed: number
  /** Waiting, or sent and unanswered. */
  readonly pendingMessages: number
  /** Bytes of their bodies. */
  readonly pendingBytes: number
  /** Connections made. */
  readonly connects: number
}

type State = 'idle' | 'connecting' | 'connected' | 'waiting' | 'closed'

interface Waiter {
  resolve(): void
  reject(error: unknown): void
}

const NOP = encodeNop()
/** Behind the name of PUB, the only command that is combined, and the only one of three letters. */
const SPACE = 0x20

/**
 * Publishes to one nsqd. It connects with the first publish, reconnects after a lost connection, and keeps what is
 * published meanwhile, within the limits of its options.
 *
 * ```ts
 * await using producer = new Producer({ nsqd: '127.0.0.1:4150' })
 * await producer.publish('orders', JSON.stringify({ id: 1 }))
 * ```
 *
 * Every publish settles exactly once. It is sent at most once, with one exception: when nsqd refuses a publish and
 * closes the connection, it has not read those sent after it, and they are sent again.
 *
 * @category Producer
 */
export class Producer extends EventEmitter<ProducerEvents> implements AsyncDisposable {
  /** The nsqd it publishes to, in canonical form. */
  readonly address: string
  readonly #address: Address
  readonly #options: ProducerSettings
  readonly #heads = new Heads()
  readonly #queue: PublishQueue
  readonly #unheard: Unheard
  readonly #batcher: Batcher | undefined
  readonly #aborter = new AbortController()
  #state: State = 'idle'
  #connection: Connection | undefined
  #failures = 0
  #connects = 0
  #retryTimer: NodeJS.Timeout | undefined
  #connectWaiters: Waiter[] = []
  #closing: Promise<void> | undefined
  /** How many answers there were at the last watch tick, and for how long there was no new one. */
  #answeredSeen = 0
  #unansweredMs = 0

  /**
   * Connects with the first publish, or when {@link connect} is called.
   *
   * @throws {OptionError | ArgumentError} for invalid options or an invalid address.
   */
  constructor(options: ProducerOptions) {
    super()
    const { nsqd, ...given } = options
    this.#options = resolveProducerOptions(given)
    this.#address = addressOf(nsqd)
    this.address = this.#address.key
    this.#queue = new PublishQueue(this.address, this.#options)
    this.#unheard = new Unheard(this.#options.logger)
    this.#batcher =
      this.#options.batchMaxMessages > 1
        ? new Batcher(this.#options, this.#heads, (publish) => this.#submit(publish))
        : undefined
    // Later, so that the caller can add listeners first.
    if (this.#options.keepConnected) queueMicrotask(() => this.#startConnecting())
  }

  /** Whether a publish would be sent at once. */
  get isConnected(): boolean {
    return this.#state === 'connected'
  }

  /** What nsqd reported about itself, while connected. */
  get server(): ServerInfo | undefined {
    return this.#connection?.server
  }

  /** nsqd's answer to AUTH, while connected and if it asked for AUTH. */
  get auth(): AuthInfo | undefined {
    return this.#connection?.auth
  }

  /** A snapshot: it does not change afterwards. */
  get stats(): ProducerStats {
    const { published, failed, pendingMessages, pendingBytes } = this.#queue
    return {
      messagesPublished: published,
      messagesFailed: failed,
      pendingMessages,
      pendingBytes,
      connects: this.#connects,
    }
  }

  /**
   * Publishes one message. Resolves when nsqd has answered `OK`. Publishes of one turn of the event loop are sent
   * together, and settle in order.
   *
   * @param body 1 byte to `maxMessageBytes`; must not change until the promise settles.
   * @throws {ArgumentError} before anything is sent: `ERR_TOPIC_NAME`, `ERR_BODY_EMPTY`, `ERR_BODY_TYPE`, `ERR_BODY_TOO_BIG`.
   * @throws {ServerError} when nsqd refused it.
   * @throws {OutcomeUnknownError} when the connection was lost after sending: the message may have been queued.
   * @throws {QueueFullError | QueueTimeoutError | ClosedError | ConnectionError | HandshakeError} when nothing was sent.
   *
   * Source: NSQ TCP protocol V2, PUB.
   */
  publish(topic: string, body: Body, options?: PublishOptions): Promise<void> {
    try {
      return this.#begin(topic, this.#single(topic, body, options), options)
    } catch (error) {
      return Promise.reject(asError(error))
    }
  }

  /**
   * As {@link publish}. Resolves with the id that nsqd gave the message, or undefined where the topic takes no duplicates and
   * had one already.
   */
  async publishForId(
    topic: string,
    body: Body,
    options?: PublishOptions,
  ): Promise<string | undefined> {
    const publish = this.#single(topic, body, options, true)
    await this.#begin(topic, publish, options)
    return publish instanceof HeadedPublish ? publish.messageId : undefined
  }

  /**
   * Publishes messages in one MPUB: either all of them or, when nsqd refuses one, none.
   *
   * @param bodies at least one; together, with 4 bytes each, at most `maxBodyBytes`. Each as for {@link publish}.
   * @throws {ArgumentError} before anything is sent: also `ERR_BATCH_EMPTY`, `ERR_BATCH_TOO_BIG`. The rest as {@link publish}.
   *
   * Source: NSQ TCP protocol V2, MPUB.
   */
  publishMany(topic: string, bodies: readonly Body[], options?: PublishManyOptions): Promise<void> {
    try {
      return this.#begin(topic, this.#batch(topic, bodies, options), options)
    } catch (error) {
      return Promise.reject(asError(error))
    }
  }

  /**
   * Publishes a message that is delivered after `delayMs` at the earliest.
   *
   * @param delayMs a whole number from 0; nsqd refuses more than its `--max-req-timeout`, an hour by default.
   * @throws {ArgumentError} before anything is sent: also `ERR_DELAY`. The rest as {@link publish}.
   *
   * Source: NSQ TCP protocol V2, DPUB.
   */
  publishDeferred(
    topic: string,
    body: Body,
    delayMs: number,
    options?: PublishOptions,
  ): Promise<void> {
    // Without a delay, which JavaScript lets through, this is a mistake and not a publish for now.
    return this.publish(topic, body, { ...options, delayMs: delayMs ?? NaN })
  }

  /** Resolves when connected; rejects when the attempt fails. Publishing connects by itself, so this is optional. */
  connect(options: Pick<PublishOptions, 'signal'> = {}): Promise<void> {
    const { signal } = options
    if (signal?.aborted === true) return Promise.reject(asError(signal.reason))
    if (this.#closing !== undefined) return Promise.reject(this.#closedError())
    if (this.#state === 'connected') return Promise.resolve()
    return new Promise((resolve, reject) => {
      const waiter = { resolve, reject }
      this.#connectWaiters.push(waiter)
      signal?.addEventListener(
        'abort',
        () => {
          this.#connectWaiters = this.#connectWaiters.filter((other) => other !== waiter)
          reject(asError(signal.reason))
        },
        { once: true },
      )
      this.#startConnecting()
    })
  }

  /** Connects when needed and sends a NOP, which nsqd doesn't answer. */
  async ping(options: Pick<PublishOptions, 'signal'> = {}): Promise<void> {
    await this.connect(options)
    this.#connection?.outbox.bytes(NOP)
  }

  /** Resolves when everything published so far has settled. */
  flush(): Promise<void> {
    this.#batcher?.flush()
    return this.#queue.drained()
  }

  /**
   * Accepts no more publishes, waits up to `closeTimeoutMs` for those that are pending, rejects the rest and closes the
   * connection. Every call returns the same promise, which never rejects.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  /** As {@link close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // --- from a call to the wire

  /** @throws {ArgumentError} */
  #single(
    topic: string,
    body: Body,
    options: PublishOptions | undefined,
    wantsReceipt = false,
  ): Publish {
    const delayMs = options?.delayMs
    const head =
      delayMs === undefined ? this.#heads.get('PUB', topic) : deferredHead(topic, delayMs)
    const bytes = bodyBytes(body, this.#options.maxMessageBytes)
    const plain = new Publish(head, bytes, 1, bytes.length, this.#queue.onSettled)
    return this.#withHeaders('PUB_EXT', topic, plain, options, wantsReceipt)
  }

  /** @throws {ArgumentError} */
  #batch(topic: string, bodies: readonly Body[], options: PublishManyOptions | undefined): Publish {
    const head = this.#heads.get('MPUB', topic)
    if (typeof bodies === 'string')
      throw new ArgumentError('ERR_BODY_TYPE', 'a batch must be an array of bodies')
    if (bodies.length === 0) throw new ArgumentError('ERR_BATCH_EMPTY', 'batch is empty')
    const all = bodies.map((body) => bodyBytes(body, this.#options.maxMessageBytes))
    const bytes = all.reduce((sum, body) => sum + body.length, 0)
    const plain = new Publish(head, all, all.length, bytes, this.#queue.onSettled)
    const publish = this.#withHeaders('MPUB_EXT', topic, plain, options)
    const framedBytes = 4 + 4 * all.length + publish.bodyBytes
    if (framedBytes > this.#options.maxBodyBytes) {
      const text = `batch too big ${framedBytes} > ${this.#options.maxBodyBytes}`
      throw new ArgumentError('ERR_BATCH_TOO_BIG', text)
    }
    return publish
  }

  /** The publish as it is, if its message has no headers. */
  #withHeaders(
    verb: 'PUB_EXT' | 'MPUB_EXT',
    topic: string,
    plain: Publish,
    options: PublishOptions | undefined,
    wantsReceipt = false,
  ): Publish {
    const { inject, optionalHeaders, maxMessageBytes } = this.#options
    if (options === undefined && inject === undefined && !wantsReceipt) return plain
    if (options !== undefined) warnOfUnknownOptions(options)
    const headed = headersOf(options, inject, wantsReceipt, verb === 'MPUB_EXT')
    if (headed === undefined) return plain
    const head = this.#heads.get(verb, topic)
    const publish = new HeadedPublish(this.address, head, headed, plain, optionalHeaders)
    for (const { length } of [publish.bodies].flat()) {
      if (length <= maxMessageBytes) continue
      const text = `body too big with its headers ${length} > ${maxMessageBytes}`
      throw new ArgumentError('ERR_BODY_TOO_BIG', text)
    }
    return publish
  }

  #begin(
    topic: string,
    publish: Publish,
    options: Pick<PublishOptions, 'signal'> | undefined,
  ): Promise<void> {
    const { head, bodies, messages, bodyBytes: bytes } = publish
    if (this.#closing !== undefined) throw this.#closedError()
    this.#queue.checkRoom(messages, bytes)
    if (!this.#options.offlineQueue && this.#state === 'waiting') throw this.#notConnected()
    const signal = options?.signal
    signal?.throwIfAborted()
    const promise = this.#queue.begin(publish, signal)
    if (publishChannel.hasSubscribers) {
      publishChannel.publish({ address: this.address, topic, messages, bytes, promise })
    }
    const isBatched = this.#batcher !== undefined && head[3] === SPACE
    if (isBatched && bodies instanceof Uint8Array) this.#batcher?.add(topic, bodies, publish)
    else this.#submit(publish)
    return promise
  }

  #submit(publish: Publish): void {
    const connection = this.#connection
    if (connection !== undefined) {
      this.#queue.send(publish, connection.outbox)
    } else if (this.#state === 'closed') {
      publish.settle(this.#closedError())
    } else {
      this.#queue.wait(publish)
      this.#startConnecting()
    }
  }

  // --- the connection

  #startConnecting(): void {
    if (this.#state !== 'idle') return
    this.#state = 'connecting'
    void this.#open()
  }

  async #open(): Promise<void> {
    let connection: Connection
    try {
      connection = await Connection.open(
        this.#address,
        { ...this.#options, headers: true },
        this.#aborter.signal,
      )
    } catch (error) {
      this.#onConnectFailed(asError(error))
      return
    }
    this.#failures = 0
    this.#connects++
    this.#state = 'connected'
    this.#connection = connection
    this.#answeredSeen = this.#queue.answered
    this.#unansweredMs = 0
    connection.attach(this.#handlerOf(connection))
    this.#options.logger.info(`connected to ${this.address}`)
    this.#queue.sendWaiting(connection.outbox)
    this.#tellConnectWaiters()
    this.emit('connect', this.address)
  }

  #onConnectFailed(error: Error): void {
    if (this.#state === 'closed') return
    this.#queue.lastError = error
    this.#failures++
    const isHopeless = error instanceof NsqError && !error.retryable
    this.#retryLater()
    this.#tellConnectWaiters(error)
    if (isHopeless || !this.#options.offlineQueue) this.#queue.rejectWaiting(error)
    this.#reportError(error)
  }

  #retryLater(): void {
    this.#state = 'waiting'
    const delayMs = reconnectDelayMs(Math.max(0, this.#failures - 1), this.#options)
    this.#retryTimer = setTimeout(() => {
      this.#state = 'idle'
      // Nothing needs a connection since the first attempt failed: wait until something does.
      const isWanted = this.#options.keepConnected || this.#queue.waiting > 0 || this.#connects > 0
      if (isWanted || this.#connectWaiters.length > 0) this.#startConnecting()
    }, delayMs)
  }

  #handlerOf(connection: Connection): ConnectionHandler {
    const unasked = (what: string): void => {
      const text = `${this.address} unexpectedly sent ${what}`
      connection.destroy(new PeerError(text, { address: this.address }))
    }
    return {
      onOk: () => {
        if (!this.#queue.answer()) unasked('OK')
      },
      onReceipt: (id) => {
        if (!this.#queue.answer(undefined, id)) unasked('OK')
      },
      onServerError: (error) => this.#onServerError(error),
      onCloseWait: () => unasked('CLOSE_WAIT'),
      onMessage: () => unasked('a message'),
      onHeartbeat: () => {},
      onWatch: (elapsedMs) => this.#onWatch(elapsedMs, connection),
      onClose: (error) => this.#onClose(error),
    }
  }

  /** nsqd stops reading at a command that it refuses. Those sent after it are sent again. */
  #onServerError(error: ServerError): void {
    if (!this.#queue.answer(error)) this.#reportError(error)
    if (error.fatal) this.#queue.sendAgain()
  }

  #onWatch(elapsedMs: number, connection: Connection): void {
    const { unanswered, answered } = this.#queue
    const isStuck = unanswered > 0 && answered === this.#answeredSeen
    this.#answeredSeen = answered
    this.#unansweredMs = isStuck ? this.#unansweredMs + elapsedMs : 0
    const { responseTimeoutMs } = this.#options
    if (this.#unansweredMs < responseTimeoutMs) return
    const text = `${this.address} did not acknowledge a publish within ${responseTimeoutMs} ms`
    connection.destroy(new ConnectionError('ERR_RESPONSE_TIMEOUT', text, { address: this.address }))
  }

  #onClose(error: NsqError | undefined): void {
    const isClosed = this.#state === 'closed'
    this.#connection = undefined
    this.#queue.lastError = error
    if (!isClosed) this.#retryLater()
    this.#queue.lose(error)
    if (disconnectChannel.hasSubscribers) {
      disconnectChannel.publish({ address: this.address, error })
    }
    this.emit('disconnect', this.address, error)
    if (isClosed) {
      this.#queue.rejectWaiting(this.#closedError())
      return
    }
    this.#options.logger.warn(`disconnected from ${this.address}: ${error?.message ?? 'closed'}`)
    if (!this.#options.offlineQueue) this.#queue.rejectWaiting(this.#notConnected())
    this.#queue.watch()
  }

  #tellConnectWaiters(error?: Error): void {
    const waiters = this.#connectWaiters
    this.#connectWaiters = []
    for (const waiter of waiters) {
      if (error === undefined) waiter.resolve()
      else waiter.reject(error)
    }
  }

  #notConnected(): ConnectionError {
    const details = { address: this.address, cause: this.#queue.lastError }
    return new ConnectionError('ERR_NOT_CONNECTED', `not connected to ${this.address}`, details)
  }

  #closedError(): ClosedError {
    return new ClosedError('producer is closed', this.address)
  }

  #reportError(error: Error): void {
    if (this.listenerCount('error') > 0) this.emit('error', error)
    else this.#unheard.warn('error', error.message)
  }

  async #shutDown(): Promise<void> {
    // 1. Send batches, and wait for what is pending.
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, this.#options.closeTimeoutMs)
    })
    await Promise.race([this.flush(), timeout])
    clearTimeout(timer)
    // 2. No more connections.
    this.#state = 'closed'
    clearTimeout(this.#retryTimer)
    this.#queue.stop()
    this.#aborter.abort(this.#closedError())
    this.#tellConnectWaiters(this.#closedError())
    // 3. The rest is rejected, and the connection closed.
    this.#queue.rejectWaiting(this.#closedError())
    this.#queue.lose(this.#closedError())
    this.#connection?.end()
  }
}

/** @throws {ArgumentError} `ERR_TOPIC_NAME` or `ERR_DELAY`. */
function deferredHead(topic: string, delayMs: number): Buffer {
  const name = checkedTopic(topic)
  if (!Number.isSafeInteger(delayMs) || delayMs < 0) {
    throw new ArgumentError('ERR_DELAY', `delay ${delayMs} is not a non-negative integer`)
  }
  return Buffer.from(`DPUB ${name} ${delayMs}\n`, 'latin1')
}
