// A topic prefix belongs to one store: a process with another store would take half of the commands. Each process
// therefore announces itself in a topic that all of them consume, and stops if one with another store was there first.

import { hostname } from 'node:os'

import { Consumer, Producer, type ProducerOptions } from '@tsq/client'
import { type Logger, StartupError } from '@tsq/daemon'
import { isObject } from '@tsq/protocol'

import { Stamps } from '../activity/ids.ts'
import { FAILING_OVER, RECONNECTING } from './reconnecting.ts'

export interface PrefixClaimOptions {
  /** `host:port` of each nsqd. */
  readonly nsqd: readonly string[]
  readonly login: Pick<ProducerOptions, 'authSecret' | 'tls'>
  readonly topicPrefix: string
  /** Processes with the same shared store may use the prefix together. */
  readonly sharedId: string | undefined
  readonly logger: Logger
}

/** The announcement of a process. The field names are a wire format. */
interface Presence {
  readonly at: string
  /** It already holds the prefix. */
  readonly isSettled: boolean
  /** For error messages. */
  readonly who: string
  readonly store?: string | undefined
}

/** How long other processes have to object. */
const OBJECTION_TIMEOUT_MS = 300

export class PrefixClaim implements AsyncDisposable {
  readonly #settled = Promise.withResolvers<void>()
  /** Resolves when no other process has objected in time. */
  readonly settled = this.#settled.promise
  readonly #lost = Promise.withResolvers<StartupError>()
  /** Resolves when another process turns out to hold the prefix, which can also happen after `settled`. */
  readonly lost = this.#lost.promise
  readonly #topicPrefix: string
  readonly #topic: string
  readonly #sharedId: string | undefined
  readonly #at = new Stamps().next()
  readonly #producers: readonly Producer[]
  readonly #consumer: Consumer
  #isSettled = false
  #timer: NodeJS.Timeout | undefined

  constructor({ nsqd, login, topicPrefix, sharedId, logger }: PrefixClaimOptions) {
    this.#sharedId = sharedId
    this.#topicPrefix = topicPrefix
    this.#topic = `${topicPrefix}.processes#ephemeral`
    this.#producers = nsqd.map(
      (one) => new Producer({ ...RECONNECTING, nsqd: one, ...login, logger }),
    )
    const channel = `${this.#at}#ephemeral`
    this.#consumer = new Consumer({
      ...(sharedId === undefined ? RECONNECTING : FAILING_OVER),
      topic: this.#topic,
      channel,
      nsqd,
      ...login,
      logger,
    })
    // Also after each reconnect, because another process may have started meanwhile.
    this.#consumer.on('connect', () => this.#announce())
    this.#consumer.run((message) => this.#receive(message.json()))
  }

  get isConnected(): boolean {
    return this.#consumer.stats.connections > 0
  }

  /** Releases the prefix. */
  async close(): Promise<void> {
    clearTimeout(this.#timer)
    await Promise.all([this.#consumer, ...this.#producers].map((one) => one.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #announce(): void {
    const who = `process ${process.pid} on ${hostname()}`
    const presence: Presence = {
      at: this.#at,
      isSettled: this.#isSettled,
      who,
      store: this.#sharedId,
    }
    const text = JSON.stringify(presence)
    // If an nsqd is down, the announcement is repeated after the reconnect.
    for (const producer of this.#producers) producer.publish(this.#topic, text).catch(() => {})
  }

  #receive(given: unknown): void {
    if (!isObject(given) || typeof given['at'] !== 'string') return
    const other = given as unknown as Presence
    const isPeer = this.#sharedId !== undefined && other.store === this.#sharedId
    if (isPeer && other.at !== this.#at) return
    if (other.at === this.#at) {
      // Our own announcement has arrived, so the other processes have it too.
      this.#timer ??= setTimeout(() => {
        this.#isSettled = true
        this.#settled.resolve()
      }, OBJECTION_TIMEOUT_MS)
    } else if (this.#takesPrecedence(other)) this.#announce()
    else this.#yieldTo(other)
  }

  #takesPrecedence({ isSettled, at }: Presence): boolean {
    return isSettled === this.#isSettled ? this.#at < at : this.#isSettled
  }

  #yieldTo({ who }: Presence): void {
    clearTimeout(this.#timer)
    this.#lost.resolve(
      new StartupError(
        `a tsq feeds with another store uses the topics ${this.#topicPrefix}.*: ${who}. Stop it, or set a different --topic-prefix`,
      ),
    )
  }
}
