// Hot: runs for every response in a channel with several sources.

import type { ChannelLog } from '../channel-log.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import type { AnyOutcome, AnyResponse } from '../responses/verbs.ts'
import { SubscriberProxy } from './subscriber-proxy.ts'

/**
 * Connects a channel's subscribers to one of its logs on this node.
 *
 * A log keeps its count of a subscriber's messages in the subscriber itself, which saves a lookup
 * per message. Only one log can do that, so every further log gets a proxy for each subscriber.
 */
export class LogSource {
  readonly log: ChannelLog
  readonly #subscribers: readonly Subscriber[]
  readonly #proxies: Map<Subscriber, SubscriberProxy> | undefined

  /** @param subscribers the channel's own list, which the channel keeps up to date. */
  constructor(log: ChannelLog, subscribers: readonly Subscriber[], usesProxies: boolean) {
    this.log = log
    this.#subscribers = subscribers
    this.#proxies = usesProxies ? new Map() : undefined
  }

  /** The object by which the log knows a subscriber, if it does. */
  proxyOf(subscriber: Subscriber): Subscriber | undefined {
    return this.#proxies === undefined ? subscriber : this.#proxies.get(subscriber)
  }

  subscribe(subscriber: Subscriber): void {
    this.#proxies?.set(subscriber, new SubscriberProxy(subscriber))
    const { holder } = subscriber
    if (holder === undefined) return
    // An earlier connection of the holder is half open, and its messages would reach nobody.
    for (const earlier of this.log.leases.subscribe(this.proxyOf(subscriber)!, holder))
      earlier.close()
  }

  /** @param inFlight how many messages the subscriber had in flight, from all sources. */
  unsubscribe(subscriber: Subscriber, inFlight: number): void {
    const proxy = this.proxyOf(subscriber)
    this.#proxies?.delete(subscriber)
    if (proxy !== undefined) this.log.release(proxy, inFlight)
  }

  /** Takes the log's turn. Returns whether it has delivered. */
  dispatch(): boolean {
    const { log } = this
    const before = log.inFlightCount
    // A response in another source may have freed the capacity of any subscriber.
    const subscribers = this.#proxies?.values() ?? this.#subscribers
    for (const subscriber of subscribers) log.offer(subscriber)
    log.dispatch()
    const count = Math.max(log.inFlightCount - before, 0)
    log.remoteConsumers?.dispatched(count)
    return count > 0
  }

  respond(
    by: Subscriber | undefined,
    source: Buffer,
    offset: number,
    response: AnyResponse,
  ): AnyOutcome {
    return this.log.respond(by && this.proxyOf(by), source, offset, response)
  }
}
