// The public API over a send queue with several nsqd.

import { EventEmitter } from 'node:events'
import { guard, type TemporalDuration } from '@tsq/protocol/calls'
import { addressesIn, checkConstructor } from '../api/constructors.ts'
import { isUsualCall, PRODUCER_API, refusalOf } from '../api/producer-api.ts'
import type { Body } from '../body.ts'
import { parseAddress } from '../connection/address.ts'
import { OptionError, type NsqError } from '../errors.ts'
import { parseLookupdAddress } from '../lookup/lookup.ts'
import { Reporter } from '../reporter.ts'
import type { TypedTopic } from '../schema.ts'
import { JsonCalls } from './calls/json-calls.ts'
import { tracedCalls } from './calls/traced-calls.ts'
import { PoolNodes } from './pool-nodes.ts'
import { resolvePoolOptions, type GivenPoolOptions } from './pool-options.ts'
import { WAITS_FOR_PARTITIONS } from './pool-pauses.ts'
import { PoolRouter } from './pool-router.ts'
import type { ProducerStats } from './producer-events.ts'
import type { PublishManyOptions, PublishOptions } from './publish-options.ts'
import { SendQueue } from './send-queue.ts'

/**
 * The options of a {@link ProducerPool}: those below, and all of a producer's but `keepConnected`
 * and `offlineQueue`, which the pool sets itself. One of `nsqd` and `lookupd` is required.
 *
 * @category Producer
 * @interface
 */
export type ProducerPoolOptions = GivenPoolOptions & {
  /** nsqd to publish to: `host:port`, or several. */
  readonly nsqd?: string | URL | readonly (string | URL)[] | undefined
  /** nsqlookupd to discover nsqd from: `host:port` or a URL, or several. */
  readonly lookupd?: string | URL | readonly (string | URL)[] | undefined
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
   * Something failed in the background. Never thrown. Without a listener or a `logger`, the first
   * one is printed on standard error.
   */
  error: [error: Error]
}

/**
 * Publishes to several nsqd: those you list, and those discovered through nsqlookupd. Messages with
 * the same `key` (or, without a key, the same `id`) go to one nsqd in call order, unless that nsqd
 * is unreachable or draining. Other messages go to any nsqd that accepts them. For a replicated
 * topic, a busy pool sends them all through one nsqd, which is faster.
 *
 * ```ts
 * await using pool = new ProducerPool({ lookupd: ['127.0.0.1:4161'] })
 * await pool.publish('orders', 'anywhere')
 * ```
 *
 * @category Producer
 */
export class ProducerPool extends EventEmitter<ProducerPoolEvents> implements AsyncDisposable {
  static {
    const lacks = { ...PRODUCER_API.lacks, 'connect ping': 'a pool connects by itself' }
    guard<ProducerPool, EventEmitter>(this.prototype, {
      ...PRODUCER_API,
      methods: { ...PRODUCER_API.methods, moveTo: 'internal', isPartitioned: 'internal' },
      lacks,
    })
  }

  readonly #nodes: PoolNodes
  readonly #router: PoolRouter
  readonly #queue: SendQueue
  readonly #json: JsonCalls

