// Hot: one object per message received. It has plain fields, and decodes nothing before it is needed.

import {
  extensionBytesAt,
  HEADERS_AT,
  JSON_HEADERS,
  MESSAGE_HEADER_BYTES,
  MESSAGE_ID_BYTES,
} from '@tsq/protocol'

import type { MessageHeaders } from '../producer/headed-publish.ts'

const ATTEMPTS_AT = 8
const ID_AT = 10

/** The connection that a message came from. */
export interface MessageSource {
  readonly address: string
  readonly msgTimeoutMs: number
  readonly maxMsgTimeoutMs: number
  /** How long a message may wait for a handler. */
  readonly maxWaitMs: number
  readonly isClosed: boolean
  /** Whether its messages come in the format that has headers. */
  readonly hasHeaders: boolean
  /** @param idStart where the 16 bytes of the id begin in `buffer`. */
  finish(message: Message, buffer: Buffer, idStart: number): void
  requeue(message: Message, delayMs: number, counts: boolean, backoff: boolean): void
  returnUnread(message: Message): void
  touch(buffer: Buffer, idStart: number): void
  drop(message: Message): void
}

/** @category Message */
export interface RequeueOptions {
  /** Whether this counts as a failure that slows the consumer down; by default, if `counts`. */
  readonly backoff?: boolean
  /**
   * Whether this delivery is one of the message's attempts; true by default. With `false`, which says "not now", it does not
   * bring the message nearer to the dead letters. NSQ's nsqd always counts it.
   */
  readonly counts?: boolean
}

/**
 * A delivery. Answer it once, with `finish` or `requeue`; later answers are ignored. After a handler passed to
 * `consumer.run` it is answered automatically.
 *
 * @category Message
 */
export class Message {
  /** Deliveries so far, this one included. */
  readonly attempts: number
  /** When it was received, on the clock of `performance.now()`. */
  readonly receivedAtMs: number
  /** When it was received or last touched, on the same clock. */
  touchedAtMs: number
  touchCount = 0
  /** Whether the message stays unanswered when its handler ends. */
  isAutoResponseDisabled = false
  /**
   * See `Deliveries`.
   *
   * @internal
   */
  state: 'waiting' | 'started' | 'settled' = 'waiting'
  /**
   * Its index among the started messages, else -1.
   *
   * @internal
   */
  startedIndex = -1
  private readonly source: MessageSource
  private readonly buffer: Buffer
  private readonly start: number
  private readonly end: number

  /**
   * @param buffer kept; the message's data is at start…end.
   * @internal
   */
  constructor(source: MessageSource, buffer: Buffer, start: number, end: number, nowMs: number) {
    this.attempts = (buffer[start + ATTEMPTS_AT]! << 8) | buffer[start + ATTEMPTS_AT + 1]!
    this.receivedAtMs = nowMs
    this.touchedAtMs = nowMs
    this.source = source
    this.buffer = buffer
    this.start = start
    this.end = end
  }

  /** Whether FIN or REQ was sent, or can no longer be. */
  get hasResponded(): boolean {
    return this.state === 'settled'
  }

  /** 16 characters, the same in every channel. */
  get id(): string {
    const at = this.start + ID_AT
    return this.buffer.toString('latin1', at, at + MESSAGE_ID_BYTES)
  }

  /**
   * A view of the bytes read from the socket. It keeps up to 64 KiB of memory in use: copy it if you keep it for long.
   */
  get body(): Buffer {
    return this.buffer.subarray(this.bodyStart, this.end)
  }

  /** The body as UTF-8 text; decoded at every call. */
  text(): string {
    return this.buffer.toString('utf8', this.bodyStart, this.end)
  }

  private get bodyStart(): number {
    const at = this.start + MESSAGE_HEADER_BYTES
    return this.source.hasHeaders ? at + extensionBytesAt(this.buffer, at) : at
  }

  /**
   * The body as JSON; parsed at every call. The type is the one you name or the one that the context expects, and is
   * not checked. Without either it is `unknown`.
   *
   * @throws {SyntaxError} when the body is not JSON.
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the place where it is used says what it is
  json<T = unknown>(): T {
    return JSON.parse(this.text()) as T
  }

  /**
   * What its publisher gave it beside the body, where the consumer has the option `headers`; parsed at every call. Empty for a
   * message without any.
   */
  get headers(): MessageHeaders {
    return JSON.parse(this.headersText)
  }

