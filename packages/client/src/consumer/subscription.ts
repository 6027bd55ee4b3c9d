// Hot: a consumer's connection to one nsqd, from SUB to the last FIN or REQ after CLS.

import { performance } from 'node:perf_hooks'
import {
  encodeCls,
  encodeReq,
  encodeRdy,
  encodeSub,
  MESSAGE_HEADER_BYTES,
  type ChannelName,
  type TopicName,
} from '@tsq/protocol'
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
import type { Clock } from './clock.ts'
import type { ConsumerSettings } from './consumer-options.ts'
import { describeFailure, stackOf } from './failure-text.ts'
import { Message, type MessageSource } from './message.ts'
import type { Outcome, ReadyPeer } from './ready-control.ts'

const FIN = Buffer.from('FIN ')
const TOUCH = Buffer.from('TOUCH ')
/**
 * A correct nsqd never exceeds RDY by this many messages in flight, even when messages time out and
 * are delivered again.
 */
const FLOOD_SLACK = 10_000
const CLOSE_GRACE_MS = 10
/** NSQ converts a delay to nanoseconds in 64 bits. */
const MAX_DELAY_MS = 9e12
/** The default of nsqd's --max-req-timeout. */
const USUAL_MAX_DELAY_MS = 3_600_000
/**
 * The fraction of --max-msg-timeout that a message may spend waiting for a handler. NSQ counts
 * every return as an attempt, so its messages are kept longer.
 */
const MAX_WAIT = 1 / 10
const MAX_WAIT_ON_NSQ = 1 / 2

export interface SubscriptionEvents {
  onMessage(message: Message, from: Subscription): void
  /** Called before FIN or REQ is written. */
  onRespond(outcome: Outcome | 'unread' | 'dead'): void
  /** Called afterwards, and for a message that is dropped. */
  onSettled(message: Message, from: Subscription): void
  onError(error: NsqError): void
  onWarning(text: string): void
  /** nsqd has confirmed CLS. */
  onDrained(): void
  onClose(from: Subscription, error: NsqError | undefined): void
  /** The delay of a message that is requeued without one. */
  requeueDelayMs(attempts: number): number
  /** Whether the channel's `retry` setting overrides that delay. */
  readonly hasDefaultDelay: boolean
  /** Whether a failed handler's error is sent to nsqd. */
  readonly sendsErrors: boolean
  readonly sendsStacks: boolean
  readonly requestsHeaders: boolean
  readonly channelLimits: ConsumerSettings['channelLimits']
}

export class Subscription implements ConnectionHandler, MessageSource, ReadyPeer {
  readonly address: string
  readonly maxRdyCount: number
  readonly msgTimeoutMs: number
  readonly maxMsgTimeoutMs: number
  readonly maxWaitMs: number
  readonly hasHeaders: boolean
  readonly clock: Clock | undefined
  inFlight = 0
  isAbandoned = false
  isClosed = false
  /** Whether nsqd has confirmed CLS, so that no more messages arrive. */
  isDrained = false
  readonly #connection: Connection
  readonly #events: SubscriptionEvents
  readonly #hasRequeueFlags: boolean
  readonly #hasDeadLetters: boolean
  #highestReady = 0
  /** The messages of one read share their buffer and their time of arrival. */
  #lastRead: Buffer | undefined
  #lastReadAtMs = 0
  #onSubscribed: ((error?: Error) => void) | undefined
  /** Before {@link activate}, a lost connection is thrown instead of reported. */
  #isActive = false
  #lost: NsqError | undefined
  #isClosing = false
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
    const serverLimitMs = server?.maxMsgTimeoutMs ?? 900_000
    this.maxMsgTimeoutMs = events.channelLimits?.maxRunTimeMs ?? serverLimitMs
    // That jobs may run for a day is no reason to keep one waiting behind a handler that hangs.
    this.maxWaitMs =
      Math.max(Math.min(this.maxMsgTimeoutMs, serverLimitMs), this.msgTimeoutMs) *
      (this.#hasRequeueFlags ? MAX_WAIT : MAX_WAIT_ON_NSQ)
    this.hasHeaders = server?.headers ?? false
  }