  /**
   * Connects to every listed nsqd immediately, and to others as they are discovered.
   *
   * @throws {OptionError | ArgumentError} for invalid options or addresses.
   */
  constructor(options: ProducerPoolOptions) {
    super({ captureRejections: true })
    checkConstructor('ProducerPool', arguments, "{ lookupd: '127.0.0.1:4161' }")
    const { nsqd = [], lookupd = [], ...given } = options
    const settings = resolvePoolOptions(given)
    const addresses = addressesIn('nsqd', nsqd).map((text) => parseAddress(text).key)
    const lookupds = addressesIn('lookupd', lookupd).map((text) => parseLookupdAddress(text))
    if (addresses.length + lookupds.length === 0) {
      throw new OptionError(['either nsqd or lookupd is required'])
    }
    const reporter = new Reporter<ProducerPoolEvents>(this, settings.logger)
    const wake = (): void => this.#queue.wake()
    this.#nodes = new PoolNodes(addresses, lookupds, settings, {
      addLink: (address) => this.#queue.addLink(address),
      onChange: wake,
      onError: (error) => {
        this.#queue.lastError = error
        reporter.error(error)
      },
    })
    const waitsForPartitions = WAITS_FOR_PARTITIONS in options
    this.#router = new PoolRouter(settings, this.#nodes, wake, waitsForPartitions)
    // nsqd refuses jobs that this pool would spread over the logs of several nodes.
    const hasSeveralNodes = (): boolean =>
      settings.declaredOnly === 'jobs' && this.#nodes.links.length > 1
    const ofLinks = { ...settings, hasSeveralNodes }
    this.#queue = new SendQueue(ofLinks, reporter, this.#router)
    this.#json = new JsonCalls(this.#queue, tracedCalls(this.#queue, undefined))
    this.#nodes.start()
  }

  /** All known nsqd, and whether each is connected. */
  get nodes(): { readonly address: string; readonly isConnected: boolean }[] {
    return this.#nodes.links.map(({ address, state }) => ({
      address,
      isConnected: state === 'connected',
    }))
  }

  /** Replaces the one nsqd of a pool without nsqlookupd. @internal */
  moveTo(nsqd: string): void {
    this.#nodes.moveTo(nsqd)
  }

  /** Whether an acknowledgement has shown that the topic is partitioned. @internal */
  isPartitioned(topic: string): boolean {
    return this.#router.isPartitioned(topic)
  }

  /** Counters over all nsqd. A message that is retried counts once. */
  get stats(): ProducerStats {
    return this.#queue.stats
  }

  /**
   * Publishes one message to one of the nsqd. Like {@link Producer.publish}, but a retryable
   * failure is retried: on the other nsqd or, for a message with a key or id, once on the nsqd that
   * owns the key. Waits up to `queueTimeoutMs` for a connection.
   */
  publish(topic: string, body: Body, options?: PublishOptions): Promise<void> {
    const refusal = !isUsualCall(arguments.length - 3, options) && refusalOf('publish', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publish(topic, body, options)
  }

  /**
   * Publishes one message to one of the nsqd, and resolves with its id. As
   * {@link Producer.publishForId}, with the pool's failover.
   */
  publishForId(topic: string, body: Body, options?: PublishOptions): Promise<string | undefined> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishForId', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publishForId(topic, body, options)
  }

  /**
   * Publishes messages in one MPUB to one of the nsqd. As {@link Producer.publishMany}, with the
   * pool's failover.
   */
  publishMany(topic: string, bodies: readonly Body[], options?: PublishManyOptions): Promise<void> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishMany', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publishMany(topic, bodies, options)
  }

  /**
   * Publishes a deferred message to one of the nsqd. As {@link Producer.publishDeferred}, with the
   * pool's failover.
   */
  publishDeferred(
    topic: string,
    body: Body,
    delayMs: number | TemporalDuration,
    options?: PublishOptions,
  ): Promise<void> {
    const refusal =
      !isUsualCall(arguments.length - 4, options) && refusalOf('publishDeferred', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publishDeferred(topic, body, delayMs, options)
  }

  /**
   * Publishes a value as JSON to one of the nsqd. As {@link Producer.publishJson}, with the pool's
   * failover.
   */
  publishJson<Input = unknown>(
    topic: string | TypedTopic<Input, unknown>,
    value: NoInfer<Input>,
    options?: PublishOptions,
  ): Promise<void> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishJson', arguments)
    if (refusal) return refusal
    return this.#json.publish(topic, value, options)
  }

  /**
   * Publishes a value as JSON to one of the nsqd, and resolves with the message's id. As
   * {@link Producer.publishJsonForId}, with the pool's failover.
   */
  publishJsonForId<Input = unknown>(
    topic: string | TypedTopic<Input, unknown>,
    value: NoInfer<Input>,
    options?: PublishOptions,
  ): Promise<string | undefined> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishJsonForId', arguments)
    if (refusal) return refusal
    return this.#json.publishForId(topic, value, options)
  }

  /**
   * Publishes values as JSON in one MPUB to one of the nsqd. As {@link Producer.publishManyJson},
   * with the pool's failover.
   */
  publishManyJson<Input = unknown>(
    topic: string | TypedTopic<Input, unknown>,
    values: readonly NoInfer<Input>[],
    options?: PublishManyOptions,
  ): Promise<void> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishManyJson', arguments)
    if (refusal) return refusal
    return this.#json.publishMany(topic, values, options)
  }

  /** Resolves when everything published so far has settled. */
  flush(): Promise<void> {
    return this.#json.flush()
  }

  /**
   * Closes the pool, as {@link Producer.close} closes a producer. Pending publishes still fail over
   * while it waits.
   */
  close(): Promise<void> {
    return this.#json.close()
  }

  /** Calls {@link close} at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
