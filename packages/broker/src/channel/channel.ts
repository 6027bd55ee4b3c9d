// Hot: `respond` runs for every FIN.

import type { ChannelName } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import { CHANNEL_DEFAULTS } from '../settings/overrides.ts'
import type { ChannelValues } from '../settings/table.ts'
import { ChannelFull, type LeaseOutcome, type ResponseOutcome } from '../window/outcomes.ts'
import type { ChannelLog } from './channel-log.ts'
import type { ConsumerChannel } from './consumers/consumer-channel.ts'
import { type Subscriber, totalInFlight } from './consumers/subscriber.ts'
import { Isolation } from './delivery/isolation.ts'
import { Throttle } from './rate/throttle.ts'
import type { ChannelContext, ChannelTopic } from './host.ts'
import { type LogOwner, NoChannel } from './log-owner.ts'
import type { AnyOutcome, AnyResponse, LeaseResponse, PlainResponse } from './responses/verbs.ts'
import { Sources } from './sources/sources.ts'
import { LatencyWindow } from './stats/latency-window.ts'
import { addStats, type ChannelStats } from './stats/stats.ts'

/**
 * The channel that consumers subscribe to. A topic has one for each name, which owns the
 * subscribers, the settings, the pause and the rate limit.
 *
 * It knows no message. Those are in its {@link logs}, one for each part of the topic, or in
 * partitions that other nodes lead. See docs/dev/delivery.md.
 */
export class Channel implements ConsumerChannel, LogOwner {
  readonly name: ChannelName
  readonly isEphemeral: boolean
  /** The channel's position in the node's own log, which exists for as long as the channel does. */
  readonly own: ChannelLog
  readonly sources: Sources
  /**
   * The consumers on this node. A consumer on another node fetches from a single log, and is listed
   * in that log's `remoteConsumers`.
   */
  readonly subscribers: Subscriber[] = []
  readonly throttle: Throttle
  readonly isolation = new Isolation()
  /** The recent times from publish to FIN; undefined if latency statistics are disabled. */
  readonly latency: LatencyWindow | undefined
  /** The effective settings. */
  settings: ChannelValues = CHANNEL_DEFAULTS
  isPaused = false
  /** Whether the consumer that left last was disconnected by nsqd for not responding. */
  hasDroppedSilentConsumer = false
  /**
   * Whether the channel is scheduled for dispatch at the end of this turn. Only `Turn` sets this
   * flag.
   */
  isDirty = false
  readonly #topic: ChannelTopic
  readonly #context: ChannelContext

  /** @param own a new log, to which no settings or checkpoint have been applied yet. */
  constructor(topic: ChannelTopic, own: ChannelLog, context: ChannelContext) {
    this.name = own.name
    this.isEphemeral = own.isEphemeral
    this.own = own
    this.sources = new Sources(own, this.subscribers)
    this.throttle = new Throttle({ topic: topic.name, channel: own.name }, context, {
      onRoom: () => own.requestTurn(),
      onQuotaUsed: () => own.checkpoints.markChanged(),
      onTimedPause: () => {
        for (const log of this.logs) log.onTimedPause()
      },
    })
    const { latencyWindowMs } = context.limits
    if (latencyWindowMs !== undefined)
      this.latency = new LatencyWindow(context.clock, latencyWindowMs)
    this.#topic = topic
    this.#context = context
    own.channel = this
  }

  /** Whether the channel has been deleted, or its topic closed. */
  get isExiting(): boolean {
    return this.own.isExiting
  }

  get maxDelayMs(): number {
    return this.#topic.own.maxDelayMs
  }

  // ---- Logs -----------------------------------------------------------------------------------------------------

  /** The channel's position in each part of the topic, starting with {@link own}. */
  get logs(): readonly ChannelLog[] {
    return this.sources.logs
  }

  /** Delivers from another log too. The channel's settings and pause replace those of the log. */
  addLog(log: ChannelLog): void {
    assert(
      log.name === this.name && log.channel !== this,
      'a log joins the channel of its name once',
    )
    log.channel = this
    this.#applyTo(log)
    if (log.storedUsage !== undefined) this.throttle.takeOver(log.storedUsage)
    log.storedUsage = undefined
    if (this.throttle.isInTimedPause) log.onTimedPause()
    this.sources.addLog(log)
    if (log.sharedSeed !== undefined) this.apply(this.settings)
    log.requestTurn()
  }

