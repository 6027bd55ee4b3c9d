// Hot: runs for every fetch and every response from another node.

import { isDeepStrictEqual } from 'node:util'

import {
  type Channel,
  type ConsumerSummary,
  doAll,
  FINISH,
  isDeadLetterTopic,
  parsePosition,
  PublishFailure,
  resolvePosition,
  SettingsError,
  sourceOfDeadLetters,
  type Topic,
  type TopicPart,
  TOUCH,
} from '@tsq/broker'
import { isEphemeralName, MESSAGE_ID_BYTES, readSequence } from '@tsq/protocol'

import { allowedIn, type Settings } from '../catalog/changes.ts'
import { FormerDeliveries } from './former-deliveries.ts'
import type { Moved } from '../exchange/lease-formats.ts'
import { MovedMessages } from '../leases/moved-messages.ts'
import type { EarlierLogs } from './earlier-logs.ts'
import { Offers, type OfferTaker } from './offers.ts'
import {
  type ConsumerRecord,
  type Fetch,
  type Messages,
  NO_OFFER,
  type Offer,
  REFRESH_MS,
  SLOW_FETCH_MS,
  type Watch,
} from '../exchange/records.ts'
import type { RelayContext } from './remote-partition.ts'
import { RemoteSubscriber } from './remote-subscriber.ts'

/** A watch ends unless it is repeated within this time. */
const EXPIRY_MS = 3 * REFRESH_MS
const NO_CONSUMERS: ConsumerSummary = { count: 0, hasRoom: false, isWorking: false }

export interface WatchContext extends RelayContext {
  readonly earlierLogs: EarlierLogs
  nextSubscriberId(): number
}

/** On a leader: one relay's watch, and those of its consumers that have fetched. */
export class ServedWatch implements OfferTaker {
  /** Undefined while this node does not serve the channel. */
  offers: Offers | undefined
  /** Set once this node has handed the shard over with messages in flight. */
  former: FormerDeliveries | undefined
  readonly #context: WatchContext
  readonly #node: string
  readonly #id: number
  /** The relay's consumers, by their ids there. */
  readonly #subscribers = new Map<number, RemoteSubscriber>()
  /** The relay's last request; undefined once the watch has ended. */
  #watch: Watch | undefined
  #untilMs = 0
  /** The watched channel. If it is ephemeral, the watch keeps it from being deleted. */
  #kept: { readonly topic: Topic; readonly channel: Channel } | undefined
  /** The relay's overrides of an ephemeral channel, as they were last applied. */
  #settings: Settings = {}
  /** Whether the relay has an open offer. It needs no other then, since each fetch updates it. */
  #hasOffer = false

  constructor(context: WatchContext, node: string, id: number) {
    this.#context = context
    this.#node = node
    this.#id = id
  }

  get summary(): ConsumerSummary {
    return this.#watch ?? NO_CONSUMERS
  }

  get isOver(): boolean {
    return this.#watch === undefined && this.#subscribers.size === 0 && this.former === undefined
  }

  renew(watch: Watch): void {
    this.#watch = watch.count > 0 ? watch : undefined
    this.#untilMs = this.#context.broker.clock.now() + EXPIRY_MS
    // The last offer may have been lost, so send it again.
    this.#hasOffer = false
    if (watch.count > 0) this.#context.shards.prioritize(watch.topic, 'consumer')
    this.update()
    this.offers?.dispatched(0)
  }

