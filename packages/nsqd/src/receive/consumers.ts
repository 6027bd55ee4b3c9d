// Consuming over HTTP. See docs/dev/workers.md#consuming-over-http.

import {
  type Channel,
  ChannelFull,
  checkRoomFrom,
  doAll,
  maxOwnRunMs,
  type Position,
  PublishFailure,
  resolvePosition,
  Switchover,
  type Topic,
  TopicFull,
} from '@tsq/broker'
import { HttpError } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import { type HttpClientInfo, HttpConsumer } from './consumer.ts'
import { declareDefaults, lacksDefaults } from './event-defaults.ts'
import type { ReceiveHost } from './host.ts'
import { MAX_CONSUMERS, MAX_WAITING } from './limits.ts'
import { LeaseResponses } from './responses.ts'
import type { Origin } from './tokens.ts'
import { checkMissedStart, type GivenPosition, startOfChannel } from '../positions.ts'

export const RETRY_SOON = { 'Retry-After': '1' }

/** Requests that agree in the first six fields share a consumer. */
export interface ConsumerRequest {
  readonly topic: TopicName
  readonly channel: ChannelName
  readonly leaseMs: number
  readonly host: string
  readonly clientId: string
  /** Empty unless the client has asked to be treated as a worker. */
  readonly workerId: string
  /** Where the channel begins if it has to be created. */
  readonly from: GivenPosition | undefined
  /** Called only for a new consumer. */
  describe(): HttpClientInfo
}

/** A node's HTTP consumers. */
export class HttpConsumers implements Iterable<HttpConsumer> {
  readonly host: ReceiveHost
  readonly responses: LeaseResponses
  /** The requests that wait for messages. */
  waitingCount = 0
  /** Oldest first. */
  readonly #byKey = new Map<string, HttpConsumer>()
  readonly #byId = new Map<number, HttpConsumer>()
  readonly #declaring = new Map<string, Promise<void>>()
  readonly #declaredLate = new WeakSet<HttpConsumer>()
  #isClosed = false

  constructor(host: ReceiveHost) {
    this.host = host
    this.responses = new LeaseResponses(host)
  }

  get size(): number {
    return this.#byId.size
  }

  [Symbol.iterator](): Iterator<HttpConsumer> {
    return this.#byId.values()
  }

  /** The consumer that has received the tokens of this origin, if it is here. */
  find({ topic, channel, consumer: id, node }: Origin): HttpConsumer | undefined {
    const consumer = this.#byId.get(id)
    const own = consumer?.origin
    const isSame = own?.node === node && own.topic === topic && own.channel === channel
    return isSame ? consumer : undefined
  }

  /**
   * Returns the consumer that takes a request. Like SUB, it creates the topic and the channel.
   *
   * @param mayDeclare false once the request has waited, so that it declares its channel at most once.
   * @returns a promise if the channel must be created or declared first. Call again once it resolves.
   * @throws {HttpError}, which the promise also rejects with.
   */
  open(request: ConsumerRequest, mayDeclare: boolean): HttpConsumer | Promise<void> {
    const { topic: topicName, channel, leaseMs, host, clientId, workerId } = request
    const key = `${topicName} ${channel} ${leaseMs} ${host} ${workerId} ${clientId}`
    this.#checkAdmission()
    try {
      const topic = this.host.broker.topicForClient(topicName)
      if (topic.router !== undefined) this.#checkCluster()
      if (!isEphemeralName(channel)) topic.list()
      const isUndeclared =
        mayDeclare && !this.#byKey.has(key) && lacksDefaults(this.host, topicName, channel)
      // A channel with a position is created below, and declared by `declareLate`.
      if (isUndeclared && request.from === undefined) return this.#declare(topicName, channel)
      const hold = topic.holdOfChannel(channel)
      if (hold instanceof Switchover) return hold.ended
      if (hold !== undefined) throw hold
      const from = request.from && startOfChannel(topic, channel, request.from)
      if (from instanceof Promise) return from.catch(refuseStart)
      const creating = topic.router?.ensureChannel(channel, from)
      if (creating !== undefined) return creating.catch(refuse)
      return this.#byKey.get(key) ?? this.#subscribe(key, topic, request, from)
    } catch (error) {
      return refuse(error)
    }
  }

