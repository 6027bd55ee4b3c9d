// Publishes to any of several nsqd: those named by the user, and those found through nsqlookupd. One that fails is
// skipped.

import { EventEmitter } from 'node:events'
import { parseAddress } from '../connection/address.ts'
import type { Body } from '../body.ts'
import { lookupOptions } from '../consumer/consumer-options.ts'
import {
  asError,
  ClosedError,
  ConnectionError,
  NotSupportedError,
  NsqError,
  OptionError,
  OutcomeUnknownError,
  QueueFullError,
  QueueTimeoutError,
} from '../errors.ts'
import { lookUpNodes, parseLookupdAddress } from '../lookup/lookup.ts'
import { LookupPoller } from '../lookup/lookup-poller.ts'
import { flag, oneOf, resolveOptions, type GivenOptions, type OptionsOf } from '../options.ts'
import {
  producerOptions,
  resolveProducerOptions,
  type ProducerSettings,
} from './producer-options.ts'
import {
  Producer,
  type ProducerStats,
  type PublishManyOptions,
  type PublishOptions,
} from './producer.ts'
import { homeOf } from './rendezvous.ts'
import { Unheard } from '../unheard.ts'

/** How often waiting publishes check whether they have timed out. */
const SWEEP_MS = 50

export const poolOptions = {
  ...lookupOptions,
  /** Which of the connected nsqd gets the next publish. */
  strategy: oneOf({ values: ['round_robin', 'random'], default: 'round_robin' }),
  /**
   * When a connection is lost before the answer, publish the message again to another nsqd. It may then be delivered
   * twice.
   */
  retryUnknown: flag({ default: true }),
}

const allOptions = { ...producerOptions, ...poolOptions }

/**
 * The options of a {@link ProducerPool}: those below, and all of a producer's but `keepConnected` and `offlineQueue`,
 * which the pool sets itself. One of `nsqd` and `lookupd` is required.
 *
 * @category Producer
 * @interface
 */
export type ProducerPoolOptions = GivenOptions<typeof allOptions> & {
  /** nsqd to publish to: `host:port`, or several. */
  readonly nsqd?: string | readonly string[] | undefined
  /** nsqlookupd whose nsqd to publish to: `host:port` or a URL, or several. */
  readonly lookupd?: string | readonly string[] | undefined
}

/**
 * Events of a {@link ProducerPool}, with the arguments of their listeners.
 *
 * @category Producer
 * @interface
 */
export type ProducerPoolEvents = {
  /** An nsqd was connected. */
  connect: [address: string]
  /** A connection was closed. There is no error when this side closed it. */
  disconnect: [address: string, error: NsqError | undefined]
  /**
   * Something failed in the background. Never thrown. Without a listener or a `logger`, the first one is printed on
   * standard error.
   */
  error: [error: Error]
}

/**
 * Publishes to any of several nsqd: those you name, and those found through nsqlookupd. What one nsqd cannot take goes
 * to another.
 *
 * ```ts
 * await using pool = new ProducerPool({ lookupd: ['127.0.0.1:4161'] })
 * await pool.publish('orders', 'anywhere')
 * ```
 *
 * @category Producer
 */
export class ProducerPool extends EventEmitter<ProducerPoolEvents> implements AsyncDisposable {
  readonly #settings: ProducerSettings
  readonly #options: OptionsOf<typeof poolOptions>
  readonly #named: ReadonlySet<string>
  readonly #poller: LookupPoller
  #producers: Producer[] = []
  #next = 0
  #waiting = 0
  /** Resolves when a producer connects, and at intervals while a publish waits. */
  #change: Promise<void> | undefined
  #onChange: (() => void) | undefined
  #closing: Promise<void> | undefined
  readonly #unheard: Unheard
  /** The last failure in the background: the reason when nothing can be published. */
  #lastError: Error | undefined

