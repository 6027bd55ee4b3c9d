// Hot: `dispatched` runs in every turn of a partition's channel that has consumers on other nodes.

import type { ChannelLog, ConsumerSummary, RemoteConsumers, Subscriber } from '@tsq/broker'

import { NO_OFFER, type Offer } from '../exchange/records.ts'

/**
 * Subscribers no longer count as ready once they have been full, or have left messages waiting, at
 * this many ticks and have taken none in between. A message that arrives while they are busy with
 * long jobs is then offered at once.
 */
const STALLED_TICKS = 2
/** Subscribers that have been full, with messages waiting, throughout this many ticks get help from idle consumers elsewhere. */
const BEHIND_TICKS = 2
/** Above this many messages a tick, the limit may be the leader rather than the handlers, and fetches would add to its load. */
const FAST_COUNT = 1_000

export interface OfferTaker {
  readonly summary: ConsumerSummary
  offer(offer: Offer): void
  detach(): void
}

const isReady = ({ readyCount = 0 }: Subscriber): boolean => readyCount > 0
const hasRoom = (subscriber: Subscriber): boolean => subscriber.room() > 0

/** On a leader: decides when one channel of a partition or an earlier log has messages for other nodes. */
export class Offers implements RemoteConsumers {
  readonly log: ChannelLog
  readonly #takers = new Set<OfferTaker>()
  #waitedTicks = 0
  #behindTicks = 0
  /** How many messages this node's subscribers have taken since the last tick. */
  #taken = 0

  constructor(log: ChannelLog) {
    this.log = log
    log.remoteConsumers = this
  }

  add(taker: OfferTaker): void {
    this.#takers.add(taker)
  }

  delete(taker: OfferTaker): void {
    this.#takers.delete(taker)
    if (this.#takers.size === 0) this.log.remoteConsumers = undefined
  }

  #isServedLocally(): boolean {
    return this.#waitedTicks < STALLED_TICKS && this.log.channel.subscribers.some(isReady)
  }

  #isBehind(): boolean {
    return this.log.deliverableCount > 0 && !this.log.channel.subscribers.some(hasRoom)
  }

  isOpenTo({ summary }: OfferTaker): boolean {
    return !this.#isServedLocally() || (this.#behindTicks >= BEHIND_TICKS && summary.hasRoom)
  }

  offerFor(taker: OfferTaker): Offer {
    return this.isOpenTo(taker) ? this.#offer() : NO_OFFER
  }

  #offer(): Offer {
    const count = this.log.deliverableCount
    if (count === 0) return NO_OFFER
    const { suspectCount } = this.log
    return { count: suspectCount || count, isSuspect: suspectCount > 0 }
  }

  get summary(): ConsumerSummary {
    const all = Array.from(this.#takers, ({ summary }) => summary)
    return {
      count: all.reduce((sum, { count }) => sum + count, 0),
      hasRoom: !this.#isServedLocally() && all.some((one) => one.hasRoom),
      isWorking: !this.#isServedLocally() && all.some(({ isWorking }) => isWorking),
    }
  }

  dispatched(count: number): void {
    if (count > 0) this.#waitedTicks = 0
    this.#taken += count
    if (this.#behindTicks > 0 && !this.#isBehind()) this.#behindTicks = 0
    if (this.#isServedLocally() && this.#behindTicks < BEHIND_TICKS) return
    const offer = this.#offer()
    if (offer.count === 0) return
    for (const taker of this.#takers) if (this.isOpenTo(taker)) taker.offer(offer)
  }

  /** Call once a second. */
  tick(): void {
    const isFull = !this.log.channel.subscribers.some(hasRoom)
    if (isFull || this.log.deliverableCount > 0) this.#waitedTicks += 1
    else this.#waitedTicks = 0
    this.#behindTicks = this.#taken <= FAST_COUNT && this.#isBehind() ? this.#behindTicks + 1 : 0
    this.#taken = 0
    this.dispatched(0)
  }

  close(): void {
    for (const taker of this.#takers) taker.detach()
  }
}
