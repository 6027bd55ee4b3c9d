import { EventEmitter } from 'node:events'
import { isValidName } from '@tsq/protocol'
import { guard, warnOfArguments } from '@tsq/protocol/calls'
import { addressKey, parseAddress } from '../connection/address.ts'
import { Consumer } from '../consumer/consumer.ts'
import { Reporter } from '../reporter.ts'
import { NEW_READER, READER_API } from './api.ts'
import { Message } from './message.ts'
import {
  readerSettingsOf,
  type ReaderConnectionConfigOptions,
  type ReaderSettings,
} from './options.ts'

/** @interface */
export type ReaderEvents = {
  /** The reader has subscribed on its first nsqd. */
  ready: []
  /** The last connection was closed. */
  not_ready: []
  /** A message was delivered: finish or requeue it. */
  message: [message: Message]
  /** A message exceeded `maxAttempts`; it is finished afterwards. */
  discard: [message: Message]
  /**
   * Something failed in the background. The error is never thrown. Without a listener, the first
   * one is printed on standard error.
   */
  error: [error: Error]
  /** The reader has subscribed on an nsqd. */
  nsqd_connected: [host: string, port: number]
  /** The connection to an nsqd was closed. */
  nsqd_closed: [host: string, port: number]
}

/**
 * nsqjs's Reader: a consumer that emits messages as events. The listener finishes or requeues them.
 */
export class Reader extends EventEmitter<ReaderEvents> {
  static {
    guard<Reader, EventEmitter>(this.prototype, READER_API)
  }

  static readonly ERROR = 'error'
  static readonly MESSAGE = 'message'
  static readonly READY = 'ready'
  static readonly NOT_READY = 'not_ready'
  static readonly DISCARD = 'discard'
  static readonly NSQD_CONNECTED = 'nsqd_connected'
  static readonly NSQD_CLOSED = 'nsqd_closed'

  readonly topic: string
  readonly channel: string
  readonly #settings: ReaderSettings
  #consumer: Consumer | undefined
  #isPaused = false
  #connections = 0
  readonly #reporter = new Reporter<ReaderEvents>(this)

  /** @throws {Error} with nsqjs's own message for a bad option. */
  constructor(topic: string, channel: string, options: ReaderConnectionConfigOptions = {}) {
    super({ captureRejections: true })
    this.topic = topic
    this.channel = channel
    this.#settings = readerSettingsOf(options ?? {})
    warnOfArguments(NEW_READER, arguments)
  }

  /**
   * Connects, or reconnects after {@link close}.
   *
   * @throws {Error} `Invalid topic: …` or `Invalid channel: …`.
   */
  connect(): void {
    if (this.#consumer !== undefined) return
    if (!isValidName(this.topic)) throw new Error(`Invalid topic: ${this.topic}`)
    if (!isValidName(this.channel)) throw new Error(`Invalid channel: ${this.channel}`)
    const { consumer: options, nsqd, lookupd, requeueDelayMs } = this.#settings
    const consumer = new Consumer({
      ...options,
      topic: this.topic,
      channel: this.channel,
      nsqd,
      lookupd,
      onGiveUp: (delivery) => this.emit('discard', new Message(delivery, requeueDelayMs)),
    })
    consumer.waitsForTopic = true
    this.#consumer = consumer
    consumer.on('connect', (key) => this.#onConnect(key))
    consumer.on('disconnect', (key) => this.#onDisconnect(key))
    consumer.on('error', (error) => this.#reporter.error(error))
    if (this.#isPaused) consumer.pause()
    consumer.run((delivery) => {
      delivery.disableAutoResponse()
      this.emit('message', new Message(delivery, requeueDelayMs))
    })
  }

  /**
   * Stops receiving messages, and closes once those in flight are finished or requeued. The promise
   * resolves then. nsqjs closes its connections immediately.
   */
  async close(): Promise<void> {
    const consumer = this.#consumer
    this.#consumer = undefined
    await consumer?.close()
  }

  /** Stops receiving messages. Those in flight can still be finished or requeued. */
  pause(): void {
    this.#isPaused = true
    this.#consumer?.pause()
  }

  /** Receives messages again. */
  unpause(): void {
    this.#isPaused = false
    this.#consumer?.resume()
  }

  /** Whether the reader is paused. */
  isPaused(): boolean {
    return this.#isPaused
  }

  /** Polls every nsqlookupd now. */
  async queryLookupd(): Promise<void> {
    await this.#consumer?.queryLookupd()
  }

  /** Connects to one more nsqd, and reconnects after every failure. */
  connectToNSQD(host: string, port: number | string): void {
    // The error event reports failures, and connecting is tried again.
    this.#consumer?.addNsqd(addressKey(host, Number(port))).catch(() => {})
  }

  #onConnect(key: string): void {
    const { host, port } = parseAddress(key)
    this.#reporter.emit('nsqd_connected', host, port)
    this.#connections++
    if (this.#connections === 1) this.#reporter.emit('ready')
  }

  #onDisconnect(key: string): void {
    const { host, port } = parseAddress(key)
    this.#reporter.emit('nsqd_closed', host, port)
    this.#connections--
    if (this.#connections === 0) this.#reporter.emit('not_ready')
  }
}
