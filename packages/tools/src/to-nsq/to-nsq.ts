import type { Readable } from 'node:stream'

import type { Producer } from '@tsq/client'
import { isMarkedUtf16, systemTimers, withTimeout } from '@tsq/daemon'

import { makeProducer } from '../common/clients.ts'
import { FatalError } from '../common/fatal-error.ts'
import { logLine } from '../common/go-log.ts'
import type { ToNsqOptions } from './options.ts'
import { PublishProgress } from './progress.ts'
import { RecordPublisher } from './publisher.ts'
import { RecordSplitter } from './records.ts'
import { Throttle } from './throttle.ts'

/** The publisher limits what is pending, and waits for it before a producer is closed. */
const PRODUCER_DEFAULTS = {
  offlineQueue: false,
  maxPendingMessages: Number.MAX_SAFE_INTEGER,
  maxPendingBytes: Number.MAX_SAFE_INTEGER,
  closeTimeoutMs: 1_000,
}
/** Together with closing the producers, this stays within the shutdown timeout. */
const CLOSE_TIMEOUT_MS = 25_000

/** Publishes its input record by record, until the input ends or it is closed. */
export class ToNsq {
  readonly #input: Readable
  readonly #producers: readonly Producer[]
  readonly #publisher: RecordPublisher
  readonly #splitter: RecordSplitter
  readonly #throttle: Throttle | undefined
  readonly #progress: PublishProgress | undefined
  readonly #closeTimeoutMs: number
  readonly #closing = new AbortController()
  readonly #isBinary: boolean
  #recordsRead = 0
  #recordsPublished = 0
  #running: Promise<void> | undefined
  #closed: Promise<void> | undefined

  /** @throws {FatalError} when the producers' options are invalid. */
  constructor(
    options: ToNsqOptions,
    input: Readable & { readonly isTTY?: boolean },
    closeTimeoutMs = CLOSE_TIMEOUT_MS,
  ) {
    const { topic, rate } = options
    this.#input = input
    this.#isBinary = options.isBinary
    this.#closeTimeoutMs = closeTimeoutMs
    this.#producers = [...new Set(options.nsqdTcpAddresses)].map((nsqd) => {
      const producer = makeProducer('to_nsq', nsqd, options.producerOpt, PRODUCER_DEFAULTS)
      // Failed publishes are reported by `publish`; a missing heartbeat concerns none of them.
      producer.on('error', () => undefined)
      return producer
    })
    // A progress line would interfere with input typed on a terminal.
    if (input.isTTY !== true) this.#progress = new PublishProgress()
    this.#publisher = new RecordPublisher(topic, this.#producers, (records, bytes) => {
      this.#recordsPublished += records
      this.#progress?.add(records, bytes)
    })
    this.#splitter = new RecordSplitter(options.delimiter.charCodeAt(0))
    if (rate > 0) {
      logLine(`Throttling messages rate to max:${rate}/second`)
      this.#throttle = new Throttle(rate)
    }
  }

  /** Resolves when the input has ended, or `close` was called, and everything is published. @throws {FatalError} */
  run(): Promise<void> {
    return (this.#running ??= this.#run())
  }

  /**
   * Stops reading, and waits until everything read so far is published. Records held back by `--rate` are not
   * published any more; the log says how many.
   *
   * @throws {FatalError} when publishing fails or takes too long.
   */
  close(): Promise<void> {
    return (this.#closed ??= this.#shutDown())
  }

  async #run(): Promise<void> {
    try {
      await this.#readAll()
      await this.#publisher.flush()
    } finally {
      this.#progress?.clear()
      if (this.#closing.signal.aborted) this.#logUnpublished()
    }
  }

  async #readAll(): Promise<void> {
    const { signal } = this.#closing
    try {
      for await (const chunk of this.#input) {
        if (signal.aborted) return
        if (Buffer.isBuffer(chunk)) await this.#publish(this.#splitter.push(chunk))
      }
      if (!signal.aborted) await this.#publish(this.#splitter.end())
    } catch (error) {
      // Closing destroys the input and aborts waits, which ends reading with an error.
      if (!signal.aborted || error instanceof FatalError) throw error
    }
  }

  async #publish(records: readonly Buffer[]): Promise<void> {
    const [first] = records
    if (this.#recordsRead === 0 && first !== undefined && !this.#isBinary && isMarkedUtf16(first))
      throw new FatalError(
        'the input is UTF-16, which filters and handlers cannot read; save it as UTF-8, or add --binary to send its bytes',
      )
    this.#recordsRead += records.length
    const throttle = this.#throttle
    if (throttle === undefined) {
      await this.#publisher.publish(records)
      return
    }
    for (let at = 0; at < records.length;) {
      const count = throttle.take(records.length - at)
      if (count === 0) await throttle.wait(this.#closing.signal)
      else await this.#publisher.publish(records.slice(at, at + count))
      at += count
    }
  }

  /** An unacknowledged publish may still have succeeded. */
  #logUnpublished(): void {
    const records = this.#recordsRead - this.#recordsPublished
    if (records > 0) logLine(`${records} records read but not acknowledged`)
  }

  async #shutDown(): Promise<void> {
    this.#closing.abort()
    this.#input.destroy()
    try {
      await this.#runToEnd()
    } finally {
      await Promise.all(this.#producers.map((producer) => producer.close()))
      this.#progress?.end()
    }
  }

  async #runToEnd(): Promise<void> {
    if (this.#running === undefined) return
    const ended = this.#running.then(() => true)
    if (await withTimeout(systemTimers, this.#closeTimeoutMs, ended, () => false)) return
    this.#logUnpublished()
    throw new FatalError(`nsqd did not respond within ${this.#closeTimeoutMs / 1_000} s`)
  }
}