  /** Stops delivering from a log, and requeues its messages in flight. */
  removeLog(log: ChannelLog): void {
    assert(log !== this.own, "a channel keeps the node's own log")
    if (log.channel !== this) return
    log.storedUsage = log.quota?.usage
    this.sources.removeLog(log)
    log.channel = new NoChannel(log, this.isPaused)
    // Keep the removed log's counts, because the channel's totals must never decrease.
    this.own.depth.counts.add(log.depth.counts)
    // The requeued messages no longer take up the subscribers' capacity.
    for (const subscriber of this.subscribers) this.ready(subscriber)
  }

  // ---- Subscribers ----------------------------------------------------------------------------------------------

  subscribe(subscriber: Subscriber): void {
    const limit = this.#context.limits.maxChannelConsumers
    if (limit > 0 && this.subscribers.length >= limit) {
      throw new ChannelFull(`exceeds limit of ${limit}`)
    }
    this.subscribers.push(subscriber)
    this.sources.subscribe(subscriber)
  }

  unsubscribe(subscriber: Subscriber): void {
    const at = this.subscribers.indexOf(subscriber)
    if (at === -1) return
    this.subscribers.splice(at, 1)
    this.hasDroppedSilentConsumer = subscriber.isSilent === true
    this.sources.unsubscribe(subscriber, totalInFlight(subscriber))
    this.deleteIfAbandoned()
  }

  /** Deletes an ephemeral channel that has no consumer on any node. */
  deleteIfAbandoned(): void {
    if (this.subscribers.length > 0 || !this.isEphemeral || this.isExiting) return
    if (this.logs.some((log) => log.remoteConsumers !== undefined)) return
    this.#topic.deleteChannel(this.name)
  }

  ready(subscriber: Subscriber): void {
    // Telling one log is enough. That log requests a turn, in which every source is offered every
    // subscriber.
    this.own.ready(subscriber)
  }

  /** Dispatches messages to the ready subscribers. Runs once per turn, after the commit. */
  dispatch(): void {
    if (this.sources.isSingle && this.own.remoteConsumers === undefined) this.own.dispatch()
    else this.sources.dispatch(this.settings.priorities)
  }

  /**
   * Applies a consumer's response in whichever source has the message. Responses from sessions,
   * HTTP requests and other nodes' lease calls come through here. Two kinds go straight to a log
   * instead: a run of FINs for leases in the node's own log (`Leases.finishRun`), and a response by
   * id from a consumer on another node.
   *
   * @param by the subscriber that has sent the response. A response to a lease needs no subscriber.
   * @param source has the message's id or lease at `offset`, and is borrowed for the call.
   */
  respond(by: Subscriber, source: Buffer, offset: number, response: PlainResponse): ResponseOutcome
  respond(
    by: Subscriber | undefined,
    source: Buffer,
    offset: number,
    response: LeaseResponse,
  ): LeaseOutcome
  respond(
    by: Subscriber | undefined,
    source: Buffer,
    offset: number,
    response: AnyResponse,
  ): AnyOutcome {
    if (this.sources.isSingle) return this.own.respond(by, source, offset, response)
    return this.sources.respond(by, source, offset, response)
  }

  // ---- State ----------------------------------------------------------------------------------------------------

  /** Applies new effective settings. */
  apply(settings: ChannelValues): void {
    this.settings = settings
    this.throttle.apply(settings)
    for (const log of this.logs) this.#applyTo(log)
    this.sources.linkKeys()
  }

  /**
   * Applies the settings to a log. The logs compare keys by their hashes, so all must use the same
   * seed: the one that they share with other nodes, or else that of the node's own log.
   */
  #applyTo(log: ChannelLog): void {
    const shared = this.logs.find(({ sharedSeed }) => sharedSeed !== undefined)?.sharedSeed
    log.apply(this.settings, shared ?? this.own.scheduler?.seed)
  }

  /** Pauses or unpauses the channel. Each log stores the pause in its next checkpoint. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    for (const log of this.logs) log.onPauseChanged()
  }

  /** The channel's statistics, summed over its logs. */
  stats(): ChannelStats {
    return this.logs.map((log) => log.depth.stats()).reduce(addStats)
  }
}