  /**
   * Connects to every named nsqd at once, and to others when they are found.
   *
   * @throws {OptionError | ArgumentError} for invalid options or addresses.
   */
  constructor(options: ProducerPoolOptions) {
    super()
    const { nsqd = [], lookupd = [], ...given } = options
    const all = resolveOptions(allOptions, given)
    this.#options = all
    const own = Object.entries(all).filter(([name]) => Object.hasOwn(producerOptions, name))
    this.#settings = resolveProducerOptions({
      ...Object.fromEntries(own),
      keepConnected: true,
      offlineQueue: false,
    })
    this.#unheard = new Unheard(all.logger)
    const addresses = [nsqd].flat().map((text) => parseAddress(text).key)
    const lookupds = [lookupd].flat().map((text) => parseLookupdAddress(text))
    if (addresses.length + lookupds.length === 0) {
      throw new OptionError(['either nsqd or lookupd is required'])
    }
    this.#named = new Set(addresses)
    this.#poller = this.#makePoller(lookupds)
    this.#setNodes([])
    if (lookupds.length > 0) this.#poller.start()
  }

  /** All known nsqd, and whether each is connected. */
  get nodes(): { readonly address: string; readonly isConnected: boolean }[] {
    return this.#producers.map(({ address, isConnected }) => ({ address, isConnected }))
  }

  /** Sums over all known nsqd. */
  get stats(): ProducerStats {
    const sum = (of: (stats: ProducerStats) => number): number =>
      this.#producers.reduce((total, producer) => total + of(producer.stats), 0)
    return {
      messagesPublished: sum((stats) => stats.messagesPublished),
      messagesFailed: sum((stats) => stats.messagesFailed),
      pendingMessages: sum((stats) => stats.pendingMessages) + this.#waiting,
      pendingBytes: sum((stats) => stats.pendingBytes),
      connects: sum((stats) => stats.connects),
    }
  }

  /**
   * Publishes one message to one of the nsqd. As {@link Producer.publish}, but a failure that may be retried is tried
   * at every other nsqd before it is reported. Waits up to `queueTimeoutMs` while none is connected.
   */
  publish(topic: string, body: Body, options?: PublishOptions): Promise<void> {
    return this.#try((producer) => producer.publish(topic, body, options), options)
  }

  /** As {@link Producer.publishForId}, with the pool's failover. */
  publishForId(topic: string, body: Body, options?: PublishOptions): Promise<string | undefined> {
    return this.#try((producer) => producer.publishForId(topic, body, options), options)
  }

  /** Publishes messages in one MPUB to one of the nsqd. As {@link Producer.publishMany}, with the pool's failover. */
  publishMany(topic: string, bodies: readonly Body[], options?: PublishManyOptions): Promise<void> {
    return this.#try((producer) => producer.publishMany(topic, bodies, options), options)
  }

  /** Publishes a deferred message to one of the nsqd. As {@link Producer.publishDeferred}, with the pool's failover. */
  publishDeferred(
    topic: string,
    body: Body,
    delayMs: number,
    options?: PublishOptions,
  ): Promise<void> {
    return this.#try((producer) => producer.publishDeferred(topic, body, delayMs, options), options)
  }

  /** Closes every producer, each as {@link Producer.close} does. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  /** As {@link close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // --- choosing

  async #try<T>(
    publish: (producer: Producer) => Promise<T>,
    { signal, key, id }: PublishOptions = {},
  ): Promise<T> {
    const sameAs = key ?? id
    const tried = new Set<Producer>()
    let lastError: Error | undefined
    for (;;) {
      signal?.throwIfAborted()
      if (this.#closing !== undefined) throw new ClosedError('producer pool is closed')
      const producer =
        this.#pick(tried, sameAs) ?? (await this.#waitForAny(tried, sameAs, lastError, signal))
      try {
        return await publish(producer)
      } catch (error) {
        if (!this.#mayRetry(error)) throw error
        lastError = asError(error)
        tried.add(producer)
      }
    }
  }

  #mayRetry(error: unknown): boolean {
    // In a cluster of NSQ's nsqd and ours another one may.
    if (error instanceof NotSupportedError) return true
    if (!(error instanceof NsqError) || !error.retryable) return false
    return !(error instanceof OutcomeUnknownError) || this.#options.retryUnknown
  }

  /** @param sameAs a key or an id: each has its own nsqd, as long as that is there, so that order and duplicates are seen. */
  #pick(tried: ReadonlySet<Producer>, sameAs: string | undefined): Producer | undefined {
    if (sameAs !== undefined) {
      const free = this.#producers.filter((one) => one.isConnected && !tried.has(one))
      return homeOf(sameAs, free)
    }
    const count = this.#producers.length
    const first =
      this.#options.strategy === 'random' ? Math.floor(Math.random() * count) : this.#next++
    for (let i = 0; i < count; i++) {
      const producer = this.#producers[(first + i) % count]
      if (producer?.isConnected === true && !tried.has(producer)) return producer
    }
    return undefined
  }

  /** Waits for a connected producer. Throws the last error once every producer was tried. */
  async #waitForAny(
    tried: Set<Producer>,
    sameAs: string | undefined,
    lastError: Error | undefined,
    signal: AbortSignal | undefined,
  ): Promise<Producer> {
    if (lastError !== undefined && !(lastError instanceof ConnectionError)) {
      const isAnyLeft = this.#producers.some((producer) => !tried.has(producer))
      if (!isAnyLeft || lastError instanceof QueueFullError) throw lastError
    }
    const { queueTimeoutMs, maxPendingMessages } = this.#settings
    if (this.#waiting >= maxPendingMessages) {
      throw new QueueFullError(`${this.#waiting} publishes are waiting for an nsqd`)
    }
    const deadline = performance.now() + queueTimeoutMs
    this.#waiting++
    try {
      for (;;) {
        await this.#changed()
        signal?.throwIfAborted()
        if (this.#closing !== undefined) throw new ClosedError('producer pool is closed')
        // A producer that has reconnected may be tried again.
        for (const producer of tried) if (!producer.isConnected) tried.delete(producer)
        const producer = this.#pick(tried, sameAs)
        if (producer !== undefined) return producer
        if (performance.now() >= deadline) {
          throw lastError ?? new QueueTimeoutError(queueTimeoutMs, { cause: this.#lastError })
        }
      }
    } finally {
      this.#waiting--
    }
  }

  #changed(): Promise<void> {
    this.#change ??= new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, SWEEP_MS)
      this.#onChange = () => {
        clearTimeout(timer)
        resolve()
      }
    }).finally(() => {
      this.#change = undefined
      this.#onChange = undefined
    })
    return this.#change
  }

  // --- the nodes

  #makePoller(lookupds: readonly URL[]): LookupPoller {
    const { lookupdPollTimeoutMs, lookupdAuthorization, lookupdTls, discoveryFilter } =
      this.#options
    const request = {
      timeoutMs: lookupdPollTimeoutMs,
      authSecret: lookupdAuthorization ? this.#settings.authSecret : '',
      tls: lookupdTls,
    }
    return new LookupPoller(lookupds, {
      intervalMs: this.#options.lookupdPollIntervalMs,
      jitter: this.#options.lookupdPollJitter,
      filter: discoveryFilter,
      ask: (lookupd, signal) => lookUpNodes(lookupd, { ...request, signal }),
      onNodes: (addresses) => this.#setNodes(addresses),
      onError: (error) => this.#reportError(error),
    })
  }

  /**
   * Named nodes stay. Others are closed when nsqlookupd no longer lists them, once their pending publishes have
   * settled.
   */
  #setNodes(found: readonly string[]): void {
    if (this.#closing !== undefined) return
    const wanted = new Set([...this.#named, ...found])
    const kept: Producer[] = []
    for (const producer of this.#producers) {
      if (wanted.delete(producer.address)) kept.push(producer)
      else void producer.close()
    }
    for (const address of wanted) {
      try {
        kept.push(this.#makeProducer(address))
      } catch (error) {
        this.#reportError(asError(error))
      }
    }
    this.#producers = kept
  }

  #makeProducer(address: string): Producer {
    const producer = new Producer({ ...this.#settings, nsqd: address })
    producer.on('connect', (key) => {
      this.#onChange?.()
      this.emit('connect', key)
    })
    producer.on('disconnect', (key, error) => this.emit('disconnect', key, error))
    producer.on('error', (error) => this.#reportError(error))
    return producer
  }

  #reportError(error: Error): void {
    this.#lastError = error
    if (this.listenerCount('error') > 0) this.emit('error', error)
    else this.#unheard.warn('error', error.message)
  }

  async #shutDown(): Promise<void> {
    this.#poller.stop()
    this.#onChange?.()
    await Promise.all(this.#producers.map((producer) => producer.close()))
  }
}
