// The tail of one viewer. It has a channel of its own on every node, which is deleted when the viewer leaves.

import { randomBytes } from 'node:crypto'
import type { ConnectionOptions as TlsOptions } from 'node:tls'

import { Consumer, type Message, NsqError } from '@tsq/client'
import type { Logger } from '@tsq/daemon'

import type { TailedMessage } from '../api.ts'
import type { Viewer } from './event-stream.ts'

/** How much of each body is shown. */
const BODY_BYTES = 16 * 1024
const SECOND_MS = 1_000
/**
 * Most messages read per second. Busier topics are read in bursts; nsqd drops the rest, as for any ephemeral
 * channel.
 */
const MAX_LOOKED_AT = 5_000
/** A tail ends after this time, in case somebody forgot it. */
const MAX_TAIL_MS = 60 * 60_000
/** How often a lasting problem is reported. */
const SAY_AGAIN_MS = 60_000
const MAX_PROBLEMS_KEPT = 100

interface TailOptions {
  readonly topic: string
  readonly filter: string
  /** Most messages per second that the viewer gets. */
  readonly rate: number
  readonly addresses: readonly string[]
  readonly logger: Logger
  /** Offered to every nsqd; one without TLS is used without. */
  readonly tls: TlsOptions | false
  /** For AUTH, if an nsqd asks for it; empty for none. */
  readonly secret: string
  /** Checked every second, since a login may have ended. */
  readonly mayGoOn: () => boolean
}

export class Tail {
  readonly #viewer: Viewer
  readonly #options: TailOptions
  readonly #consumer: Consumer
  readonly #tick: NodeJS.Timeout
  readonly #end: NodeJS.Timeout
  /** When each problem was last reported. */
  readonly #problems = new Map<string, number>()
  #isClosed = false
  #lookedAt = 0
  #shown = 0
  #skipped = 0

  constructor(viewer: Viewer, options: TailOptions) {
    this.#viewer = viewer
    this.#options = options
    const { topic, addresses, rate, tls, secret } = options
    this.#consumer = new Consumer({
      topic,
      channel: `nsqadmin-tail-${randomBytes(6).toString('hex')}#ephemeral`,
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
    this.#consumer.on('error', (error) => this.#say(error))
    // By the time it is back its topic may have lost its channel, and a tail would take messages. So it is left
    // out.
    this.#consumer.on('disconnect', (address) => {
      if (this.#isClosed) return
      this.#consumer.removeNsqd(address)
      this.#say(new Error(`${address} closed the connection and is no longer tailed`))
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
    this.#consumer.close().catch((error: unknown) => this.#say(error))
  }

  #take(message: Message): void {
    this.#lookedAt += 1
    if (this.#lookedAt === MAX_LOOKED_AT) this.#consumer.pause()
    const { body } = message
    const { filter, rate } = this.#options
    if (filter !== '' && !body.includes(filter)) return
    if (this.#shown >= rate || this.#viewer.isBusy) {
      this.#skipped += 1
      return
    }
    this.#shown += 1
    const shown = body.subarray(0, BODY_BYTES)
    const told: TailedMessage = {
      node: message.address,
      id: message.id,
      timestamp_ns: String(message.timestampNs),
      attempts: message.attempts,
      body_base64: shown.toString('base64'),
      body_bytes: body.length,
      truncated: shown.length < body.length,
    }
    this.#viewer.send('message', told)
  }

  #nextSecond(): void {
    if (!this.#options.mayGoOn()) {
      this.#viewer.end()
      return
    }
    this.#shown = 0
    if (this.#lookedAt >= MAX_LOOKED_AT) this.#consumer.resume()
    this.#lookedAt = 0
    if (this.#skipped === 0) return
    this.#viewer.send('skipped', { count: this.#skipped })
    this.#skipped = 0
  }

  #say(error: unknown): void {
    const message = wordsFor(error)
    const now = performance.now()
    if (now - (this.#problems.get(message) ?? -Infinity) < SAY_AGAIN_MS) return
    if (this.#problems.size >= MAX_PROBLEMS_KEPT) this.#problems.clear()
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

/** The problem as the viewer is told. Anyone can pose as an nsqd, so its own text is only logged. */
function wordsFor(error: unknown): string {
  if (!(error instanceof NsqError)) return error instanceof Error ? error.message : String(error)
  return `${error.address ?? 'an nsqd'} ${REASONS[error.code] ?? `fails (${error.code})`}`
}
