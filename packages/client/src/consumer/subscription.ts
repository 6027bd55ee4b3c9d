// Hot: a consumer's connection to one nsqd, from SUB to the last FIN or REQ after CLS.

import { performance } from 'node:perf_hooks'
import {
  encodeCls,
  encodeFinExt,
  encodeProgress,
  encodeReq,
  encodeRdy,
  encodeRenew,
  encodeSub,
  MESSAGE_HEADER_BYTES,
  NO_RUN_TIME,
  RESPONSE_KEEPS_RESULTS,
  RESPONSE_LEASE,
  RESPONSE_MAX_ATTEMPTS,
  RESPONSE_RENEWED,
  RESPONSE_STOP,
  RESPONSE_STOPPING,
  RESPONSE_SUBSCRIBED,
  RESPONSE_SUSPECT,
  RESPONSE_DEAD,
  RUN_TIME_RULE,
  runTimeAt,
  type RequeueFlag,
  type ChannelName,
  type TopicName,
} from '@tsq/protocol'
import { withLocalZone } from '@tsq/protocol/values'
import { onAbort } from '../abort.ts'
import type { Connection, ConnectionHandler } from '../connection/connection.ts'
import {
  ArgumentError,
  ConnectionError,
  NotSupportedError,
  PeerError,
  type NsqError,
  type ServerError,
} from '../errors.ts'
import { parseObject } from '../json.ts'
import type { Clock } from './clock.ts'
import type { ConsumerSettings } from './consumer-options.ts'
import { describeFailure, stackOf } from './failure-text.ts'
import type { Holder } from './leases/holder.ts'
import type { Lease } from './leases/lease.ts'
import type { LeaseConnection, Link, LinkTerms } from './leases/link.ts'
import { admitSuspect, suspectDelayMs } from './leases/suspects.ts'
import { Message, type MessageSource } from './message.ts'
import type { Outcome, ReadyPeer } from './ready-control.ts'
import { FIN, LEASE_FIN_BYTES } from '../transport/command-buffer.ts'

const TOUCH = Buffer.from('TOUCH ')
const TOKEN = /^[\da-f]{12}$/
const REFUSALS = new Map<string, 'lost' | 'elsewhere'>([
  ['E_LEASE_LOST', 'lost'],
  ['E_LEASE_ELSEWHERE', 'elsewhere'],
])
/**
 * A correct nsqd never exceeds RDY by this many messages in flight, even when messages time out and
 * are delivered again.
 */
const FLOOD_SLACK = 10_000
/**
 * The fewest FINs that are sent before the end of a turn. Fewer are not worth a system call of
 * their own.
 */
const MIN_EARLY_FINS = 25
const CLOSE_GRACE_MS = 10
/**
 * The requeue delay of a message without a handler, for an nsqd that does not choose the delay
 * itself.
 */
const PASS_ON_MS = 2_000
/**
 * The longest requeue delay that is sent. NSQ converts a delay to nanoseconds in 64 bits, which a
 * longer delay would overflow.
 */
const MAX_DELAY_MS = 9e12
/** The default of nsqd's --max-req-timeout. */
const USUAL_MAX_DELAY_MS = 3_600_000
/**
 * The fraction of --max-msg-timeout that a message may spend waiting for a handler, before it is
 * returned to nsqd. NSQ counts every return as an attempt, so messages from NSQ are kept longer.
 */
const MAX_WAIT = 1 / 10
const MAX_WAIT_ON_NSQ = 1 / 2

export interface SubscriptionEvents {
  onMessage(message: Message, from: Subscription): void
  /** Called before FIN or REQ is written. */
  onRespond(outcome: Outcome | 'unread' | 'dead'): void
  /** Called after FIN or REQ is written, and for a message that is dropped without a response. */
  onSettled(message: Message, from: ReadyPeer, isFinished: boolean): void
  /** nsqd has dead-lettered a message whose worker was lost. */
  onLostJob(message: Message): void
  onMaxAttempts(count: number): void
  onError(error: NsqError): void
  onWarning(text: string): void
  /** nsqd has confirmed CLS. */
  onDrained(): void
  onClose(from: Subscription, error: NsqError | undefined): void
  /** The delay of a message that is requeued without an explicit delay. */
  requeueDelayMs(attempts: number): number
  /** Whether the channel's `retry` setting overrides {@link requeueDelayMs}. */
  readonly hasDefaultDelay: boolean
  /** Whether a failed handler's error is sent to nsqd. */
  readonly sendsErrors: boolean
  readonly sendsStacks: boolean
  readonly requestsHeaders: boolean
  readonly channelLimits: ConsumerSettings['channelLimits']
  /** Present with the option `leases`. */
  readonly holder: Holder | undefined
}