  /** Begins to offer a log's messages if this watch has waited for it. */
  opened(shard: number, { name }: TopicPart): void {
    if (this.#watch?.shard !== shard || this.#watch.topic !== name) return
    this.update()
    this.offers?.dispatched(0)
  }

  /** Call once a second. The relay's messages stay in flight when its watch has expired. */
  update(): void {
    this.former?.update()
    if (this.former?.count === 0) this.former = undefined
    if (this.#context.broker.clock.now() >= this.#untilMs) this.#watch = undefined
    if (this.#watch !== undefined) {
      this.#attach(this.#watch)
      return
    }
    for (const [consumer, { inFlight }] of this.#subscribers) {
      if (inFlight === 0) this.#release(consumer, 0, true)
    }
    if (!this.isOver) return
    this.detach()
    if (this.#kept?.topic.isExiting === false) this.#kept.channel.deleteIfAbandoned()
  }

  #attach(watch: Watch): void {
    const { broker, signal } = this.#context
    // Only a watch's first attachment creates a durable channel, so that it cannot undo a deletion.
    const isForLetters =
      this.#kept === undefined && watch.shard !== undefined && isDeadLetterTopic(watch.topic)
    if (isForLetters && !signal.aborted) this.#openDeadLetters(watch)
    const topic = broker.find(watch.topic)
    const part = signal.aborted ? undefined : this.#partOf(watch)
    if (part === undefined || topic?.parts.includes(part) !== true) return
    const mayCreate = isForLetters || isEphemeralName(watch.channel)
    const channel =
      topic.channels.get(watch.channel) ?? (mayCreate ? this.#create(topic, watch) : undefined)
    const log = part.channels.get(watch.channel)
    if (channel === undefined || log === undefined) return
    if (channel !== this.#kept?.channel) this.#settings = {}
    if (channel.isEphemeral) this.#takeSettings(topic, watch)
    const known = log.remoteConsumers
    this.#kept = { topic, channel }
    this.offers = known instanceof Offers ? known : new Offers(log)
    this.offers.add(this)
  }

  /** Applies only the relay's changes, so that relays which disagree do not take turns. */
  #takeSettings(topic: Topic, { channel, settings = {} }: Watch): void {
    const before = this.#settings
    if (isDeepStrictEqual(settings, before)) return
    this.#settings = settings
    const removed = Object.fromEntries(Object.keys(before).map((name) => [name, null]))
    const allowed = allowedIn(this.#context.catalog.get(topic.name)?.layout, settings)
    try {
      topic.changeSettings({ ...removed, ...allowed }, channel)
    } catch (error) {
      if (!(error instanceof SettingsError)) throw error
      topic.logger.warn(
        `channel(${channel}): cannot apply the settings of another node - ${error.message}`,
      )
    }
  }

  #partOf({ topic, shard, log }: Watch): TopicPart | undefined {
    const { shards, earlierLogs } = this.#context
    if (shard !== undefined) return shards.led.get(shard)?.find(topic)
    return log === undefined ? undefined : earlierLogs.find(log, topic)
  }

  /** An earlier log has no mandate, so only the time limit of a fetch applies. */
  #mandateLeftMs({ shard }: Watch): number {
    if (shard === undefined) return SLOW_FETCH_MS
    return Math.floor(this.#context.shards.led.get(shard)?.mandateLeftMs ?? 0)
  }

  /** Gives the shard its log of the dead letters before the first one, so that the stream keeps the watched channel. */
  #openDeadLetters(watch: Watch): void {
    const source = sourceOfDeadLetters(this.#context.broker, watch.topic)
    const part = source && this.#partOf({ ...watch, topic: source.topic.name })
    const log = part?.channels.get(source!.channel.name)
    try {
      if (log !== undefined) part!.deadTopic(log)
    } catch (error) {
      // The next update tries again.
      if (!(error instanceof PublishFailure)) throw error
    }
  }

  /** For a channel that does not come from the catalog: an ephemeral one, or one of a dead-letter topic. */
  #create(topic: Topic, { channel, from, fromMs }: Watch): Channel | undefined {
    if (from === undefined) return topic.channel(channel)
    const parsed = parsePosition(from, this.#context.broker.clock.wallMs())
    const position = parsed?.kind === 'message' ? { ...parsed, publishedMs: fromMs } : parsed
    const start = position && doAll(resolvePosition(topic, position))
    return start && topic.channel(channel, start)
  }

  detach(): void {
    for (const consumer of this.#subscribers.keys()) this.#release(consumer, 0, true)
    this.offers?.delete(this)
    this.offers = undefined
  }

  /** Keeps what the relay's consumers have in flight from a log, if this watch is on it. */
  handOver(part: TopicPart): void {
    const { holders, peers, queueOf } = this.#context
    const log = this.offers?.log
    if (log === undefined || log.isEphemeral) return
    if (part.channels.get(log.name) !== log) return
    const context = holders.contextOf(this.#kept!.topic, this.#kept!.channel)
    const relay = peers.find(this.#node)
    for (const [consumer, subscriber] of this.#subscribers) {
      const moved = unacceptedLeases(part, subscriber) ?? holders.convert(part, log, subscriber)
      if (moved.sequences.length === 0) continue
      this.former ??= new FormerDeliveries()
      this.former.add(consumer, subscriber, new MovedMessages(context, subscriber, moved))
      if (relay !== undefined) {
        queueOf(this.#node).send('moved', this.#id, { consumer, moved })
      }
    }
  }

  #release(consumer: number, inFlight: number, isInterrupted: boolean): void {
    this.offers!.log.release(this.#subscribers.get(consumer)!, inFlight, isInterrupted)
    this.#subscribers.delete(consumer)
  }

  offer(offer: Offer): void {
    if (this.#hasOffer || this.#watch === undefined) return
    this.#hasOffer = true
    this.#context.queueOf(this.#node).send('offer', this.#id, offer)
  }

  fetch(fetch: Fetch): void {
    const { offers } = this
    if (offers === undefined || this.#watch === undefined || !offers.isOpenTo(this)) {
      this.decline(fetch)
      return
    }
    const context = this.#context
    const subscriber =
      this.#subscribers.get(fetch.consumer) ??
      new RemoteSubscriber(context.nextSubscriberId(), offers.log, fetch)
    this.#subscribers.set(fetch.consumer, subscriber)
    subscriber.setTimeout(fetch)
    const { count, runs } = subscriber.fetch(fetch, context.broker.clock.now())
    const mandateMs = this.#mandateLeftMs(this.#watch)
    const current = offers.offerFor(this)
    // Repeating an offer that came to nothing would make the relay spin. The channel's next turn renews it.
    const next = count > 0 || current.isSuspect !== fetch.takesSuspect ? current : NO_OFFER
    const hasHeld = (count > 0 && (offers.log.scheduler?.heldCount ?? 0) > 0) || undefined
    this.#answer(fetch, { count, mandateMs, token: subscriber.token, hasHeld, next }, runs)
  }

  /** Answers a fetch without messages. */
  decline(fetch: Fetch): void {
    const next = this.#watch && this.offers?.offerFor(this)
    this.#answer(fetch, { count: 0, mandateMs: 0, next: next ?? NO_OFFER }, [])
  }

  #answer(
    { consumer, fetch }: Fetch,
    result: Omit<Messages, 'consumer' | 'fetch'>,
    runs: Buffer[],
  ): void {
    this.#hasOffer = result.next.count > 0
    this.#context
      .queueOf(this.#node)
      .send('messages', this.#id, { consumer, fetch, ...result }, runs)
  }

  /** As from a local consumer, a response to a message that is no longer in flight has no effect. */
  apply(record: ConsumerRecord): void {
    const { kind, body, payload } = record
    this.former?.apply(record)
    const subscriber = this.#subscribers.get(body.consumer)
    if (subscriber === undefined) return
    const { log } = this.offers!
    switch (kind) {
      case 'accept':
        subscriber.accept(body.fetch, body.count)
        break
      case 'finish':
        for (let at = 0; at < payload.length; at += MESSAGE_ID_BYTES)
          log.respond(subscriber, payload, at, FINISH)
        break
      case 'requeue':
        log.respond(subscriber, payload, 0, {
          verb: 'requeue',
          delayMs: body.delayMs,
          how: body.how,
        })
        break
      case 'touch':
        log.respond(subscriber, payload, 0, TOUCH)
        break
      case 'leave':
        subscriber.isSilent = body.isSilent === true
        subscriber.isClosing = body.isClosing === true
        this.#release(body.consumer, body.inFlight, body.isInterrupted)
        break
      case 'took':
        break
    }
  }
}

/**
 * The leases of a consumer's last fetch, which the relay may yet give back. Its other leases need
 * nothing from this node. Undefined for a plain consumer.
 */
function unacceptedLeases(part: TopicPart, subscriber: RemoteSubscriber): Moved | undefined {
  const { holder, token = 0 } = subscriber
  if (holder === undefined) return undefined
  const prefixes = [...part.idPrefixes]
  const sequences: number[] = []
  subscriber.forEachUnaccepted((run, at) => sequences.push(readSequence(run, at, prefixes, 0)))
  return { holder, token, prefixes, sequences }
}
