// The public API over a send queue with one nsqd.

import { EventEmitter } from 'node:events'
import { guard, type TemporalDuration } from '@tsq/protocol/calls'
import { addressesIn, checkConstructor } from '../api/constructors.ts'
import { isUsualCall, PRODUCER_API, SIGNAL_OPTION, refusalOf } from '../api/producer-api.ts'
import type { Body } from '../body.ts'
import { addressOf } from '../connection/address.ts'
import type { EmbeddedNsqd } from '../connection/embedded-nsqd.ts'
import type { AuthInfo, ServerInfo } from '../connection/server-info.ts'
import { OptionError } from '../errors.ts'
import { Reporter } from '../reporter.ts'
import type { TypedTopic } from '../schema.ts'
import { JsonCalls } from './calls/json-calls.ts'
import { tracedCalls } from './calls/traced-calls.ts'
import type { ProducerEvents, ProducerStats } from './producer-events.ts'
import { resolveProducerOptions, type GivenProducerOptions } from './producer-options.ts'
import type { PublishManyOptions, PublishOptions } from './publish-options.ts'
import type { SendQueue } from './send-queue.ts'
import { SingleRouter } from './single-router.ts'

/**
 * The options of a {@link Producer}. Only `nsqd` is required. An invalid or unknown option throws
 * {@link OptionError}.
 *
 * @category Producer
 * @interface
 */
export type ProducerOptions = GivenProducerOptions & {
  /** `host:port` of the nsqd, the path of its unix socket, or a broker in this process. */
  readonly nsqd: string | URL | EmbeddedNsqd
}

/**
 * Publishes to one nsqd. It connects on the first publish, reconnects after a lost connection, and
 * queues publishes in the meantime, within the limits of its options.
 *
 * ```ts
 * await using producer = new Producer({ nsqd: '127.0.0.1:4150' })
 * await producer.publish('orders', JSON.stringify({ id: 1 }))
 * ```
 *
 * Publishes to a topic are sent in call order. Every publish settles exactly once. It is sent at
 * most once, with one exception: when nsqd refuses a publish and closes the connection, it has not
 * read the publishes after it, so they are sent again.
 *
 * @category Producer
 */
export class Producer extends EventEmitter<ProducerEvents> implements AsyncDisposable {
  static {
    const methods = { ...PRODUCER_API.methods, connect: [SIGNAL_OPTION], ping: [SIGNAL_OPTION] }
    guard<Producer, EventEmitter>(this.prototype, { ...PRODUCER_API, methods })
  }

  /** The address of the producer's nsqd, in canonical form. */
  readonly address: string
  readonly #router: SingleRouter
  readonly #queue: SendQueue
  readonly #json: JsonCalls

  /**
   * Connects with the first publish, or when {@link connect} is called.
   *
   * @throws {OptionError | ArgumentError} for invalid options or an invalid address.
   */
  constructor(options: ProducerOptions) {
    super({ captureRejections: true })
    checkConstructor('Producer', arguments, "{ nsqd: '127.0.0.1:4150' }")
    const { nsqd, ...given } = options
    const settings = resolveProducerOptions(given)
    const [one, ...others] = addressesIn('nsqd', nsqd ?? [], true)
    if (one === undefined)
      throw new OptionError(["nsqd is required, as in new Producer({ nsqd: '127.0.0.1:4150' })"])
    if (others.length > 0)
      throw new OptionError(['nsqd must be one address; to publish to several, use ProducerPool'])
    this.#router = new SingleRouter(addressOf(one), settings, new Reporter(this, settings.logger))
    this.#queue = this.#router.queue
    this.address = this.#router.address
    this.#json = new JsonCalls(this.#queue, tracedCalls(this.#queue, this.address))
  }

  /** Whether a publish would be sent at once. */
  get isConnected(): boolean {
    return this.#router.link.pipeline !== undefined
  }

  /** What nsqd reported about itself, while connected. */
  get server(): ServerInfo | undefined {
    return this.#router.link.pipeline?.connection.server
  }

  /** nsqd's response to AUTH, while connected and if it required AUTH. */
  get auth(): AuthInfo | undefined {
    return this.#router.link.pipeline?.connection.auth
  }