  /** The {@link headers} as JSON text, in which numbers above 2^53 keep their digits. */
  get headersText(): string {
    const at = this.start + MESSAGE_HEADER_BYTES
    if (!this.source.hasHeaders || this.buffer[at] !== JSON_HEADERS) return '{}'
    return this.buffer.toString('utf8', at + HEADERS_AT, this.bodyStart)
  }

  /** The `key` it was published with. As {@link headers}. */
  get key(): string | undefined {
    return this.headers['##key'] as string | undefined
  }

  /** The `id` it was published with, which its publisher chose; {@link id} is nsqd's. As {@link headers}. */
  get publishId(): string | undefined {
    return this.headers['##id'] as string | undefined
  }

  /** When nsqd took the message, in Unix nanoseconds. */
  get timestampNs(): bigint {
    return this.buffer.readBigInt64BE(this.start)
  }

  /** When nsqd took the message. */
  get publishedAt(): Date {
    return new Date(Number(this.timestampNs / 1_000_000n))
  }

  /** The nsqd it came from. */
  get address(): string {
    return this.source.address
  }

  /** Whether the message has timed out unanswered, so that nsqd delivers it again. An estimate by this side's clock. */
  get isTimedOut(): boolean {
    return this.timeUntilTimeoutMs() === undefined && !this.hasResponded
  }

  /** Finishes the message: FIN. */
  finish(): void {
    if (this.hasResponded) return
    this.state = 'settled'
    this.source.finish(this, this.buffer, this.start + ID_AT)
  }

  /**
   * Puts the message back on its channel: REQ.
   *
   * @param delayMs wait before it is delivered again, clamped by nsqd to its `--max-req-timeout`; without it, or with
   *   less than 0, the default delay (see the consumer's `requeueDelayMs`). NaN gets the default too, and is reported as an `error`.
   *
   * Source: NSQ TCP protocol V2, REQ.
   */
  requeue(delayMs = -1, options: RequeueOptions = {}): void {
    if (this.hasResponded) return
    // Callers without types may pass anything. Whatever throws must do so before the state changes.
    const { counts = true, backoff = counts } = options ?? {}
    const given: unknown = delayMs
    const numericMs = Number(given)
    this.state = 'settled'
    this.source.requeue(this, numericMs, counts, backoff)
  }

  /** Restarts the message's timeout: TOUCH. Ignored once the message is answered. */
  touch(): void {
    if (this.hasResponded) return
    this.touchCount++
    this.touchedAtMs = performance.now()
    this.source.touch(this.buffer, this.start + ID_AT)
  }

  /** Leaves the message unanswered when its handler ends. Call `finish` or `requeue` yourself, at any time. */
  disableAutoResponse(): void {
    this.isAutoResponseDisabled = true
  }

  /**
   * Milliseconds until the message times out; undefined once it has timed out or is answered.
   *
   * @param hard whether to count to the limit that touching cannot extend.
   */
  timeUntilTimeoutMs(hard = false): number | undefined {
    if (this.hasResponded) return undefined
    const limit = hard
      ? this.receivedAtMs + this.source.maxMsgTimeoutMs
      : this.touchedAtMs + this.source.msgTimeoutMs
    const leftMs = limit - performance.now()
    return leftMs > 0 ? leftMs : undefined
  }

  /**
   * The fraction of its timeout that has passed since it was received or touched.
   *
   * @internal
   */
  timeoutUsed(nowMs: number): number {
    return (nowMs - this.touchedAtMs) / this.source.msgTimeoutMs
  }

  /** @internal */
  hasWaitedTooLong(nowMs: number): boolean {
    return nowMs - this.receivedAtMs > this.source.maxWaitMs
  }

  /**
   * Requeues a message that no handler has seen, without costing it an attempt.
   *
   * @internal
   */
  returnUnread(): void {
    this.state = 'settled'
    this.source.returnUnread(this)
  }

  /**
   * Gives up answering the message: nsqd no longer waits for that.
   *
   * @internal
   */
  drop(): void {
    if (this.hasResponded) return
    this.state = 'settled'
    this.source.drop(this)
  }

  /** Whether its connection is closed. */
  get isStale(): boolean {
    return this.source.isClosed
  }
}
