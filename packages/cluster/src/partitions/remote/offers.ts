// Hot: `dispatched` runs in every turn of a partition's channel that has consumers on other nodes.

import type { Channel, ConsumerSummary, RemoteConsumers, Subscriber } from '@tsq/broker'

import { NO_OFFER, type Offer } from './records.ts'

/** Subscribers that have left messages waiting at this many ticks, and have taken none in between, no longer count as ready. */
const STALLED_TICKS = 2

export interface OfferTaker {
  readonly summary: ConsumerSummary
  offer(offer: Offer): void
  detach(): void
}

const isReady = ({ readyCount = 0 }: Subscriber): boolean => readyCount > 0

/** On a leader: decides when one channel of a partition has messages for other nodes. */
export class Offers implements RemoteConsumers {
  readonly channel: Channel
  /** The node's own channel, which has its subscribers. It changes when the node reopens its replicated topics. */
  own: Channel
  readonly #takers = new Set<OfferTaker>()
  #waitedTicks = 0

  constructor(own: Channel, channel: Channel) {
    this.own = own
    this.channel = channel
    channel.remoteConsumers = this
  }

  add(taker: OfferTaker): void {
    this.#takers.add(taker)
  }

  delete(taker: OfferTaker): void {
    this.#takers.delete(taker)
    if (this.#takers.size === 0) this.channel.remoteConsumers = undefined
  }

  get isServedLocally(): boolean {
    return this.#waitedTicks < STALLED_TICKS && this.own.subscribers.some(isReady)
  }

  get current(): Offer {
    const count = this.isServedLocally ? 0 : this.channel.deliverableCount
    if (count === 0) return NO_OFFER
    const { suspectCount } = this.channel
    return { count: suspectCount || count, isSuspect: suspectCount > 0 }
  }

  get summary(): ConsumerSummary {
    const all = Array.from(this.#takers, ({ summary }) => summary)
    return {
      count: all.reduce((sum, { count }) => sum + count, 0),
      hasRoom: !this.isServedLocally && all.some(({ hasRoom }) => hasRoom),
      isWorking: !this.isServedLocally && all.some(({ isWorking }) => isWorking),
    }
  }

  dispatched(hasDelivered: boolean): void {
    if (hasDelivered) this.#waitedTicks = 0
    const offer = this.current
    if (offer.count > 0) for (const taker of this.#takers) taker.offer(offer)
  }

  /** Call once a second. */
  tick(): void {
    if (this.channel.deliverableCount > 0) this.#waitedTicks += 1
    this.dispatched(false)
  }

  close(): void {
    for (const taker of this.#takers) taker.detach()
  }
}
