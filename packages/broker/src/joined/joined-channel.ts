import type { AnswerOutcome, RequeueKind } from '../channel/window/answers.ts'
import type { Channel } from '../channel/channel.ts'
import type { Counterparts } from '../channel/counterparts.ts'
import { addStats, type ChannelStats } from '../channel/stats/stats.ts'
import { CHANNEL_DEFAULTS } from '../settings/said.ts'
import type { Subscriber } from '../subscriber.ts'
import type { Pumper } from '../turn.ts'
import { AdoptedFirst } from './adopted-first.ts'
import { StandIn } from './stand-in.ts'

/**
 * Joins one of the node's own channels with the same-named channels of adopted logs and partitions, so that they share
 * subscribers. Each keeps its own log, window and deadlines. Only dispatch is coordinated.
 */
export class JoinedChannel implements Pumper, Counterparts<Channel> {
  isDirty = false
  readonly #own: Channel
  /** For each joined channel, the proxy of each subscriber. */
  readonly #adopted = new Map<Channel, Map<Subscriber, StandIn>>()
  /** Round-robin order. A channel that has delivered moves to the end, so that a long backlog cannot starve the others. */
  readonly #order: Channel[]
  readonly #adoptedFirst: AdoptedFirst

  constructor(own: Channel) {
    this.#own = own
    this.#order = [own]
    this.#adoptedFirst = new AdoptedFirst(own)
    own.pumper = this
  }

  get others(): Iterable<Channel> {
    return this.#adopted.keys()
  }

  add(channel: Channel): void {
    const standIns = new Map<Subscriber, StandIn>()
    this.#adopted.set(channel, standIns)
    this.#order.push(channel)
    channel.pumper = this
    channel.latency = this.#own.latency
    channel.isolation = this.#own.isolation
    this.#applyTo(channel)
    this.#linkOrder()
    for (const subscriber of this.#own.subscribers) seat(subscriber, channel, standIns)
  }

  /** All channels share the settings and the rate limit, except that `max_depth` never drops adopted messages. */
  applySettings(): void {
    for (const channel of this.others) this.#applyTo(channel)
    this.#linkOrder()
  }

  #applyTo(channel: Channel): void {
    const { settings } = this.#own
    const { maxDepth } = channel.isInShard ? settings : CHANNEL_DEFAULTS
    channel.apply({ ...settings, rate: 0, maxDepth })
    channel.rate = this.#own.rate
  }

  /** Adopted messages are older than the node's own. Messages in partitions are not. */
  #linkOrder(): void {
    this.#adoptedFirst.link([...this.others].filter(({ isInShard }) => !isInShard))
  }

  /** Detaches a channel and requeues its messages in flight. */
  remove(channel: Channel): void {
    const standIns = this.#adopted.get(channel)
    if (standIns === undefined) return
    this.#adopted.delete(channel)
    this.#order.splice(this.#order.indexOf(channel), 1)
    channel.pumper = channel
    for (const standIn of standIns.values()) channel.unsubscribe(standIn)
    this.#own.keepCountsOf(channel)
    this.#linkOrder()
    if (this.#adopted.size > 0) return
    this.#own.joined = undefined
    this.#own.pumper = this.#own
  }

  subscribe(subscriber: Subscriber): void {
    for (const [channel, standIns] of this.#adopted) seat(subscriber, channel, standIns)
  }

  unsubscribe(subscriber: Subscriber, inFlight: number): void {
    for (const [channel, standIns] of this.#adopted) {
      const standIn = standIns.get(subscriber)
      standIns.delete(subscriber)
      if (standIn !== undefined) channel.unsubscribe(standIn, inFlight)
    }
  }

  addStatsTo(own: ChannelStats): ChannelStats {
    return [...this.others].reduce((sum, adopted) => addStats(sum, adopted.stats()), own)
  }

  pump(): void {
    for (const channel of this.#order.slice()) {
      const before = channel.inFlightCount
      let hasDelivered = true
      try {
        channel.listReady()
        channel.pump()
        hasDelivered = channel.inFlightCount > before
      } finally {
        // A channel that threw also moves to the end.
        if (hasDelivered) this.#order.push(...this.#order.splice(this.#order.indexOf(channel), 1))
      }
    }
    this.#adoptedFirst.update()
  }

  // ---- Responses: undefined if no adopted channel has the message in flight -------------------------------------
  //
  // The adopted channels are tried first. If the node's own log was restored from a backup of an adopted log, it still
  // accepts that log's id prefix, but has different messages under the same sequence numbers.

  finish(subscriber: Subscriber, source: Buffer, offset: number): AnswerOutcome | undefined {
    return this.#answer(subscriber, (channel, standIn) => channel.finish(standIn, source, offset))
  }

  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind,
  ): AnswerOutcome | undefined {
    return this.#answer(subscriber, (channel, standIn) =>
      channel.requeue(standIn, source, offset, delayMs, kind),
    )
  }

  touch(subscriber: Subscriber, source: Buffer, offset: number): AnswerOutcome | undefined {
    return this.#answer(subscriber, (channel, standIn) => channel.touch(standIn, source, offset))
  }

  #answer(
    subscriber: Subscriber,
    answer: (channel: Channel, standIn: StandIn) => AnswerOutcome,
  ): AnswerOutcome | undefined {
    let outcome: AnswerOutcome | undefined
    for (const [channel, standIns] of this.#adopted) {
      const standIn = standIns.get(subscriber)
      const found = standIn === undefined ? 'not in flight' : answer(channel, standIn)
      if (found === 'done') return found
      if (found === 'not owned') outcome = found
    }
    return outcome
  }
}

function seat(subscriber: Subscriber, channel: Channel, standIns: Map<Subscriber, StandIn>): void {
  const standIn = new StandIn(subscriber)
  channel.subscribe(standIn)
  standIns.set(subscriber, standIn)
}