export class Subscription implements ConnectionHandler, MessageSource, LeaseConnection<Lease> {
  readonly address: string
  topic = ''
  channel = ''
  readonly maxRdyCount: number
  readonly msgTimeoutMs: number
  readonly maxMsgTimeoutMs: number
  readonly maxRunMs: number
  maxWaitMs: number
  readonly hasHeaders: boolean
  readonly clock: Clock | undefined
  inFlight = 0
  isAbandoned = false
  isClosed = false
  /** Whether nsqd has confirmed CLS, so that no more messages arrive. */
  isDrained = false
  /** Whether CLS has been sent. */
  isClosing = false
  /** Whether nsqd has reported that the channel exists for its whole cluster. */
  coversCluster = false
  /** Whether nsqd has reported that the channel lacks messages that `from` asks for. */
  hasMissedStart = false
  keepsResults = false
  /** Set if the messages of this connection are leases. */
  link: Link<Lease> | undefined
  /** The token of the messages that arrive next. */
  #token: Buffer | undefined
  /** Whether nsqd has announced the next message as a suspect. */
  #isSuspectNext = false
  readonly #connection: Connection
  readonly #events: SubscriptionEvents
  readonly #hasRequeueFlags: boolean
  readonly #hasDeadLetters: boolean
  /** nsqd's --max-msg-timeout. */
  readonly #serverLimitMs: number
  #highestReady = 0
  /**
   * Once the FINs for half of RDY are buffered, they are sent without waiting for the end of the
   * turn. nsqd then fetches the next jobs while this process runs the other half.
   */
  #flushBytes = Infinity
  /** The messages of one read share their buffer and their time of arrival. */
  #lastRead: Buffer | undefined
  #lastReadAtMs = 0
  #onSubscribed: ((error?: Error) => void) | undefined
  /**
   * Whether {@link activate} has been called. Until then, a lost connection makes the caller's
   * setup throw, and is not reported as an event.
   */
  #isActive = false
  #lost: NsqError | undefined
  #graceTimer: NodeJS.Timeout | undefined

  constructor(connection: Connection, events: SubscriptionEvents) {
    const { server } = connection
    this.#connection = connection
    this.#events = events
    this.#hasRequeueFlags = server?.requeueFlags ?? false
    this.#hasDeadLetters = server?.deadLetters ?? false
    this.clock = connection.address.embedded?.clock
    this.address = connection.address.key
    this.maxRdyCount = server?.maxRdyCount ?? 1
    this.msgTimeoutMs = server?.msgTimeoutMs ?? 60_000
    this.#serverLimitMs = server?.maxMsgTimeoutMs ?? 900_000
    this.maxMsgTimeoutMs = events.channelLimits?.maxRunTimeMs ?? this.#serverLimitMs
    // Enforce a limit only if it is known. An nsqd without leases does not report `max_run_time`,
    // and a run must not fail on a guess.
    const isLimited = events.holder !== undefined && events.channelLimits !== undefined
    this.maxRunMs = isLimited ? Math.max(this.maxMsgTimeoutMs, this.msgTimeoutMs) : Infinity
    this.maxWaitMs = this.#maxWaitWithin(this.maxMsgTimeoutMs)
    this.hasHeaders = server?.headers ?? false
  }

