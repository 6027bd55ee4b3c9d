// Where a relay in the application's process publishes to: the servers that its options name.

import type { EventEmitter } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

import { type ConnectedServers, type RemoteConnection, serversAt } from '@tsq/admin'
import { AdminError, type AdminOptions } from '@tsq/admin/api'
import { ClosedError, Producer, ProducerPool, type ProducerPoolOptions } from '@tsq/client'
import { asError } from '@tsq/protocol'

import { POOL_DEFAULTS, PRODUCER_DEFAULTS, type RelayContext } from './relay.ts'
import { TopicCheck } from './topic-check.ts'
import type { EmbeddedBroker, OutboxRelayOptions } from './types.ts'

/** The pause between attempts to find out what is behind a `connection`. */
const RETRY_MS = 1_000
/** The client's event for a failure to connect that `error` has reported already. */
const STILL_FAILING = Symbol.for('tsq.stillFailing')

export class Destination {
  /** Replaced once the servers behind a `connection` have responded. */
  topicCheck = new TopicCheck(
    undefined,
    () => 0,
    () => {},
  )
  readonly #given: OutboxRelayOptions
  readonly #producerOptions: Omit<ProducerPoolOptions, 'nsqd' | 'lookupd'>
  readonly #warn: (text: string) => void
  readonly #closing = new AbortController()
  #producer: Producer | ProducerPool | undefined

  constructor(given: OutboxRelayOptions, maxMessageBytes: number, warn: (text: string) => void) {
    this.#given = given
    this.#producerOptions = { ...PRODUCER_DEFAULTS, ...given.producer, maxMessageBytes }
    this.#warn = warn
  }

  /** Servers that cannot be reached are retried in the background. @throws for an invalid option or a wrong server. */
  async open(): Promise<void> {
    const { connection, nsqd, lookupd, nsqdHttp } = this.#given
    const broker = [connection, nsqd].find(isBroker)
    if (broker !== undefined) {
      if ((lookupd ?? nsqdHttp) !== undefined)
        throw new TypeError('an embedded broker takes neither lookupd nor nsqdHttp')
      const options = { ...this.#producerOptions, nsqd: broker, keepConnected: true }
      this.#use(new Producer(options), { nsqd: broker })
    } else if (connection === undefined) {
      this.#useAddresses()
    } else {
      await this.#locate(connection).catch((error: unknown) => {
        if (!(error instanceof AdminError) || error.code !== 'UNREACHABLE') throw error
        void this.#keepLocating(connection, error)
      })
    }
  }

  readonly publish: RelayContext['producer']['publish'] = (...args) =>
    this.#producer?.publish(...args) ?? Promise.reject(new ClosedError('no nsqd is connected'))

  isPartitioned(topic: string): boolean {
    return this.#producer instanceof ProducerPool && this.#producer.isPartitioned(topic)
  }

  get isConnected(): boolean {
    return this.#nodes.some((node) => node.isConnected)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.topicCheck.close()
    await this.#producer?.close()
  }

  get #nodes(): readonly { readonly isConnected: boolean }[] {
    const producer = this.#producer
    return producer instanceof Producer ? [producer] : (producer?.nodes ?? [])
  }

  #useAddresses(): void {
    const { nsqd, lookupd, nsqdHttp } = this.#given
    const options = { ...POOL_DEFAULTS, ...this.#producerOptions, nsqd: nsqd as string, lookupd }
    const pool = new ProducerPool(options)
    const asked = nsqdHttp === undefined ? lookupd && { lookupd } : { nsqd: nsqdHttp }
    const login = httpLoginOf(options)
    this.#use(pool, asked ? { ...asked, ...login } : undefined)
    if (!asked) this.#warn('cannot check that topics deduplicate without the option nsqdHttp')
  }

  async #locate(connection: RemoteConnection): Promise<void> {
    const { authSecret, tls } = this.#producerOptions
    const servers = await serversAt(connection, httpLoginOf({ authSecret, tls }))
    if (!this.#closing.signal.aborted) this.#useLocated(servers)
  }

  async #keepLocating(connection: RemoteConnection, firstFailure: Error): Promise<void> {
    const { signal } = this.#closing
    let failure: Error | undefined = firstFailure
    while (failure !== undefined && !signal.aborted) {
      this.#warn(`${failure.message}; retrying`)
      failure = await sleep(RETRY_MS, undefined, { signal })
        .then(() => this.#locate(connection))
        .then(() => undefined, asError)
    }
  }

  #useLocated({ admin, client, warnings, recheck }: ConnectedServers): void {
    warnings.forEach((text) => this.#warn(text))
    const own = this.#producerOptions
    const options = { ...POOL_DEFAULTS, ...own, ...client, tls: client.tls ?? own.tls }
    const pool = new ProducerPool(options)
    this.#use(pool, admin)
    const follow = (): void =>
      recheck?.((to) => {
        if (!this.#closing.signal.aborted) pool.moveTo(to)
      })
    ;(pool as EventEmitter).on('error', follow).on(STILL_FAILING, follow)
  }

  #use(producer: Producer | ProducerPool, admin: AdminOptions | undefined): void {
    this.#producer = producer
    ;(producer as Producer).on('error', ({ message }) => this.#warn(message))
    this.topicCheck = new TopicCheck(
      admin,
      () => this.#nodes.length,
      (topic, text) => this.#warn(`${topic}: ${text}`),
    )
  }
}

/** How a relay with these options of its producer logs in over HTTP. With any TLS, its secret needs TLS there too. */
function httpLoginOf({
  authSecret,
  tls,
  lookupdTls,
}: Pick<ProducerPoolOptions, 'authSecret' | 'tls' | 'lookupdTls'>): Pick<
  AdminOptions,
  'authSecret' | 'tls'
> {
  return { authSecret, tls: lookupdTls ?? (tls === true ? {} : tls || undefined) }
}

function isBroker(value: unknown): value is EmbeddedBroker {
  return typeof value === 'object' && value !== null && 'close' in value
}
