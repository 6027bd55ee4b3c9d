import type { ResponseOutcome, RequeueKind } from '../../window/outcomes.ts'
import { Channel } from '../channel-log.ts'
import type { Counterparts } from '../counterparts.ts'
import { addStats, type ChannelStats } from '../stats/stats.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import { AdoptedFirst } from './adopted-first.ts'
import type { RemoteSource } from './remote.ts'
import { SubscriberProxy } from './subscriber-proxy.ts'

/**
 * Joins one of the node's own channels with the same-named channels of adopted logs and partitions, so that they share
 * subscribers. Each keeps its own log, window and deadlines. Only dispatch is coordinated. Partitions that other nodes lead
 * take their turns too.
 */
export class JoinedChannel implements Counterparts<Channel> {
  isDirty = false
  readonly #own: Channel
  /** For each joined channel, the proxy of each subscriber. */
  readonly #adopted = new Map<Channel, Map<Subscriber, SubscriberProxy>>()
  /** Round-robin order. A channel that has delivered moves to the end, so that a long backlog cannot starve the others. */
  readonly #order: (Channel | RemoteSource)[]
  /** Oldest first, which is the order of the responses to a message that two leaders have delivered. */
  readonly #remotes: RemoteSource[] = []
  readonly #adoptedFirst: AdoptedFirst

  constructor(own: Channel) {
    this.#own = own
    this.#order = [own]
    this.#adoptedFirst = new AdoptedFirst(own)
    own.setJoined(this)
  }

  get others(): Iterable<Channel> {
    return this.#adopted.keys()
  }

