// All connections of a consumer: finds nsqd, subscribes at each, and keeps ReadyControl and the
// counters up to date.

import { asError, type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'
import { onAbort } from '../abort.ts'
import { exponentialBackoff, fullJitterBackoff, type BackoffStrategy } from '../backoff.ts'
import type { Address } from '../connection/address.ts'
import { Connection } from '../connection/connection.ts'
import { disconnectChannel } from '../diagnostics.ts'
import { ClosedError, type NsqError, ServerError } from '../errors.ts'
import { loginOf } from '../lookup/login.ts'
import { type LookupRequest, type LookupTarget, lookUpTopic } from '../lookup/lookup.ts'
import { LookupPoller } from '../lookup/lookup-poller.ts'
import type { Reporter } from '../reporter.ts'
import { type Clock, systemClock } from './clock.ts'
import type { ConsumerEvents } from './consumer-events.ts'
import type { ConsumerSettings } from './consumer-options.ts'
import { Holder } from './leases/holder.ts'
import type { Message } from './message.ts'
import { Nodes } from './nodes.ts'
import { lookUpAllNodes, lookUpFirstNodes, Readiness } from './readiness.ts'
import { ReadyControl } from './ready-control.ts'
import { Subscription, type SubscriptionEvents } from './subscription.ts'

/** How long a new consumer may find no nsqd before the program is warned. */
const UNSUBSCRIBED_WARNING_MS = 5_000

export interface SubscriptionsSettings {
  readonly topic: TopicName
  readonly channel: ChannelName
  readonly named: readonly Address[]
  readonly lookupds: readonly URL[]
  readonly options: ConsumerSettings
  /** Whether the user has set no requeue delay, so that the channel's `retry` setting applies. */
  readonly hasDefaultDelay: boolean
  readonly reporter: Reporter<ConsumerEvents>
  /** See `Consumer.waitsForTopic`. */
  waitsForTopic(): boolean
  onSubscribed(msgTimeoutMs: number): void
  onMessage(message: Message): void
  onSettled(message: Message, isFinished: boolean): void
  onLostJob(message: Message): void
  onMaxAttempts(count: number): void
  /** nsqd has confirmed CLS. */
  onDrained(): void
  onDisconnected(): void
  /** @param mayAffectRuns whether a lease was lost, or `max_run_time` has changed. */
  onLeasesChanged(mayAffectRuns: boolean): void
  onBlocked(error: Error, message: Message): void
  isInLoopBody(message: Message): boolean
}

export class Subscriptions {
  readonly nodes: Nodes<Subscription>
  readonly poller: LookupPoller
  readonly ready: ReadyControl
  received = 0
  finished = 0
  requeued = 0
  deadLettered = 0
  /** The clock of an in-memory broker. */
  readonly brokerClock: Clock | undefined
  readonly #settings: SubscriptionsSettings
  readonly #reporter: Reporter<ConsumerEvents>
  readonly #open = new Set<Subscription>()
  /** The nsqd that have been sent the `from` option. */
  readonly #positioned = new Set<string>()
  readonly #events: SubscriptionEvents
  readonly #holder: Holder | undefined
  /** The calls of `ready()` that are waiting. */
  readonly #waiting = new Set<Readiness>()
  #startedAtMs: number | undefined
  /** Set by `ready()` for an ephemeral channel. It then follows the nodes that join, and asks to be disconnected at a gap. */
  #isBroadcast = false
  #reservedForLeases = 0
  #isSuspended = false
  #isClosing = false

  constructor(settings: SubscriptionsSettings) {
    this.#settings = settings
    this.#reporter = settings.reporter
    this.brokerClock = settings.named.find(({ embedded }) => embedded?.clock)?.embedded?.clock
    this.ready = this.#makeReadyControl()
    this.#holder = settings.options.leases ? this.#makeHolder() : undefined
    this.nodes = this.#makeNodes()
    this.poller = this.#makePoller()
    this.#events = this.#makeEvents()
  }

  get size(): number {
    return this.#open.size
  }

  get inFlight(): number {
    let inFlight = this.orphanCount
    for (const subscription of this.#open) inFlight += subscription.inFlight
    return inFlight
  }

  /** The leased messages whose connection has closed. */
  get orphanCount(): number {
    return this.#holder?.orphanCount ?? 0
  }

  /** Whether no connection is open, and no lease needs one. */
  get isDisconnected(): boolean {
    return this.#open.size === 0 && this.#holder?.isEmpty !== false
  }

  /**
   * Whether every nsqd has confirmed CLS and the responses to leases, and only connections that
   * unsettled messages need are still open.
   */
  get isDrained(): boolean {
    if (this.#holder?.unconfirmedCount) return false
    return [...this.#open].every(
      ({ isDrained, inFlight, link }) => isDrained && (inFlight > 0 || link !== undefined),
    )
  }

  /** Stops or resumes deliveries, independently of the program's `pause()`. */
  setSuspended(isSuspended: boolean): void {
    this.#isSuspended = isSuspended
    this.ready.setReserved(isSuspended ? Infinity : this.#reservedForLeases)
  }

  /** Idempotent. */
  start(): void {
    if (this.#startedAtMs !== undefined) return
    this.#startedAtMs = performance.now()
    // onConnectFailed reports failures, and connecting is tried again.
    for (const address of this.#settings.named) this.nodes.add(address).catch(() => {})
    if (this.poller.addresses.length > 0) this.poller.start()
  }

  /** Starts, and resolves when the channel misses no new message. */
  async untilSubscribed(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { topic, channel, options } = this.#settings
    const readiness = new Readiness({
      topic,
      channel,
      request: lookupRequestOf(options),
      filter: options.discoveryFilter,
      subscriptions: this.#open,
      configured: () => this.nodes.configured,
      lookupds: (aborted) => this.poller.targets(aborted),
      connectTo: (addresses) => this.nodes.connectTo(addresses),
    })
    const stopListening = onAbort(signal, () => readiness.abort(signal!.reason))
    this.#isBroadcast = isEphemeralName(channel)
    this.#waiting.add(readiness)
    try {
      this.start()
      await readiness.wait(timeoutMs)
    } finally {
      this.#waiting.delete(readiness)
      stopListening()
    }
  }

  /**
   * Stops connecting and sends CLS to every nsqd. Each connection closes after its last FIN or REQ.
   */
  drain(): void {
    this.#isClosing = true
    for (const readiness of this.#waiting) readiness.abort(new ClosedError('consumer is closed'))
    this.ready.stop()
    this.poller.stop()
    this.#holder?.drain()
    this.nodes.drain()
    for (const subscription of this.#open) subscription.drain()
  }

  flush(): void {
    for (const subscription of this.#open) subscription.flush()
  }

  /** Aborts the handlers of leases. Follow it with {@link abandon}. */
  abortLeases(): void {
    this.#holder?.abort()
  }

  get hasUnansweredLeases(): boolean {
    return this.#holder?.hasUnanswered === true
  }

  /** Stops waiting for messages in flight. */
  abandon(): void {
    this.#holder?.abandon()
    for (const subscription of this.#open) subscription.abandon()
  }

  destroy(): void {
    this.#holder?.stop()
    this.nodes.stop()
    for (const subscription of this.#open) subscription.destroy()
  }

  #makeReadyControl(): ReadyControl {
    const { options } = this.#settings
    const reporter = this.#reporter
    return new ReadyControl(
      this.brokerClock ?? systemClock,
      { ...options, strategy: strategyOf(options, (error) => reporter.error(error)) },
      {
        onBackoff: (level, durationMs) => {
          reporter.logger.warn(`backing off for ${durationMs} ms (level ${level})`)
          reporter.emit('backoff', level, durationMs)
        },
        onResume: () => {
          reporter.logger.info('backoff ended')
          reporter.emit('resume')
        },
      },
    )
  }

  #makeHolder(): Holder {
    const settings = this.#settings
    return new Holder({
      onReserved: (count) => {
        this.#reservedForLeases = count
        this.setSuspended(this.#isSuspended)
      },
      onChange: (mayAffectRuns) => settings.onLeasesChanged(mayAffectRuns),
      onBlocked: (error, message) => settings.onBlocked(error, message),
      onError: (error) => this.#reporter.error(error),
      isInLoopBody: (message) => settings.isInLoopBody(message),
    })
  }

  #makeNodes(): Nodes<Subscription> {
    const { reconnectMinMs, reconnectMaxMs } = this.#settings.options
    return new Nodes<Subscription>({
      reconnectMinMs,
      reconnectMaxMs,
      connect: (address, signal) =>
        this.#connect(address, signal).catch((error: unknown) => {
          for (const readiness of this.#waiting) readiness.onError(asError(error))
          throw error
        }),
      onConnectFailed: (_address, error, isRepeated) =>
        this.#reporter.connectFailed(error, isRepeated),
      needOf: (address) => this.#holder?.needOf(address) ?? 'none',
      onDiscoveredNodeLost: () => this.poller.pollAfterLoss(),
    })
  }

  #makePoller(): LookupPoller {
    const { lookupds, options } = this.#settings
    const request = lookupRequestOf(options)
    return new LookupPoller(lookupds, {
      intervalMs: options.lookupdPollIntervalMs,
      jitter: options.lookupdPollJitter,
      filter: options.discoveryFilter,
      lookUp: (lookupd, signal) => this.#lookUp(lookupd, { ...request, signal }),
      onNodes: (addresses) => {
        this.nodes.setListed(addresses)
        if (addresses.length > 0 || this.#open.size > 0) return
        this.poller.pollSoon()
        this.#warnIfNeverSubscribed()
      },
      onError: (error) => this.#reporter.error(error),
    })
  }

  /** The first channel of a new topic takes its messages, so a consumer must not wait for the topic to appear. */
  #lookUp(lookupd: LookupTarget, request: LookupRequest): Promise<string[]> {
    const { topic, channel } = this.#settings
    if (this.#isBroadcast) return lookUpAllNodes(lookupd, topic, request)
    // After its first subscription, a topic that no node has was deleted, or its nodes are down.
    const createsChannel =
      this.#positioned.size === 0 && !isEphemeralName(channel) && !this.#settings.waitsForTopic()
    return (createsChannel ? lookUpFirstNodes : lookUpTopic)(lookupd, topic, request)
  }

  #warnIfNeverSubscribed(): void {
    const { topic, channel } = this.#settings
    if (this.#positioned.size > 0 || this.#waiting.size > 0 || isEphemeralName(channel)) return
    if (performance.now() - (this.#startedAtMs ?? Infinity) < UNSUBSCRIBED_WARNING_MS) return
    const reason = this.#settings.waitsForTopic()
      ? `no nsqd is known to have the topic, and may miss its first messages; create the channel with "tsq channel create ${topic} ${channel}"`
      : 'no nsqd is known'
    this.#reporter.warnOnce(`${topic}/${channel} is not subscribed, because ${reason}`)
  }

  #makeEvents(): SubscriptionEvents {
    const settings = this.#settings
    const { requeueDelayMs, maxRequeueDelayMs } = settings.options
    return {
      onMessage: (message, from) => {
        this.received++
        this.ready.onMessage(from)
        settings.onMessage(message)
      },
      onRespond: (outcome) => {
        if (outcome === 'success') this.finished++
        else if (outcome === 'dead') this.deadLettered++
        else this.requeued++
        // These two say nothing about the health of the handler.
        if (outcome !== 'unread' && outcome !== 'dead') this.ready.onOutcome(outcome)
      },
      onSettled: (message, from, isFinished) => {
        this.ready.onSettled(from)
        settings.onSettled(message, isFinished)
      },
      onLostJob: (message) => settings.onLostJob(message),
      onMaxAttempts: (count) => settings.onMaxAttempts(count),
      onError: (error) => this.#reporter.error(error),
      onWarning: (text) => this.#reporter.warnOnce(text),
      onDrained: () => settings.onDrained(),
      onClose: (from, error) => this.#onDisconnect(from, error),
      requeueDelayMs: (attempts) => Math.min(requeueDelayMs * attempts, maxRequeueDelayMs),
      hasDefaultDelay: settings.hasDefaultDelay,
      sendsErrors: settings.options.sendHandlerErrors,
      sendsStacks: settings.options.sendStacks,
      requestsHeaders: settings.options.headers || settings.options.tracing !== undefined,
      channelLimits: settings.options.channelLimits,
      holder: this.#holder,
    }
  }

  async #connect(address: Address, signal: AbortSignal): Promise<Subscription> {
    const { topic, channel, options } = this.#settings
    const { logger } = this.#reporter
    // A reconnect recreates an ephemeral channel, which would replay the same history.
    const from = this.#positioned.has(address.key) ? undefined : options.from
    const headers = options.headers || from !== undefined || options.tracing !== undefined
    const identity = this.#holder?.nextConnection(address)
    const holder = identity && { id: identity.holderId.text, connection: identity.number }
    const requested = { ...options, logger, headers, requeueFlags: true, limits: true, holder }
    const connection = await Connection.open(address, requested, signal).catch((error: unknown) => {
      if (error instanceof ClosedError) this.#holder?.forget(address)
      else if (isRefusal(error)) this.#holder?.onConnectionRefused(address)
      throw error
    })
    const subscription = new Subscription(connection, this.#events)
    const report = from !== undefined || this.#waiting.size > 0 ? 'report' : undefined
    await subscription.subscribe(
      topic,
      channel,
      from,
      signal,
      this.#isBroadcast ? 'gapless' : report,
    )
    // From here to `add` nothing may be awaited, or a close in between would be missed.
    subscription.activate(signal)
    this.#open.add(subscription)
    this.#positioned.add(address.key)
    this.#settings.onSubscribed(subscription.msgTimeoutMs)
    if (identity !== undefined && !subscription.holdLeases(identity)) this.#holder!.forget(address)
    this.ready.add(subscription)
    logger.info(`subscribed at ${address.key}`)
    if (subscription.maxRdyCount < this.ready.maxInFlight) {
      const text = `${address.key} limits RDY to ${subscription.maxRdyCount}, less than maxInFlight`
      this.#reporter.warnOnce(`${text} ${this.ready.maxInFlight}`)
    }
    if (subscription.hasMissedStart) {
      this.#reporter.warnOnce(
        `from: '${from}' has no effect, because ${topic}/${channel} was created without it; give it to the declaration or the file that creates the channel. To get the earlier messages now, run "tsq channel seek ${topic} ${channel} ${from}"`,
      )
    }
    for (const readiness of this.#waiting) readiness.onSubscribed()
    this.#reporter.emit('connect', address.key)
    return subscription
  }

  #onDisconnect(subscription: Subscription, error: NsqError | undefined): void {
    const { address } = subscription
    this.#open.delete(subscription)
    // First, so that the share of RDY that its leases use goes to no other connection.
    if (subscription.link !== undefined) this.#holder!.disconnect(subscription.link)
    this.ready.remove(subscription)
    if (disconnectChannel.hasSubscribers) disconnectChannel.publish({ address, error })
    if (error !== undefined && !this.#isClosing) {
      this.#reporter.logger.warn(`disconnected from ${address}: ${error.message}`)
      if (!(error instanceof ServerError)) this.#reporter.error(error)
      const { topic, channel, options } = this.#settings
      // A program that has declared its channel has chosen that setting.
      const hasLongJobs =
        options.autoTouch && options.channelLimits === undefined && subscription.link === undefined
      if (hasLongJobs && subscription.inFlight > 0 && error.code === 'ERR_CONNECTION_LOST') {
        this.#reporter.warnOnce(
          `running messages of ${topic}/${channel} are delivered again, because their connection is lost; a planned restart of tsq's nsqd waits for them if the channel has finish_on_shutdown=yes`,
        )
      }
    }
    this.nodes.onClosed(subscription)
    this.#reporter.emit('disconnect', address, error)
    this.#settings.onDisconnected()
  }
}

function lookupRequestOf(options: ConsumerSettings): LookupRequest {
  return { timeoutMs: options.lookupdPollTimeoutMs, ...loginOf(options) }
}

function isRefusal(error: unknown): boolean {
  return (asError(error).cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}

/**
 * If the user's strategy throws or returns NaN, the error is reported and the default strategy is
 * used.
 */
function strategyOf(options: ConsumerSettings, onError: (error: Error) => void): BackoffStrategy {
  const { backoffStrategy, backoffMultiplierMs } = options
  if (backoffStrategy === 'full_jitter') return fullJitterBackoff(backoffMultiplierMs)
  const exponential = exponentialBackoff(backoffMultiplierMs)
  if (backoffStrategy === 'exponential') return exponential
  return (level) => {
    try {
      const result: unknown = backoffStrategy(level)
      if (!Number.isNaN(Number(result))) return Number(result)
      throw new RangeError(`it returned ${String(result)}`)
    } catch (thrown) {
      const cause = asError(thrown)
      onError(new Error(`backoffStrategy failed at level ${level}: ${cause.message}`, { cause }))
      return exponential(level)
    }
  }
}
