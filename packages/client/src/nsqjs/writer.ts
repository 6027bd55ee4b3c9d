import { EventEmitter } from 'node:events'
import { asError, isValidName } from '@tsq/protocol'
import { guard, jsonText, warnOfArguments } from '@tsq/protocol/calls'
import { addressKey } from '../connection/address.ts'
import { Producer } from '../producer/producer.ts'
import { Reporter } from '../reporter.ts'
import { NEW_WRITER, WRITER_API } from './api.ts'
import { connectionOptionsOf, type ConnectionConfigOptions } from './options.ts'

/** @interface */
export type WriterEvents = {
  /** The writer has connected or reconnected. */
  ready: []
  /** The writer was closed by `close()`. */
  closed: []
  /**
   * Something failed in the background. The error is never thrown. Without a listener, the first
   * one is printed on standard error.
   */
  error: [error: Error]
}

/** Called when a publish has settled, with the error if it failed. */
export type WriterCallback = (error?: Error) => void

/** No limit: nsqd decides what is too big, as with nsqjs. */
const NO_LIMIT_BYTES = 0x7fff_0000

/** nsqjs's Writer: a producer with callbacks. Unlike the original, it reconnects. */
export class Writer extends EventEmitter<WriterEvents> {
  static {
    guard<Writer, EventEmitter>(this.prototype, WRITER_API)
  }

  static readonly READY = 'ready'
  static readonly CLOSED = 'closed'
  static readonly ERROR = 'error'

  readonly nsqdHost: string
  readonly nsqdPort: number
  /** Whether the writer is connected. */
  ready = false
  readonly #options: ConnectionConfigOptions
  #producer: Producer | undefined
  #closing: Promise<void> = Promise.resolve()
  readonly #reporter: Reporter<WriterEvents> = new Reporter(this)

  /** @throws {Error} with nsqjs's own message for a bad option. */
  constructor(nsqdHost: string, nsqdPort: number | string, options: ConnectionConfigOptions = {}) {
    super({ captureRejections: true })
    this.setMaxListeners(10_000)
    connectionOptionsOf(options ?? {})
    warnOfArguments(NEW_WRITER, arguments)
    this.nsqdHost = nsqdHost
    this.nsqdPort = Number(nsqdPort)
    this.#options = options ?? {}
  }

  /** Connects, or reconnects after {@link close}. */
  connect(): void {
    if (this.#producer !== undefined) return
    const producer = new Producer({
      ...connectionOptionsOf(this.#options),
      nsqd: addressKey(this.nsqdHost, this.nsqdPort),
      keepConnected: true,
      maxMessageBytes: NO_LIMIT_BYTES,
      maxBodyBytes: NO_LIMIT_BYTES,
    })
    this.#producer = producer
    // A producer that is closing may still connect, to send what is pending.
    producer.on('connect', () => {
      if (this.#producer === producer) this.ready = true
      this.#reporter.emit('ready')
    })
    producer.on('disconnect', () => {
      if (this.#producer === producer) this.ready = false
    })
    producer.on('error', (error) => this.#reporter.error(error))
  }

  /**
   * Publishes one value, or each of a list (as one MPUB). Text and bytes are sent as they are,
   * anything else as JSON.
   *
   * @throws {Error} for a value that cannot be sent, when there is no callback.
   */
  publish(topic: string, msgs: unknown, callback?: WriterCallback): void {
    this.#send(topic, msgs, callback, (producer, bodies) =>
      bodies.length === 1
        ? producer.publish(topic, bodies[0] ?? '')
        : producer.publishMany(topic, bodies),
    )
  }

  /**
   * @param timeMs wait before it is delivered. nsqjs requires an array with one message; here a
   *   single message works too.
   */
  deferPublish(topic: string, msg: unknown, timeMs: number, callback?: WriterCallback): void {
    this.#send(topic, msg, callback, (producer, bodies) => {
      if (bodies.length !== 1) {
        throw new Error('Can only defer publish one message, not a list of them')
      }
      if (typeof timeMs !== 'number' || !(timeMs >= 0)) {
        throw new Error('The Delay must be a (positiv) number')
      }
      return producer.publishDeferred(topic, bodies[0] ?? '', Math.round(timeMs))
    })
  }

  /** Closes once all pending publishes have settled. */
  close(): Promise<void> {
    const producer = this.#producer
    this.#producer = undefined
    this.ready = false
    if (producer !== undefined) this.#closing = this.#close(producer)
    return this.#closing
  }

  async #close(producer: Producer): Promise<void> {
    await producer.close()
    this.#reporter.emit('closed')
  }

  #send(
    topic: string,
    msgs: unknown,
    callback: WriterCallback | undefined,
    publish: (producer: Producer, bodies: (Buffer | string)[]) => Promise<void>,
  ): void {
    let publishing: Promise<void>
    try {
      const producer = this.#producer
      if (producer === undefined) {
        throw new Error('No active Writer connection to send messages')
      }
      if (!isValidName(topic)) throw new Error(`Invalid topic: ${topic}`)
      publishing = publish(producer, bodiesOf(msgs))
    } catch (error) {
      if (callback === undefined) throw error
      publishing = Promise.reject(asError(error))
    }
    void this.#report(publishing, callback)
  }

  async #report(publishing: Promise<void>, callback: WriterCallback | undefined): Promise<void> {
    let error: Error | undefined
    try {
      await publishing
    } catch (reason) {
      error = asError(reason)
    }
    if (callback === undefined) {
      if (error !== undefined) this.#reporter.error(error)
      return
    }
    try {
      await Promise.resolve(callback(error))
    } catch (thrown) {
      const cause = asError(thrown)
      this.#reporter.error(new Error(`a publish callback failed: ${cause.message}`, { cause }))
    }
  }
}

function bodiesOf(msgs: unknown): (Buffer | string)[] {
  const list: unknown[] = Array.isArray(msgs) ? msgs : [msgs]
  if (list.length === 0) throw new Error('Attempting to publish an empty message')
  return list.map((item) => bodyOf(item))
}

function bodyOf(item: unknown): Buffer | string {
  const isText =
    typeof item === 'string' || Object.prototype.toString.call(item) === '[object String]'
  const body = isText ? String(item) : bytesOf(item)
  if (body.length === 0) throw new Error('Attempting to publish an empty message')
  return body
}

function bytesOf(item: unknown): Buffer | string {
  if (Buffer.isBuffer(item)) return item
  if (item instanceof Uint8Array) return Buffer.from(item)
  if (item === undefined || item === null || typeof item === 'function') return ''
  return jsonText('the message', item, WRITER_API.invalid, true)
}