  /** How long a message may wait for a handler, if it may be in flight for `limitMs` in all. */
  #maxWaitWithin(limitMs: number): number {
    // Cap the limit at --max-msg-timeout. Even if jobs may run for a day, a job should not wait
    // that long behind a handler that hangs.
    const allMs = Math.max(Math.min(limitMs, this.#serverLimitMs), this.msgTimeoutMs)
    return allMs * (this.#hasRequeueFlags ? MAX_WAIT : MAX_WAIT_ON_NSQ)
  }

  /**
   * Sends SUB on the new connection. Resolves when nsqd responds `OK`.
   *
   * @param from start position of the channel, if nsqd does not have it yet.
   * @param signal closes the connection.
   * @param mode SUB's last word. `coversCluster` and `hasMissedStart` need `report`.
   */
  async subscribe(
    topic: TopicName,
    channel: ChannelName,
    from: string | undefined,
    signal: AbortSignal,
    mode?: 'report' | 'gapless',
  ): Promise<void> {
    this.topic = topic
    this.channel = channel
    const connection = this.#connection
    const stopListening = onAbort(signal, () => this.destroy())
    try {
      signal.throwIfAborted()
      if (from !== undefined && !this.hasHeaders) {
        throw new NotSupportedError(this.address, 'does not support starting a channel in the past')
      }
      const sentAt = performance.now()
      await new Promise<void>((resolve, reject) => {
        this.#onSubscribed = (error) => {
          this.#onSubscribed = undefined
          if (error === undefined) resolve()
          else reject(error)
        }
        connection.attach(this)
        // Send the mode only to tsq, which is recognized by the limits that it reports. Forks of
        // NSQ give a third parameter other meanings.
        const word = connection.server?.limits === undefined ? undefined : mode
        connection.commandBuffer.bytes(encodeSub(topic, channel, from && withLocalZone(from), word))
      })
      connection.recordRoundTrip(sentAt)
    } catch (error) {
      this.destroy()
      throw error
    } finally {
      stopListening()
    }
  }

  /**
   * Ends the setup, so that a closed connection is reported as an event from now on. Throws if the
   * connection has closed, or `signal` has aborted, since SUB's `OK`.
   */
  activate(signal: AbortSignal): void {
    if (signal.aborted) this.destroy()
    if (this.#lost !== undefined) throw this.#lost
    this.#isActive = true
  }

  /**
   * Reclaims the consumer's leases on this connection. Returns false if this nsqd does not grant
   * leases.
   */
  holdLeases(identity: Pick<LinkTerms, 'holderId' | 'number'>): boolean {
    const granted = this.#connection.server?.leases
    if (granted === undefined) return false
    const maxRunMs = this.#events.channelLimits?.maxRunTimeMs ?? Infinity
    const terms = { ...identity, ...granted, periodMs: this.msgTimeoutMs, maxRunMs }
    this.link = this.#events.holder!.connect(this, terms)
    return true
  }

  sendResponse({ message, command }: Lease): void {
    if (command === undefined) message.writeFin(this.#connection.commandBuffer)
    else this.#connection.commandBuffer.bytes(command)
  }

  sendProgress(key: string, json: string): void {
    this.#connection.commandBuffer.bytes(encodeProgress(key, json))
  }

  sendRenewal(keys: readonly string[]): void {
    this.#connection.commandBuffer.bytes(encodeRenew(keys))
  }

  get roundTripMs(): number {
    return this.#connection.roundTripMs
  }

  sendReady(count: number): void {
    if (count > this.#highestReady) this.#highestReady = count
    const isWorthIt = count >= 2 * MIN_EARLY_FINS && this.#connection.address.embedded === undefined
    this.#flushBytes = isWorthIt ? Math.ceil(count / 2) * LEASE_FIN_BYTES : Infinity
    this.#connection.commandBuffer.bytes(encodeRdy(count))
  }

  /**
   * Sends CLS. The connection closes once nsqd has confirmed CLS and all messages in flight are
   * settled.
   */
  drain(): void {
    if (this.isClosing || this.isClosed) return
    this.isClosing = true
    this.#connection.commandBuffer.bytes(encodeCls())
  }

  /** Closes immediately. Messages in flight time out at nsqd. */
  destroy(error?: NsqError): void {
    this.#connection.destroy(error)
  }

  /** After {@link drain}: closes once nsqd has confirmed CLS, even with messages in flight. */
  abandon(): void {
    this.isAbandoned = true
    this.endWhenDrained()
  }

  flush(): void {
    this.#connection.commandBuffer.flush()
  }

  onHeadersMissed(): void {
    if (this.#events.requestsHeaders) return
    throw new ArgumentError(
      'ERR_ARGUMENT',
      'message.headers, message.key and message.publishId need the consumer option headers: true',
    )
  }

  // --- responses to messages

  finish(message: Message, buffer: Buffer, idStart: number): void {
    this.#events.onRespond('success')
    const lease = message.heldLease
    const { result } = message
    if (lease !== undefined)
      lease.respond(lease.handBack ?? (result && encodeFinExt(lease.key, result)))
    else if (!this.isClosed) this.#connection.commandBuffer.withMessageId(FIN, buffer, idStart)
    this.#settle(message, true)
    if (lease !== undefined && this.#connection.commandBuffer.unsentBytes >= this.#flushBytes)
      this.flush()
  }

  requeue(
    message: Message,
    delayMs: number,
    counts: boolean,
    backoff: boolean,
    error?: Error,
  ): void {
    this.#events.onRespond(backoff ? 'failure' : 'continue')
    const reason = this.#events.sendsErrors ? error : undefined
    if (delayMs >= 0) {
      this.#sendReq(message, Math.min(delayMs, MAX_DELAY_MS), counts, undefined, reason)
    } else {
      const flag = this.#events.hasDefaultDelay ? 'default' : undefined
      this.#sendReq(message, this.#events.requeueDelayMs(message.attempts), counts, flag, reason)
    }
    this.#settle(message)
    if (Number.isNaN(delayMs)) {
      const text = `the requeue delay of message ${message.id} is not a number; the default was used`
      this.#events.onError(new ArgumentError('ERR_ARGUMENT', text))
    } else if (delayMs > 0) {
      this.#reportShortened(message, delayMs)
    }
  }

  /**
   * Reports a requeue delay that nsqd will shorten to its limit. The client must check this itself,
   * because nsqd does not respond to REQ.
   */
  #reportShortened(message: Message, delayMs: number): void {
    const limitMs =
      this.#events.channelLimits?.maxRequeueDelayMs ??
      this.#connection.server?.limits?.maxReqTimeoutMs
    if (message.isStale || Math.round(delayMs) <= (limitMs ?? USUAL_MAX_DELAY_MS)) return
    const { address } = this
    if (limitMs === undefined) {
      this.#events.onWarning(
        `a message was requeued for more than an hour; ${address} delivers it earlier unless its --max-req-timeout is large enough`,
      )
      return
    }
    const advice =
      delayMs > Date.now() / 2
        ? 'requeue() takes a delay, not a time'
        : `raise --max-req-timeout of ${address}`
    const text = `message ${message.id} was requeued for ${delayMs} ms, but is due in ${limitMs} ms; ${advice}`
    this.#events.onError(new ArgumentError('ERR_DELAY', text))
  }

  deadLetter(message: Message, reason: unknown): void {
    if (!this.#hasDeadLetters) {
      this.requeue(message, -1, true, false)
      const lack = `cannot dead-letter on request, so message ${message.id} was requeued (${message.deadLetterReason})`
      this.#events.onError(new NotSupportedError(this.address, lack))
      return
    }
    this.#events.onRespond('dead')
    this.#sendReq(message, 0, true, 'dead', reason)
    this.#settle(message)
  }

  returnUnread(message: Message): void {
    this.#events.onRespond('unread')
    this.#sendReq(message, 0, false, 'unread')
    this.#settle(message)
  }

  passOn(message: Message, reason: string): void {
    this.#events.onRespond('unread')
    this.#sendReq(message, PASS_ON_MS, false, 'unhandled', reason)
    this.#settle(message)
  }

  touch(buffer: Buffer, idStart: number): void {
    if (!this.isClosed) this.#connection.commandBuffer.withMessageId(TOUCH, buffer, idStart)
  }

  drop(message: Message): void {
    // Give a lease back explicitly, because nsqd may still count it as valid although the holder
    // has given up. The lease's token makes a late REQ harmless.
    const lease = message.heldLease
    if (lease?.wasStarted === true) this.#sendReq(message, 0, false, 'interrupted')
    else if (lease !== undefined) this.#sendReq(message, 0, false, 'unread')
    this.#settle(message)
  }

  /**
   * Fails a message that has run out of time. Only a lease is requeued. nsqd has already timed out
   * any other message, and a REQ might hit that message's next delivery.
   */
  fail(message: Message, error: Error): void {
    if (message.heldLease === undefined) this.#settle(message)
    else this.requeue(message, -1, true, true, error)
  }

  #sendReq(
    message: Message,
    delayMs: number,
    counts: boolean,
    flag: Exclude<RequeueFlag, 'uncounted'> | undefined,
    reason?: unknown,
  ): void {
    const lease = message.heldLease
    if (lease === undefined && this.isClosed) return
    const granted = this.#hasRequeueFlags || flag === 'dead' ? flag : undefined
    const hasText = this.#hasDeadLetters && reason !== undefined
    const text = hasText ? describeFailure(reason) : ''
    const stack = hasText && this.#events.sendsStacks ? stackOf(reason) : ''
    const id = lease?.key ?? message.id
    const command = encodeReq(id, Math.round(delayMs), counts, granted, text, stack)
    if (lease === undefined) this.#connection.commandBuffer.bytes(command)
    else lease.respond(counts ? (lease.handBack ?? command) : command)
  }

  #settle(message: Message, isFinished = false): void {
    const lease = message.heldLease
    if (lease === undefined) this.inFlight--
    this.#events.onSettled(message, lease?.home.connection ?? this, isFinished)
    if (this.isDrained) this.endWhenDrained()
  }

  endWhenDrained(): void {
    if (!this.isDrained || this.isClosed) return
    const { link } = this
    const isIdle =
      link === undefined
        ? this.inFlight === 0 || this.isAbandoned
        : !this.#events.holder!.needs(link)
    if (isIdle) this.#connection.end()
  }

  // --- frames from nsqd

  onMessage(buffer: Buffer, start: number, end: number): void {
    if (end - start < MESSAGE_HEADER_BYTES) {
      const text = `${this.address} sent a message of ${end - start} bytes < ${MESSAGE_HEADER_BYTES}`
      this.destroy(new PeerError(text, { address: this.address }))
      return
    }
    if (this.inFlight >= this.#highestReady + FLOOD_SLACK) {
      const text = `${this.address} sent ${this.inFlight} messages, exceeding RDY ${this.#highestReady}`
      this.destroy(new PeerError(text, { address: this.address }))
      return
    }
    if (buffer !== this.#lastRead) {
      this.#lastRead = buffer
      this.#lastReadAtMs = performance.now()
      // Send a sign of life now, because the handler may block the event loop. Only with leases
      // does nsqd tolerate such a silence by itself.
      if (this.link === undefined) this.#connection.keepAlive()
      // Reading `followsPause` has a side effect: it reports a pause that no timer has detected
      // yet.
      if (this.link !== undefined && !this.#connection.followsPause) this.link.pausedMs = 0
    }
    if (this.link === undefined) {
      this.inFlight++
      this.#events.onMessage(new Message(this, buffer, start, end, this.#lastReadAtMs), this)
    } else if (this.#token === undefined) {
      const text = `${this.address} sent a message without a lease`
      this.destroy(new PeerError(text, { address: this.address }))
    } else {
      const lease = this.#events.holder!.add(this.link, this.#token)
      const message = new Message(this, buffer, start, end, this.#lastReadAtMs, lease)
      lease.message = message
      const ownMs = this.hasHeaders ? runTimeAt(buffer, start + MESSAGE_HEADER_BYTES) : NO_RUN_TIME
      if (ownMs !== NO_RUN_TIME) this.#setOwnLimit(lease, ownMs)
      this.#events.holder!.checkDelivery(lease)
      if (this.#isSuspectNext) this.#onSuspect(lease)
      else this.#events.onMessage(message, this)
    }
  }

  /**
   * Applies a job's own `max_run_time` header, capped as nsqd caps it, since nsqd decides how long
   * the lease lasts.
   */
  #setOwnLimit(lease: Lease, ownMs: number): void {
    const limitMs = Math.min(ownMs, this.#connection.server!.leases!.maxOwnRunMs)
    if (limitMs > 0) lease.ownRunMs = limitMs
    else
      this.#events.onWarning(`a job's own max_run_time has no effect: it must be ${RUN_TIME_RULE}`)
  }

  #onSuspect(lease: Lease): void {
    this.#isSuspectNext = false
    if (admitSuspect(lease))
      this.#events.holder!.renewBeforeStart(lease, () =>
        this.#events.onMessage(lease.message, this),
      )
    else {
      this.#sendReq(lease.message, suspectDelayMs(), false, undefined)
      this.#settle(lease.message)
    }
  }

  onExtension(text: string, data: Buffer): boolean {
    if (this.#onSubscribed !== undefined && text.startsWith(RESPONSE_SUBSCRIBED)) {
      const report = parseObject(text.slice(RESPONSE_SUBSCRIBED.length))
      this.coversCluster = report?.['cluster'] === true
      this.hasMissedStart = report?.['missed'] === true
      this.#onSubscribed()
      return true
    }
    const { link } = this
    if (link === undefined) return false
    const value = text.slice(text.indexOf(' ') + 1)
    if (text.startsWith(RESPONSE_RENEWED) && Number(value) > 0) {
      this.maxWaitMs = this.#maxWaitWithin(Number(value))
      return this.#events.holder!.onRenewed(link, Number(value))
    }
    if (text.startsWith(RESPONSE_LEASE) && TOKEN.test(value))
      this.#token = Buffer.from(value, 'latin1')
    else if (text.startsWith(RESPONSE_MAX_ATTEMPTS) && Number(value) >= 0)
      this.#events.onMaxAttempts(Number(value))
    else if (text.startsWith(RESPONSE_KEEPS_RESULTS)) this.keepsResults = value === 'yes'
    else if (text.startsWith(RESPONSE_STOP)) this.#events.holder!.onStop(link, value)
    else if (text === RESPONSE_STOPPING) link.isDown = true
    else if (text === RESPONSE_SUSPECT) this.#isSuspectNext = true
    else return text.startsWith(RESPONSE_DEAD) && this.#onLostJob(data)
    return true
  }

  #onLostJob(data: Buffer): boolean {
    if (data.length < RESPONSE_DEAD.length + MESSAGE_HEADER_BYTES) return false
    const message = new Message(
      this,
      Buffer.from(data),
      RESPONSE_DEAD.length,
      data.length,
      performance.now(),
    )
    message.state = 'settled'
    this.#events.onLostJob(message)
    return true
  }

  onOk(): void {
    if (this.#onSubscribed !== undefined) this.#onSubscribed()
    else this.onReceipt()
  }

  onReceipt(): void {
    this.destroy(new PeerError(`${this.address} sent an unexpected OK`, { address: this.address }))
  }

  /**
   * Handles nsqd's confirmation of CLS. nsqd may have sent another message at the same moment, so
   * wait briefly. Closing at once would leave that message to time out.
   */
  onCloseWait(): void {
    this.#graceTimer ??= setTimeout(() => {
      this.isDrained = true
      this.endWhenDrained()
      this.#events.onDrained()
    }, CLOSE_GRACE_MS)
  }

  onServerError(error: ServerError): void {
    const refusal = REFUSALS.get(error.serverCode)
    if (this.#onSubscribed !== undefined) this.#onSubscribed(error)
    else if (refusal !== undefined && this.link !== undefined)
      this.#events.holder!.onRefused(this.link, error.serverText.split(' ', 2)[1] ?? '', refusal)
    else this.#events.onError(error)
  }

  onPause(_isStale: boolean, pausedMs: number): void {
    if (this.link !== undefined) this.#events.holder!.onPause(this.link, pausedMs)
  }

  onHeartbeat(): void {}

  onWatch(): void {}

  onClose(error: NsqError | undefined): void {
    this.isClosed = true
    clearTimeout(this.#graceTimer)
    if (this.#isActive) {
      this.#events.onClose(this, error)
      return
    }
    this.#lost =
      error ?? new ConnectionError('ERR_CONNECTION_LOST', 'closed', { address: this.address })
    this.#onSubscribed?.(this.#lost)
  }
}