  /**
   * Sends SUB on the new connection. Resolves when nsqd responds `OK`.
   *
   * @param from start position of the channel, if nsqd does not have it yet.
   * @param signal closes the connection.
   */
  async subscribe(
    topic: TopicName,
    channel: ChannelName,
    from: string | undefined,
    signal: AbortSignal,
  ): Promise<void> {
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
        connection.commandBuffer.bytes(encodeSub(topic, channel, from))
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
   * From now on a closed connection is reported. Throws if it has closed, or `signal` has aborted,
   * since the `OK`.
   */
  activate(signal: AbortSignal): void {
    if (signal.aborted) this.destroy()
    if (this.#lost !== undefined) throw this.#lost
    this.#isActive = true
  }

  get roundTripMs(): number {
    return this.#connection.roundTripMs
  }

  sendReady(count: number): void {
    if (count > this.#highestReady) this.#highestReady = count
    this.#connection.commandBuffer.bytes(encodeRdy(count))
  }

  /** Sends CLS. Closes once nsqd has confirmed it and all messages in flight are settled. */
  drain(): void {
    if (this.#isClosing || this.isClosed) return
    this.#isClosing = true
    this.#connection.commandBuffer.bytes(encodeCls())
  }

  /** Closes immediately. Messages in flight time out at nsqd. */
  destroy(error?: NsqError): void {
    this.#connection.destroy(error)
  }

  /** After {@link drain}: closes once nsqd has confirmed CLS, even with messages in flight. */
  abandon(): void {
    this.isAbandoned = true
    this.#endWhenDrained()
  }

  flush(): void {
    this.#connection.commandBuffer.flush()
  }

  onHeadersMissed(): void {
    if (this.#events.requestsHeaders) return
    this.#events.onWarning(
      'message.headers, message.key and message.publishId are empty without the consumer option headers: true',
    )
  }

  // --- responses to messages

  finish(message: Message, buffer: Buffer, idStart: number): void {
    this.#events.onRespond('success')
    if (!this.isClosed) this.#connection.commandBuffer.withMessageId(FIN, buffer, idStart)
    this.#settle(message)
  }

  requeue(
    message: Message,
    delayMs: number,
    counts: boolean,
    backoff: boolean,
    error?: Error,
  ): void {
    this.#events.onRespond(backoff ? 'failure' : 'continue')
    if (delayMs >= 0) {
      this.#sendReq(message, Math.min(delayMs, MAX_DELAY_MS), counts, undefined)
    } else {
      const flag = this.#events.hasDefaultDelay ? 'default' : undefined
      const reason = this.#events.sendsErrors ? error : undefined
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

  /** nsqd shortens a delay to its limit, and does not respond to REQ. */
  #reportShortened(message: Message, delayMs: number): void {
    const limitMs =
      this.#events.channelLimits?.maxRequeueDelayMs ??
      this.#connection.server?.limits?.maxReqTimeoutMs
    if (this.isClosed || Math.round(delayMs) <= (limitMs ?? USUAL_MAX_DELAY_MS)) return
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

  touch(buffer: Buffer, idStart: number): void {
    if (!this.isClosed) this.#connection.commandBuffer.withMessageId(TOUCH, buffer, idStart)
  }

  drop(message: Message): void {
    this.#settle(message)
  }

  #sendReq(
    { id }: Message,
    delayMs: number,
    counts: boolean,
    flag: 'unread' | 'default' | 'dead' | undefined,
    reason?: unknown,
  ): void {
    if (this.isClosed) return
    const granted = this.#hasRequeueFlags || flag === 'dead' ? flag : undefined
    const hasText = this.#hasDeadLetters && reason !== undefined
    const text = hasText ? describeFailure(reason) : ''
    const stack = hasText && this.#events.sendsStacks ? stackOf(reason) : ''
    this.#connection.commandBuffer.bytes(
      encodeReq(id, Math.round(delayMs), counts, granted, text, stack),
    )
  }

  #settle(message: Message): void {
    this.inFlight--
    this.#events.onSettled(message, this)
    if (this.isDrained) this.#endWhenDrained()
  }

  #endWhenDrained(): void {
    const isIdle = this.inFlight === 0 || this.isAbandoned
    if (this.isDrained && isIdle && !this.isClosed) this.#connection.end()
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
    this.inFlight++
    if (buffer !== this.#lastRead) {
      this.#lastRead = buffer
      this.#lastReadAtMs = performance.now()
    }
    this.#events.onMessage(new Message(this, buffer, start, end, this.#lastReadAtMs), this)
  }

  onOk(): void {
    if (this.#onSubscribed !== undefined) this.#onSubscribed()
    else this.onReceipt()
  }

  onReceipt(): void {
    this.destroy(new PeerError(`${this.address} sent an unexpected OK`, { address: this.address }))
  }

  /** nsqd may have sent another message just before. Closing at once would leave it to time out. */
  onCloseWait(): void {
    this.#graceTimer ??= setTimeout(() => {
      this.isDrained = true
      this.#endWhenDrained()
      this.#events.onDrained()
    }, CLOSE_GRACE_MS)
  }

  onServerError(error: ServerError): void {
    if (this.#onSubscribed !== undefined) this.#onSubscribed(error)
    else this.#events.onError(error)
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
