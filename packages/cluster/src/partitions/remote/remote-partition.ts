// Hot: `dispatch` runs in every turn of a partitioned topic's channel.

import {
  type Broker,
  type Channel,
  isIdle,
  type RemoteSource,
  type RequeueKind,
  type Subscriber,
  summarize,
  type Topic,
} from '@tsq/broker'

import type { Moved } from '../exchange/lease-formats.ts'
import type { Holders } from '../leases/holders.ts'
import type { RemoteLeases } from '../leases/remote-leases.ts'
import type { RemoteContext } from '../exchange/context.ts'
import { type Messages, type Offer, REFRESH_MS, type Source } from '../exchange/records.ts'
import type { QueueOf, RecordQueue } from '../exchange/record-queue.ts'
import { Subscription, type SubscriptionHost } from './subscription.ts'

export interface RelayContext extends RemoteContext {
  readonly queueOf: QueueOf
  readonly holders: Holders
}

export interface RemoteLog extends Source {
  /** The id of the node that serves the log. */
  readonly node: string
}

export interface Watched extends RemoteLog {
  readonly topic: Topic
  readonly channel: Channel
  readonly from: string | undefined
  readonly fromMs: number | undefined
}

/**
 * On a relay: one channel of a partition, or of an earlier log, that another node serves. The
 * object lasts until the consumers have responded to all messages from that node.
 */
export class RemotePartition implements RemoteSource, SubscriptionHost {
  readonly broker: Broker
  readonly watch: number
  readonly watched: Watched
  readonly #queueOf: QueueOf
  readonly #holders: Holders
  /** The subscriptions, by subscriber id. */
  readonly #subscriptions = new Map<number, Subscription>()
  /** The subscriptions that have FINs to send. */
  readonly #finishing: Subscription[] = []
  /** How many messages of the leader's last offer have not been fetched yet. */
  #offered = 0
  #isSuspect = false
  /**
   * Whether the last fetch left messages that wait for their keys. Each FIN then counts as an offer
   * of one message, so that the next fetch is sent with the FINs instead of a round trip later.
   */
  #hasHeld = false
  #finishedCount = 0
  #isWatching = false
  #refreshAtMs = 0
  /** The index of the subscriber that goes next. */
  #next = 0

  constructor({ broker, queueOf, holders }: RelayContext, watch: number, watched: Watched) {
    this.broker = broker
    this.#queueOf = queueOf
    this.#holders = holders
    this.watch = watch
    this.watched = watched
    watched.channel.sources.addRemote(this)
  }

  get queue(): RecordQueue {
    return this.#queueOf(this.watched.node)
  }