  /** For a consumer that has just been opened with a position, before its first messages. */
  declareLate(
    { topic, channel, from }: ConsumerRequest,
    consumer: HttpConsumer,
  ): Promise<void> | undefined {
    if (from === undefined || this.#declaredLate.has(consumer)) return undefined
    this.#declaredLate.add(consumer)
    return lacksDefaults(this.host, topic, channel) ? this.#declare(topic, channel) : undefined
  }

  /** Workers that start together share one declaration. */
  #declare(topic: TopicName, channel: ChannelName): Promise<void> {
    const key = `${topic} ${channel}`
    return this.#declaring.getOrInsertComputed(key, () =>
      declareDefaults(this.host, topic, channel).finally(() => this.#declaring.delete(key)),
    )
  }

  #checkAdmission(): void {
    if (this.#isClosed) throw new HttpError(503, 'EXITING', RETRY_SOON, 'nsqd is shutting down')
    const limit = Math.min(MAX_WAITING, this.host.maxWaiting())
    if (this.waitingCount < limit) return
    const advice = limit < MAX_WAITING ? 'raise its ulimit -n' : 'add a node'
    const detail = `${limit} requests are waiting on this nsqd; use fewer with a higher max, or ${advice}`
    throw new HttpError(503, 'TOO_MANY_RECEIVES', RETRY_SOON, detail)
  }

  /** Refuses at once where waiting would not help, so that the client tries another node. */
  #checkCluster(): void {
    const reason = this.host.replication?.whyNotDelivering
    if (reason !== undefined) throw new HttpError(503, 'NOT_DELIVERING', RETRY_SOON, reason)
  }

  #subscribe(
    key: string,
    topic: Topic,
    request: ConsumerRequest,
    from: Position | undefined,
  ): HttpConsumer {
    const { broker } = this.host
    const isNew = !topic.channels.has(request.channel)
    const channel = channelOf(topic, request.channel, isNew ? from : undefined)
    if (from !== undefined) checkMissedStart(topic, channel.name, from)
    const id = this.host.nextSubscriberId()
    const consumer = new HttpConsumer({
      broker,
      topic,
      channel,
      origin: { topic: topic.name, channel: channel.name, consumer: id, node: this.host.address() },
      client: request.describe(),
      leaseMs: request.leaseMs,
      isWorker: request.workerId !== '',
      maxOwnRunMs: maxOwnRunMs(this.host.options),
      onWaiting: (change) => void (this.waitingCount += change),
      onClosed: () => {
        this.#byKey.delete(key)
        this.#byId.delete(id)
      },
    })
    if (this.size >= MAX_CONSUMERS) this.#closeOldestIdle()
    this.#byKey.set(key, consumer)
    this.#byId.set(id, consumer)
    topic.subscribed(channel, isNew ? from : undefined)
    return consumer
  }

  #closeOldestIdle(): void {
    for (const consumer of this) {
      if (consumer.isWaiting) continue
      consumer.close()
      return
    }
  }

  /** Ends the waiting requests, and refuses further ones. Responses are still applied. */
  close(): void {
    this.#isClosed = true
    for (const consumer of this) consumer.close()
  }
}

function channelOf(topic: Topic, name: ChannelName, from: Position | undefined): Channel {
  if (from === undefined) return topic.channel(name)
  const start = doAll(resolvePosition(topic, from))
  if (start === undefined) {
    const code = from.kind === 'channel' ? 'CHANNEL_NOT_FOUND' : 'MESSAGE_NOT_FOUND'
    throw new HttpError(404, code, {}, `the ${from.kind} that from names does not exist`)
  }
  checkRoomFrom(topic, name, start)
  return topic.channel(name, start)
}

/** A partitioned topic reports a message that no node has as a local topic does. */
function refuseStart(error: unknown): never {
  if (error instanceof PublishFailure && error.reason === 'other')
    throw new HttpError(404, 'MESSAGE_NOT_FOUND', {}, 'the message that from names does not exist')
  return refuse(error)
}

function refuse(error: unknown): never {
  if (error instanceof ChannelFull) {
    const detail = `the number of consumers ${error.message} (--max-channel-consumers)`
    throw new HttpError(503, 'CHANNEL_FULL', RETRY_SOON, detail)
  }
  if (error instanceof TopicFull) throw new HttpError(400, 'CHANNEL_FULL', {}, error.message)
  if (!(error instanceof PublishFailure)) throw error
  if (error.reason === 'no_topic') throw new HttpError(404, 'TOPIC_NOT_FOUND', {}, error.message)
  throw new HttpError(503, 'NOT_DELIVERING', RETRY_SOON, error.message)
}