  /** A snapshot of the producer's counters. */
  get stats(): ProducerStats {
    return this.#queue.stats
  }

  /**
   * Publishes one message. Resolves when nsqd responds `OK`. Publishes from one turn of the event
   * loop are sent together, and settle in order.
   *
   * @param body 1 byte to `maxMessageBytes`; must not change until the promise settles.
   * @throws {ArgumentError} before anything is sent: `ERR_TOPIC_NAME`, `ERR_BODY_EMPTY`,
   *   `ERR_BODY_TYPE`, `ERR_BODY_TOO_BIG`.
   * @throws {ServerError} when nsqd refused it.
   * @throws {OutcomeUnknownError} when the connection was lost after sending: the message may have
   *   been queued.
   * @throws {QueueFullError | QueueTimeoutError | ClosedError | ConnectionError | HandshakeError}
   *   when nothing was sent.
   *
   * Source: NSQ TCP protocol V2, PUB.
   */
  publish(topic: string, body: Body, options?: PublishOptions): Promise<void> {
    const refusal = !isUsualCall(arguments.length - 3, options) && refusalOf('publish', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publish(topic, body, options)
  }

  /**
   * Publishes one message, like {@link publish}. Resolves with the id that nsqd assigned, or with
   * undefined if the topic deduplicates and dropped the message as a duplicate.
   */
  publishForId(topic: string, body: Body, options?: PublishOptions): Promise<string | undefined> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishForId', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publishForId(topic, body, options)
  }

  /**
   * Publishes messages in one MPUB: either all of them or, when nsqd refuses one, none.
   *
   * @param bodies at least one; together, with 4 bytes each, at most `maxBodyBytes`. Each as for
   *   {@link publish}.
   * @throws {ArgumentError} before anything is sent: also `ERR_BATCH_EMPTY`, `ERR_BATCH_TOO_BIG`.
   *   Other errors are those of {@link publish}.
   *
   * Source: NSQ TCP protocol V2, MPUB.
   */
  publishMany(topic: string, bodies: readonly Body[], options?: PublishManyOptions): Promise<void> {
    const refusal =
      !isUsualCall(arguments.length - 3, options) && refusalOf('publishMany', arguments)
    if (refusal) return refusal
    return this.#json.plainCallsFor(topic).publishMany(topic, bodies, options)
  }

  /**
   * Publishes a message that is delivered after `delayMs` at the earliest.
   *
   * @param delayMs a non-negative integer; nsqd refuses more than its `--max-defer-timeout`, an
   *   hour by default.
   * @throws {ArgumentError} before anything is sent: also `ERR_DELAY`. Other errors are those of
   *   {@link publish}.
   *
   * Source: NSQ TCP protocol V2, DPUB.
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
   * Publishes a value as JSON. With a schema, the JSON is validated as a consumer would, and sent
   * without the schema's defaults and transformations, which consumers apply.
   *
   * @throws {ValidationError} before anything is sent, when it does not match the schema.
   * @throws {ArgumentError} `ERR_BODY_TYPE` for a value that has no JSON. Other errors are those of
   *   {@link publish}.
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
   * Publishes a value like {@link publishJson}, and resolves with the message's id, as
   * {@link publishForId} does.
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
   * Publishes values as JSON in one MPUB, each like {@link publishJson}. If one value is invalid,
   * none is sent.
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

  /**
   * Resolves when connected; rejects when the attempt fails. Publishing connects by itself, so this
   * is optional.
   */
  connect(options: Pick<PublishOptions, 'signal'> = {}): Promise<void> {
    return this.#router.connect(options.signal)
  }

  /** Connects if necessary and sends a NOP, to which nsqd does not respond. */
  async ping(options: Pick<PublishOptions, 'signal'> = {}): Promise<void> {
    await this.connect(options)
    this.#router.link.pipeline?.ping()
  }

  /** Resolves when everything published so far has settled. */
  flush(): Promise<void> {
    return this.#json.flush()
  }

  /**
   * Accepts no more publishes, waits up to `closeTimeoutMs` for those that are pending, rejects the
   * rest and closes the connection. Every call returns the same promise, which never rejects.
   */
  close(): Promise<void> {
    return this.#json.close()
  }

  /** Calls {@link close} at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
