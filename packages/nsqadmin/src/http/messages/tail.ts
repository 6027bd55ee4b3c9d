// The tail of one viewer. On every node it has a channel that only watches, and is deleted when the viewer leaves.

import { randomBytes } from 'node:crypto'
import type { ConnectionOptions as TlsOptions } from 'node:tls'

import { Consumer, type Message, NsqError } from '@tsq/client'
import { CappedMap, type Logger } from '@tsq/daemon'
import { WATCHING_SUFFIX } from '@tsq/protocol'

import type { TailedMessage } from '../../api.ts'
import type { Viewer } from '../event-stream.ts'

/** How much of each body is shown. */
const BODY_BYTES = 16 * 1024
const SECOND_MS = 1_000
/**
 * Maximum messages read per second. Busier topics are read in bursts; nsqd drops the rest, as for any ephemeral
 * channel.
 */
const MAX_READ_PER_SECOND = 5_000
/** A tail ends after this time, in case it was left open. */
const MAX_TAIL_MS = 60 * 60_000
/** Interval at which a persistent problem is reported again. */
const REPORT_INTERVAL_MS = 60_000
const MAX_PROBLEMS_KEPT = 100

interface TailOptions {
  readonly topic: string
  readonly filter: string
  /** Maximum messages per second sent to the viewer. */
  readonly rate: number
  readonly addresses: readonly string[]
  readonly logger: Logger
  /** Offered to every nsqd; those without TLS are used unencrypted. */
  readonly tls: TlsOptions | false
  /** For AUTH, if an nsqd asks for it; empty for none. */
  readonly secret: string
  /** Checked every second, since a login may have ended. */
  readonly isAuthorized: () => boolean
}

export class Tail {
  readonly #viewer: Viewer
  readonly #options: TailOptions
  readonly #consumer: Consumer
  readonly #tick: NodeJS.Timeout
  readonly #end: NodeJS.Timeout
  /** When each problem was last reported. */
  readonly #problems = new CappedMap<string, number>(MAX_PROBLEMS_KEPT)
  #isClosed = false
  #readCount = 0
  #shown = 0
  #skipped = 0

  constructor(viewer: Viewer, options: TailOptions) {
    this.#viewer = viewer
    this.#options = options
    const { topic, addresses, rate, tls, secret } = options
    this.#consumer = new Consumer({
      topic,
      channel: `nsqadmin-tail-${randomBytes(6).toString('hex')}${WATCHING_SUFFIX}`,
      nsqd: addresses,
      maxInFlight: Math.max(rate, addresses.length),
      userAgent: 'nsqadmin',
      tls,
      requireTls: false,
      authSecret: secret,
      // Messages are finished at once, so there is no limit to attempts and no back-off.
      maxAttempts: 0,
      maxBackoffMs: 0,
      closeTimeoutMs: 1_000,
    })
    this.#consumer.on('error', (error) => this.#report(error))
    // Do not reconnect: by then the topic may have lost its channel on that node, and on NSQ's nsqd the tail
    // would consume its backlog.
    this.#consumer.on('disconnect', (address) => {
      if (this.#isClosed) return
      this.#consumer.removeNsqd(address)
      this.#report(new Error(`${address} closed the connection and is no longer tailed`))
    })
    this.#consumer.run((message) => {
      this.#take(message)
    })
    this.#tick = setInterval(() => this.#nextSecond(), SECOND_MS)
    this.#end = setTimeout(() => viewer.end(), MAX_TAIL_MS)
    this.#end.unref()
  }

  close(): void {
    this.#isClosed = true
    clearInterval(this.#tick)
    clearTimeout(this.#end)
    this.#consumer.close().catch((error: unknown) => this.#report(error))
  }

  #take(message: Message): void {
    this.#readCount += 1
    if (this.#readCount === MAX_READ_PER_SECOND) this.#consumer.pause()
    const { body } = message
    const { filter, rate } = this.#options
    if (filter !== '' && !body.includes(filter)) return
    if (this.#shown >= rate || this.#viewer.isBusy) {
      this.#skipped += 1
      return
    }
    this.#shown += 1
    const shown = body.subarray(0, BODY_BYTES)
    const event: TailedMessage = {
      node: message.address,
      id: message.id,
      timestamp_ns: String(message.timestampNs),
      attempts: message.attempts,
      body_base64: shown.toString('base64'),
      body_bytes: body.length,
      truncated: shown.length < body.length,
    }
    this.#viewer.send('message', event)
  }

  #nextSecond(): void {
    if (!this.#options.isAuthorized()) {
      this.#viewer.end()
      return
    }
    this.#shown = 0
    if (this.#readCount >= MAX_READ_PER_SECOND) this.#consumer.resume()
    this.#readCount = 0
    if (this.#skipped === 0) return
    this.#viewer.send('skipped', { count: this.#skipped })
    this.#skipped = 0
  }

  #report(error: unknown): void {
    const message = describeError(error)
    const now = performance.now()
    if (now - (this.#problems.get(message) ?? -Infinity) < REPORT_INTERVAL_MS) return
    this.#problems.set(message, now)
    const { logger, topic } = this.#options
    logger.warn(`tail of ${topic}`, { err: error })
    this.#viewer.send('problem', { message })
  }
}

const REASONS: Readonly<Record<string, string>> = {
  ERR_CONNECT: 'cannot be reached',
  ERR_CONNECT_TIMEOUT: 'cannot be reached',
  ERR_TLS: 'failed the TLS negotiation',
  ERR_AUTH_REQUIRED: 'requires a secret: see --nsqd-secret-file',
  ERR_AUTH: 'rejected the secret in --nsqd-secret-file',
  ERR_SERVER: 'refused the subscription',
}

/** Describes an error for the viewer. Anyone can register as an nsqd, so the server's own text is only logged. */
function describeError(error: unknown): string {
  if (!(error instanceof NsqError)) return error instanceof Error ? error.message : String(error)
  return `${error.address ?? 'an nsqd'} ${REASONS[error.code] ?? `fails (${error.code})`}`
}
