import { EventEmitter } from 'node:events'
import { encodeFin, encodeReq, encodeTouch, withoutByteOrderMark } from '@tsq/protocol'
import { guard } from '@tsq/protocol/calls'
import type { Message as Delivery } from '../consumer/message.ts'
import { MESSAGE_API } from './api.ts'

/** A message with the API of nsqjs. */
export class Message extends EventEmitter {
  static {
    guard<Message, EventEmitter>(this.prototype, MESSAGE_API)
  }

  static readonly BACKOFF = 'backoff'
  static readonly RESPOND = 'respond'
  static readonly FINISH = 0
  static readonly REQUEUE = 1
  static readonly TOUCH = 2

  /** The id that nsqd assigned, which has 16 characters. */
  readonly id: string
  /** When nsqd accepted the message, in Unix nanoseconds. */
  readonly timestamp: bigint
  /** How many times the message has been delivered, including this delivery. */
  readonly attempts: number
  readonly body: Buffer
  /** When the message was received, in Unix ms. */
  readonly receivedOn = Date.now()
  /** When the message was received or last touched, in Unix ms. */
  lastTouched = this.receivedOn
  touchCount = 0
  readonly #delivery: Delivery
  readonly #requeueDelayMs: number
  #json: { readonly value: unknown } | undefined

  /** @internal */
  constructor(delivery: Delivery, requeueDelayMs: number) {
    super()
    this.#delivery = delivery
    this.#requeueDelayMs = requeueDelayMs
    this.id = delivery.id
    this.timestamp = delivery.timestampNs
    this.attempts = delivery.attempts
    this.body = delivery.body
  }

  /** Whether FIN or REQ was sent, or can no longer be sent. */
  get hasResponded(): boolean {
    return this.#delivery.hasResponded
  }

  /** Whether the message has timed out, according to the client's clock. */
  get timedOut(): boolean {
    return this.#delivery.isTimedOut
  }

  /**
   * The body as JSON.
   *
   * @throws {Error} `Invalid JSON in Message`.
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- as in the client's own message
  json<T = unknown>(): T {
    try {
      this.#json ??= { value: JSON.parse(withoutByteOrderMark(this.#delivery.text())) }
    } catch (cause) {
      throw new Error('Invalid JSON in Message', { cause })
    }
    return this.#json.value as T
  }

  /**
   * Milliseconds until the message times out; null once it has timed out, or was finished or
   * requeued.
   */
  timeUntilTimeout(hard = false): number | null {
    return this.#delivery.timeUntilTimeoutMs(Boolean(hard as unknown)) ?? null
  }

  /** Finishes the message: FIN. Later responses are ignored. */
  finish(): void {
    if (this.hasResponded) return
    this.#delivery.finish()
    if (this.listenerCount('respond') > 0) this.emit('respond', Message.FINISH, encodeFin(this.id))
  }

  /**
   * Puts the message back on its channel: REQ.
   *
   * @param delay milliseconds; `requeueDelay` of the reader by default.
   * @param backoff whether the reader backs off; true by default.
   */
  requeue(delay = this.#requeueDelayMs, backoff = true): void {
    if (this.hasResponded) return
    // nsqjs takes arguments of any type.
    const given: Record<string, unknown> = { delay, backoff }
    this.#delivery.requeue(Number(given['delay']), { backoff: Boolean(given['backoff']) })
    if (this.listenerCount('respond') > 0) {
      this.emit('respond', Message.REQUEUE, encodeReq(this.id, delay))
    }
    if (backoff) this.emit('backoff')
  }

  /** Restarts the message's timeout: TOUCH. */
  touch(): void {
    if (this.hasResponded) return
    this.touchCount++
    this.lastTouched = Date.now()
    this.#delivery.touch()
    if (this.listenerCount('respond') > 0) this.emit('respond', Message.TOUCH, encodeTouch(this.id))
  }

  /** Sends FIN, REQ or TOUCH, selected by the nsqjs constants. The data argument is ignored. */
  respond(type: number, _data?: Buffer): void {
    if (type === Message.FINISH) this.finish()
    else if (type === Message.REQUEUE) this.requeue()
    else if (type === Message.TOUCH) this.touch()
  }
}
