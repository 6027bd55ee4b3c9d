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
export interface MessageOwner {
  readonly address: string
  readonly msgTimeoutMs: number
  readonly maxMsgTimeoutMs: number
  readonly isClosed: boolean
  /** Whether its messages come in the format that has headers. */
  readonly hasHeaders: boolean
  /** @param idStart where the 16 bytes of the id begin in `buffer`. */
  finish(buffer: Buffer, idStart: number): void
  requeue(message: Message, delayMs: number, options: RequeueOptions): void
  touch(buffer: Buffer, idStart: number): void
  drop(): void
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
  /** Whether FIN or REQ was sent, or can no longer be. */
  hasResponded = false
  /** Whether the message stays unanswered when its handler ends. */
  isAutoResponseDisabled = false
  private readonly owner: MessageOwner
  private readonly buffer: Buffer
  private readonly start: number
  private readonly end: number

  /**
   * @param buffer kept; the message's data is at start…end.
   * @internal
   */
  constructor(owner: MessageOwner, buffer: Buffer, start: number, end: number, nowMs: number) {
    this.attempts = (buffer[start + ATTEMPTS_AT]! << 8) | buffer[start + ATTEMPTS_AT + 1]!
    this.receivedAtMs = nowMs
    this.touchedAtMs = nowMs
    this.owner = owner
    this.buffer = buffer
    this.start = start
    this.end = end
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
    return this.owner.hasHeaders ? at + extensionBytesAt(this.buffer, at) : at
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
    if (!this.owner.hasHeaders || this.buffer[at] !== JSON_HEADERS) return '{}'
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
    return this.owner.address
  }

  /** Whether the message has timed out unanswered, so that nsqd delivers it again. An estimate by this side's clock. */
  get isTimedOut(): boolean {
    return this.timeUntilTimeoutMs() === undefined && !this.hasResponded
  }

  /** Finishes the message: FIN. */
  finish(): void {
    if (this.hasResponded) return
    this.hasResponded = true
    this.owner.finish(this.buffer, this.start + ID_AT)
  }

  /**
   * Puts the message back on its channel: REQ.
   *
   * @param delayMs wait before it is delivered again, clamped by nsqd to its `--max-req-timeout`; without it, or with
   *   less than 0, `requeueDelayMs` times the attempts so far, up to `maxRequeueDelayMs`.
   *
   * Source: NSQ TCP protocol V2, REQ.
   */
  requeue(delayMs = -1, options: RequeueOptions = {}): void {
    if (this.hasResponded) return
    this.hasResponded = true
    this.owner.requeue(this, delayMs, options)
  }

  /** Restarts the message's timeout: TOUCH. Ignored once the message is answered. */
  touch(): void {
    if (this.hasResponded) return
    this.touchCount++
    this.touchedAtMs = performance.now()
    this.owner.touch(this.buffer, this.start + ID_AT)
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
      ? this.receivedAtMs + this.owner.maxMsgTimeoutMs
      : this.touchedAtMs + this.owner.msgTimeoutMs
    const leftMs = limit - performance.now()
    return leftMs > 0 ? leftMs : undefined
  }

  /**
   * Touches the message when less than half of its timeout is left.
   *
   * @internal
   */
  touchInTime(): void {
    const leftMs = this.timeUntilTimeoutMs()
    if (leftMs !== undefined && leftMs < this.owner.msgTimeoutMs / 2) this.touch()
  }

  /**
   * Gives up answering the message: nsqd no longer waits for that.
   *
   * @internal
   */
  drop(): void {
    if (this.hasResponded) return
    this.hasResponded = true
    this.owner.drop()
  }

  /** Whether its connection is closed. */
  get isStale(): boolean {
    return this.owner.isClosed
  }
}