  add(channel: Channel): void {
    const proxies = new Map<Subscriber, SubscriberProxy>()
    this.#adopted.set(channel, proxies)
    this.#order.push(channel)
    channel.follow(this.#own)
    this.#linkKeys()
    for (const subscriber of this.#own.subscribers) attach(subscriber, channel, proxies)
  }

  addRemote(source: RemoteSource): void {
    this.#remotes.push(source)
    this.#order.push(source)
  }

  removeRemote(source: RemoteSource): void {
    this.#remotes.splice(this.#remotes.indexOf(source), 1)
    this.#order.splice(this.#order.indexOf(source), 1)
    this.endIfAlone()
  }

  endIfAlone(): void {
    if (this.#order.length > 1 || this.#own.remoteConsumers !== undefined) return
    this.#own.setJoined(undefined)
  }

  get remoteInFlightCount(): number {
    return this.#remotes.reduce((sum, source) => sum + source.inFlightCount, 0)
  }

  applySettings(): void {
    for (const channel of this.others) channel.follow(this.#own)
    this.#linkKeys()
  }

  #linkKeys(): void {
    this.#adoptedFirst.link([...this.others].filter(({ traits }) => traits.precedesOwn))
    const fair = this.#order
      .filter((one) => one instanceof Channel)
      .filter(({ settings }) => settings.fairBy !== 'off')
    const lanes = fair.map(({ scheduler }) => scheduler!.index.lanes)
    for (const [i, channel] of fair.entries()) {
      lanes[i]!.setPeers(lanes)
      // Otherwise one log could take every slot that a key at its limit frees.
      lanes[i]!.onPeerFreed = () => this.#moveToEnd(channel)
    }
  }

  #moveToEnd(channel: Channel | RemoteSource): void {
    this.#order.push(...this.#order.splice(this.#order.indexOf(channel), 1))
  }

  /** Detaches a channel and requeues its messages in flight. */
  remove(channel: Channel): void {
    const proxies = this.#adopted.get(channel)
    if (proxies === undefined) return
    this.#adopted.delete(channel)
    this.#order.splice(this.#order.indexOf(channel), 1)
    this.#linkKeys()
    channel.unfollow(this.#own, proxies.values())
    this.endIfAlone()
  }

  subscribe(subscriber: Subscriber): void {
    for (const [channel, proxies] of this.#adopted) attach(subscriber, channel, proxies)
  }

  unsubscribe(subscriber: Subscriber, inFlight: number): void {
    for (const [channel, proxies] of this.#adopted) {
      const proxy = proxies.get(subscriber)
      proxies.delete(subscriber)
      if (proxy !== undefined) channel.unsubscribe(proxy, inFlight)
    }
    for (const remote of this.#remotes) remote.unsubscribe(subscriber, inFlight)
  }

  proxyOf(channel: Channel, subscriber: Subscriber): Subscriber | undefined {
    return this.#adopted.get(channel)?.get(subscriber)
  }

  addStatsTo(own: ChannelStats): ChannelStats {
    return [...this.others].reduce((sum, adopted) => addStats(sum, adopted.stats()), own)
  }

  dispatch(): void {
    for (const channel of this.#own.settings.priorities
      ? this.#byPriority()
      : this.#order.slice()) {
      let hasDelivered = true
      try {
        hasDelivered = channel instanceof Channel ? dispatchLocal(channel) : channel.dispatch()
      } finally {
        // A channel that threw also moves to the end.
        if (hasDelivered) this.#moveToEnd(channel)
      }
    }
    this.#adoptedFirst.update()
  }

  /** The round-robin order, in which this node's logs have swapped places by their next priority. */
  #byPriority(): (Channel | RemoteSource)[] {
    const local = this.#order
      .filter((one) => one instanceof Channel)
      .toSorted(
        (a, b) =>
          Number(nextPriorityOf(a) > nextPriorityOf(b)) -
          Number(nextPriorityOf(a) < nextPriorityOf(b)),
      )
    return this.#order.map((one) => (one instanceof Channel ? local.shift()! : one))
  }

  // ---- Responses: undefined if no adopted channel has the message in flight -------------------------------------
  //
  // The adopted channels are tried first. If the node's own log was restored from a backup of an adopted log, it still
  // accepts that log's id prefix, but has different messages under the same sequence numbers.

  finish(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome | undefined {
    const outcome = this.#respond(subscriber, (channel, proxy) =>
      channel.finish(proxy, source, offset),
    )
    if (outcome === 'done') return outcome
    for (const remote of this.#remotes) if (remote.finish(subscriber, source, offset)) return 'done'
    return outcome
  }

  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind,
  ): ResponseOutcome | undefined {
    const outcome = this.#respond(subscriber, (channel, proxy) =>
      channel.requeue(proxy, source, offset, delayMs, kind),
    )
    if (outcome === 'done') return outcome
    for (const remote of this.#remotes) {
      if (remote.requeue(subscriber, source, offset, delayMs, kind)) return 'done'
    }
    return outcome
  }

  touch(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome | undefined {
    let outcome = this.#respond(subscriber, (channel, proxy) =>
      channel.touch(proxy, source, offset),
    )
    // After a failover, the subscriber may have the message from both leaders.
    for (const remote of this.#remotes)
      if (remote.touch(subscriber, source, offset)) outcome = 'done'
    return outcome
  }

  #respond(
    subscriber: Subscriber,
    respond: (channel: Channel, proxy: SubscriberProxy) => ResponseOutcome,
  ): ResponseOutcome | undefined {
    let outcome: ResponseOutcome | undefined
    for (const [channel, proxies] of this.#adopted) {
      const proxy = proxies.get(subscriber)
      const found = proxy === undefined ? 'not in flight' : respond(channel, proxy)
      if (found === 'done') return found
      if (found === 'not owned') outcome = found
    }
    return outcome
  }
}

function nextPriorityOf({ scheduler }: Channel): number {
  return scheduler!.index.lanes.nextPriority
}

/** Returns whether it has delivered. */
function dispatchLocal(channel: Channel): boolean {
  const before = channel.inFlightCount
  channel.listReady()
  channel.dispatch()
  const count = Math.max(channel.inFlightCount - before, 0)
  channel.remoteConsumers?.dispatched(count)
  return count > 0
}

function attach(
  subscriber: Subscriber,
  channel: Channel,
  proxies: Map<Subscriber, SubscriberProxy>,
): void {
  const proxy = new SubscriberProxy(subscriber)
  channel.subscribe(proxy)
  proxies.set(subscriber, proxy)
}