  get inFlightCount(): number {
    let count = 0
    for (const { inFlight } of this.#subscriptions.values()) count += inFlight
    return count
  }

  get suspectCount(): number {
    return this.#isSuspect && this.#offered > 0 ? 1 : 0
  }

  /** Starts, repeats or ends the watch. */
  setWatching(isWatching: boolean): void {
    const nowMs = this.broker.clock.now()
    if (isWatching === this.#isWatching && (!isWatching || nowMs < this.#refreshAtMs)) return
    this.#isWatching = isWatching
    // Refresh on a common schedule, so that all watches share a batch.
    this.#refreshAtMs = nowMs - (nowMs % REFRESH_MS) + REFRESH_MS
    const { topic, channel, shard, log, from, fromMs } = this.watched
    const consumers = summarize(isWatching ? channel.subscribers : [])
    this.queue.send('watch', this.watch, {
      topic: topic.name,
      channel: channel.name,
      shard,
      log,
      from,
      fromMs,
      settings: channel.isEphemeral ? topic.settings.overridesOf(channel.name) : undefined,
      ...consumers,
    })
    if (isWatching) return
    this.#offered = 0
    this.requestTurn()
  }

  onOffer({ count, isSuspect }: Offer): void {
    if (!this.#isWatching) return
    this.#offered = count
    this.#isSuspect = isSuspect
    this.requestTurn()
  }

  onMessages(messages: Messages, frames: Buffer): void {
    this.#subscriptions.get(messages.consumer)?.receive(messages, frames)
    this.onOffer(messages.next)
    this.#hasHeld = messages.hasHeld === true
  }

  /**
   * Called when the leader has handed its shard over. The messages of a plain consumer have become
   * leases, and this node acts as their holder.
   */
  onMoved(consumer: number, moved: Moved): void {
    const { topic, channel } = this.watched
    const subscription = this.#subscriptions.get(consumer)
    if (subscription === undefined) return
    const subscriber = channel.subscribers.find(({ id }) => id === consumer)!
    this.#holders.trackMoved(topic, channel, subscriber, subscription.takeMoved(moved))
  }

  leasesOf(subscriber: Subscriber): RemoteLeases {
    return this.#holders.leasesOf(this.watched.topic, this.watched.channel, subscriber)
  }

  requestTurn(): void {
    this.watched.channel.own.requestTurn()
  }

  dispatch(): boolean {
    // The FINs may wait while the leader has other messages to offer, because no consumer is then
    // waiting for the keys that they free. The FINs can then share a request with the next fetch.
    const mayWait = this.#offered > 0 && !this.#isSuspect
    while (this.#finishing.length > 0) this.#finishing.pop()!.sendFinished(mayWait)
    if (this.#hasHeld && !this.#isSuspect) this.#offered += this.#finishedCount
    this.#finishedCount = 0
    if (this.#offered === 0) return false
    const { subscribers, isolation } = this.watched.channel
    const isSuspect = this.#isSuspect
    const ready: number[] = []
    for (let i = 0; i < subscribers.length && ready.length < this.#offered; i++) {
      const at = (this.#next + i) % subscribers.length
      const subscriber = subscribers[at]!
      if (subscriber.room() <= 0 || this.#subscriptions.get(subscriber.id)?.isFetching === true)
        continue
      if (isSuspect) isolation.drain(subscriber, this)
      if (this.mayDeliverTo(subscriber, isSuspect)) ready.push(at)
    }
    for (const [i, at] of ready.entries()) {
      const subscriber = subscribers[at]!
      const share = Math.min(subscriber.room(), Math.ceil(this.#offered / (ready.length - i)))
      this.#offered -= share
      this.#next = at + 1
      // For a suspect, reserve the subscriber's whole RDY, so that the subscriber gets no other
      // message meanwhile.
      this.#subscriptionOf(subscriber).fetch(isSuspect ? subscriber.room() : share, isSuspect)
    }
    return ready.length > 0
  }

  mayDeliverTo(subscriber: Subscriber, isSuspect: boolean): boolean {
    const { topic, channel } = this.watched
    if (!this.#isWatching || channel.isPaused || !topic.own.gate.isOpen(channel.own)) return false
    return isSuspect ? isIdle(subscriber) : !channel.isolation.isReserved(subscriber)
  }

  deliveredSuspect(subscriber: Subscriber): void {
    this.watched.channel.isolation.reserve(subscriber)
    subscriber.announceSuspect?.()
  }

  #subscriptionOf(subscriber: Subscriber): Subscription {
    const subscription =
      this.#subscriptions.get(subscriber.id) ?? new Subscription(this, subscriber)
    this.#subscriptions.set(subscriber.id, subscription)
    return subscription
  }

  finish({ id }: Subscriber, source: Buffer, offset: number): boolean {
    const subscription = this.#subscriptions.get(id)
    if (subscription?.finish(source, offset) !== true) return false
    if (this.#finishing.at(-1) !== subscription) this.#finishing.push(subscription)
    this.#finishedCount += 1
    return true
  }

  requeue(
    { id }: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind,
  ): boolean {
    return this.#subscriptions.get(id)?.requeue(source, offset, delayMs, kind) === true
  }

  touch({ id }: Subscriber, source: Buffer, offset: number): boolean {
    return this.#subscriptions.get(id)?.touch(source, offset) === true
  }

  unsubscribe({ id }: Subscriber, inFlight: number): void {
    const subscription = this.#subscriptions.get(id)
    // A node that was cut off closes its consumers' connections while their handlers keep running.
    // Do not tell the leader that those consumers have left.
    const isReopening = this.watched.topic.own.isStopping && !this.broker.isStopping
    if (isReopening) subscription?.close()
    else subscription?.leave(inFlight)
    this.#subscriptions.delete(id)
    if (this.watched.channel.subscribers.length === 0) this.setWatching(false)
  }

  close(): void {
    for (const subscription of this.#subscriptions.values()) subscription.close()
    this.watched.channel.sources.removeRemote(this)
  }
}
