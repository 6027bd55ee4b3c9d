// Hot: one object per received message. It has plain fields and decodes lazily.

import { performance } from 'node:perf_hooks'
import {
  extensionBytesAt,
  type HandlerResult,
  HEADERS_AT,
  JSON_HEADERS,
  MESSAGE_HEADER_BYTES,
  MESSAGE_ID_BYTES,
  parseExactJson,
} from '@tsq/protocol'
import { checkCall, guard, plainMs, type TemporalDuration } from '@tsq/protocol/calls'

import { MESSAGE_API } from '../api/message-api.ts'
import { MessageTimeoutError } from '../errors.ts'
import type { MessageHeaders } from '../producer/publish-options.ts'
import type { CommandBuffer } from '../transport/command-buffer.ts'
import { describeFailure } from './failure-text.ts'
import { MessageSignal, type WatchedSource } from './handling/message-signal.ts'
import type { ReadyPeer } from './ready-control.ts'

const ATTEMPTS_AT = 8
const ID_AT = 10
const CALLS = MESSAGE_API.methods

/**
 * What a message and its connection need from the message's lease. `leases/lease.ts` explains the
 * fields.
 */
export interface HeldLease extends WatchedSource {
  readonly key: string
  readonly token: Buffer
  readonly home: { readonly connection: ReadyPeer }
  readonly loss: Error | undefined
  readonly blocked: Error | undefined
  readonly hasReachedLimit?: true
  readonly handBack?: Buffer
  readonly stop?: Error
  wasStarted: boolean
  /**
   * Call this right before the response if `performance.now()` has just been read, which saves
   * reading the clock again.
   */
  willRespond(nowMs: number): void
  /** @param command the REQ or FIN_EXT to send; undefined for FIN. */
  respond(command: Buffer | undefined): void
  reportProgress(json: string): void
  /** The error for a lease that has run out of time, if a blocked event loop is the cause. */
  blockError(): Error | undefined
  /**
   * When the lease expires unless it is renewed. After a disconnection, the time counts from the
   * close.
   */
  expiryMs(nowMs: number): number
}

/** The connection that a message came from. */
export interface MessageSource extends WatchedSource {
  readonly topic?: string
  readonly channel?: string
  /** How long a message may wait for a handler. */
  readonly maxWaitMs: number
  /** Whether the connection's messages use the extended format, with headers. */
  readonly hasHeaders: boolean
  /** Whether nsqd has reported that the channel has `keep_results`. */
  readonly keepsResults?: boolean
  /** Called when the program reads headers, although the connection does not carry them. Throws unless they were requested. */
  onHeadersMissed?(): void
  /** @param idStart where the 16 bytes of the id begin in `buffer`. */
  finish(message: Message, buffer: Buffer, idStart: number): void
  requeue(message: Message, delayMs: number, counts: boolean, backoff: boolean, error?: Error): void
  deadLetter(message: Message, reason: unknown): void
  returnUnread(message: Message): void
  passOn?(message: Message, reason: string): void
  touch(buffer: Buffer, idStart: number): void
  drop(message: Message): void
  /** Called when the handler has reached its limit on run time. */
  fail?(message: Message, error: Error): void
}

/** @category Message */
export interface RequeueOptions {
  /**
   * Whether this is a failure that makes the consumer back off. Defaults to the value of `counts`.
   */
  readonly backoff?: boolean
  /**
   * Whether this delivery counts as an attempt; true by default. Pass `false` to postpone a message
   * without moving it closer to the dead-letter queue. NSQ's nsqd always counts the attempt.
   */
  readonly counts?: boolean
}

/**
 * A delivered message. Respond once, with `finish`, `requeue` or `deadLetter`; later calls are
 * ignored. With `consumer.run`, the response is sent automatically when the handler ends.
 *
 * @category Message
 */
export class Message<Data = unknown> {
  static {
    guard<Message, unknown>(this.prototype, MESSAGE_API)
  }

  /** How many times the message has been delivered, including this delivery. */
  readonly attempts: number
  /** When the message was received, on the clock of `performance.now()`. */
  readonly receivedAtMs: number
  /** When the message was received, or last touched or renewed, on the clock of `performance.now()`. */
  touchedAtMs: number
  touchCount = 0
  /** Whether the automatic FIN or REQ at the end of its handler is disabled. */
  isAutoResponseDisabled = false
  /**
   * See `Deliveries`.
   *
   * @internal
   */
  state: 'waiting' | 'started' | 'settled' = 'waiting'
  /**
   * The message's index among the started messages; -1 if it is not started.
   *
   * @internal
   */
  startedIndex = -1
  /** @internal */
  readonly heldLease: HeldLease | undefined
  // The next fields are added only when they are used, which keeps the usual message small.
  /**
   * Whether the run's failure has been reported already, so that it is not reported twice.
   *
   * @internal
   */
  declare isFailureReported?: true
  /** The reason that was passed to {@link deadLetter}, if it was called. */
  declare deadLetterReason?: string
  /**
   * What a job's handler has returned, to be sent with its finish.
   *
   * @internal
   */
  declare result?: HandlerResult
  /**
   * Whether the handler of a job has declared its work done, so that a cancellation comes too late.
   *
   * @internal
   */
  declare hasCompleted?: true
  /**
   * Whether it was requeued without using an attempt.
   *
   * @internal
   */
  declare isPostponed?: true
  /** @internal */
  declare parsed?: { readonly value: unknown }
  /**
   * Whether {@link json} has thrown.
   *
   * @internal
   */
  declare isUnparsable?: true
  /** @internal */
  declare watcher?: MessageSignal
  /**
   * The error that the handler has thrown, or has passed to {@link deadLetter}.
   *
   * @internal
   */
  declare handlerError?: Error
  /**
   * Set for a job, whose handler may call {@link requeue} and then throw. A requeue that counts as
   * an attempt is therefore sent only after the current turn of the event loop, so that nsqd gets
   * the error too. On the last attempt the requeue waits for the handler's end, since the job will
   * not run again anyway.
   *
   * @internal
   */
  declare owningJob?: { readonly isLastAttempt: boolean }
  /**
   * Set for a message of an `EventBus`. Called when {@link publishId} or {@link key} is read, with
   * the value of the header.
   *
   * @internal
   */
  declare onEventLabel?:
    | ((name: 'publishId' | 'key', value: string | undefined) => void)
    | undefined
  /** The arguments of a requeue that waits for the handler's error, until the requeue is sent. */
  declare private lateRequeue?: readonly [delayMs: number, backoff: boolean] | undefined
  private readonly source: MessageSource
  private readonly buffer: Buffer
  private readonly start: number
  private readonly end: number

  /**
   * @param buffer kept; the message's data is at start…end.
   * @internal
   */
  constructor(
    source: MessageSource,
    buffer: Buffer,
    start: number,
    end: number,
    nowMs: number,
    lease?: HeldLease,
  ) {
    this.attempts = (buffer[start + ATTEMPTS_AT]! << 8) | buffer[start + ATTEMPTS_AT + 1]!
    this.receivedAtMs = nowMs
    this.touchedAtMs = nowMs
    this.heldLease = lease
    this.source = source
    this.buffer = buffer
    this.start = start
    this.end = end
  }

  /**
   * Whether a failure would use up the message's attempts. Its own limit overrides the channel's.
   *
   * @internal
   */
  isLastOf(channelMaxAttempts: number): boolean {
    const own = this.source.hasHeaders ? Number(this.headers['##max_attempts']) : NaN
    const max = own >= 0 ? own : channelMaxAttempts
    return max > 0 && this.attempts >= max
  }

  /** The lease or the connection, whichever decides how long nsqd waits for the message. */
  private get timingSource(): WatchedSource {
    return this.heldLease ?? this.source
  }

  /** Whether FIN or REQ was sent, or can no longer be sent. */
  get hasResponded(): boolean {
    return this.state === 'settled'
  }

  /** The id that nsqd assigned. It has 16 characters, and is the same in every channel. */
  get id(): string {
    const at = this.start + ID_AT
    return this.buffer.toString('latin1', at, at + MESSAGE_ID_BYTES)
  }

  /**
   * The body, as a view of the bytes read from the socket. It retains up to 64 KiB of memory, so
   * copy it if you keep it for long.
   */
  get body(): Buffer {
    return this.buffer.subarray(this.bodyStart, this.end)
  }

  /** The body as UTF-8 text; decoded at every call. */
  text(): string {
    if (arguments.length > 0) checkCall(CALLS.text.inline, arguments, MESSAGE_API.invalid)
    return this.buffer.toString('utf8', this.bodyStart, this.end)
  }

  private get bodyStart(): number {
    const at = this.start + MESSAGE_HEADER_BYTES
    return this.source.hasHeaders ? at + extensionBytesAt(this.buffer, at) : at
  }

  /**
   * The body as JSON; parsed at every call. The type argument, given or inferred, is not checked at
   * run time. It defaults to `unknown`. An integer whose digits a number would change is a bigint.
   *
   * @throws {SyntaxError} when the body is not JSON.
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the call site determines the type
  json<T = unknown>(): T {
    if (arguments.length > 0) checkCall(CALLS.json.inline, arguments, MESSAGE_API.invalid)
    try {
      return parseExactJson(this.text()) as T
    } catch (error) {
      this.isUnparsable = true
      throw error
    }
  }

  /**
   * The body as the consumer's `schema` returned it. Without a schema, it is the body parsed as
   * JSON. It is parsed only once.
   *
   * @throws {SyntaxError} without a schema, when the body is not JSON.
   */
  get data(): Data {
    return (this.parsed ??= { value: this.json() }).value as Data
  }

  set data(value: Data) {
    this.parsed = { value }
  }

  /**
   * Aborts when the message times out ({@link MessageTimeoutError}), its connection is lost
   * ({@link ConnectionError}) or `close()` stops waiting for it ({@link ClosedError}). nsqd then
   * redelivers the message, so no automatic response is sent. It never aborts after a response.
   *
   * With `leases`, a lost connection aborts it only once the lease may have ended. It also aborts
   * when the running message is cancelled ({@link CancelledError}), which is then not redelivered.
   */
  get signal(): AbortSignal {
    if (this.watcher === undefined) {
      this.watcher = new MessageSignal(this, this.timingSource)
      if (!this.hasResponded) this.watcher.watch()
    }
    return this.watcher.signal
  }

  // A program may attach a signal of its own, which then hides this one.
  set signal(value: AbortSignal) {
    const plain = { value, writable: true, enumerable: true, configurable: true }
    Object.defineProperty(this, 'signal', plain)
  }

  /**
   * The headers that the message was published with; parsed on every access. Empty if the message
   * has none.
   *
   * @throws {ArgumentError} without the consumer option `headers`.
   */
  get headers(): MessageHeaders {
    return parseExactJson(this.headersText) as MessageHeaders
  }

  /**
   * The {@link headers} without nsqd's own, whose names begin with `##`. Pass these on to a message
   * that follows from this one, so that it does not inherit the id, delay and TTL.
   */
  get userHeaders(): MessageHeaders {
    return Object.fromEntries(
      Object.entries(this.headers).filter(([name]) => !name.startsWith('##')),
    )
  }

  /** The {@link headers} as the JSON text that nsqd has sent. */
  get headersText(): string {
    const at = this.start + MESSAGE_HEADER_BYTES
    if (!this.source.hasHeaders) this.source.onHeadersMissed?.()
    if (!this.source.hasHeaders || this.buffer[at] !== JSON_HEADERS) return '{}'
    return this.buffer.toString('utf8', at + HEADERS_AT, this.bodyStart)
  }

  /** The option `key` that the message was published with. A key in the body is not included. */
  get key(): string | undefined {
    const key = this.headers['##key'] as string | undefined
    this.onEventLabel?.('key', key)
    return key
  }

  /**
   * The option `id` that the publisher chose, as opposed to {@link id}, which nsqd assigns. An id in
   * the body is not included. In an `EventBus`, a message without that option has its {@link id} here.
   */
  get publishId(): string | undefined {
    const id = this.headers['##id'] as string | undefined
    if (this.onEventLabel === undefined) return id
    this.onEventLabel('publishId', id)
    // Handlers derive ids from this one. If those were all equal, nsqd would store only the first.
    return id || this.id
  }

  /** When nsqd accepted the message, in Unix nanoseconds. */
  get timestampNs(): bigint {
    return this.buffer.readBigInt64BE(this.start)
  }

  /** When nsqd accepted the message. */
  get publishedAt(): Date {
    return new Date(Number(this.timestampNs / 1_000_000n))
  }

  /** The topic that the message was consumed from. Empty for a message that a test has built. */
  get topic(): string {
    return this.source.topic ?? ''
  }

  /** The channel that delivered the message. Empty for a message that a test has built. */
  get channel(): string {
    return this.source.channel ?? ''
  }

  /** The address of the nsqd that delivered the message. */
  get address(): string {
    return this.source.address
  }

  /**
   * Whether the message has timed out, so that nsqd redelivers it. An estimate based on the
   * client's clock.
   */
  get isTimedOut(): boolean {
    return this.timeUntilTimeoutMs() === undefined && !this.hasResponded
  }

  /** Finishes the message: FIN. */
  finish(): void {
    if (arguments.length > 0) checkCall(CALLS.finish.inline, arguments, MESSAGE_API.invalid)
    if (this.hasResponded) return
    this.state = 'settled'
    this.source.finish(this, this.buffer, this.start + ID_AT)
  }

  /**
   * Puts the message back on its channel: REQ.
   *
   * @param delayMs wait before it is delivered again; without it, or with less than 0, the default
   *   delay (see the consumer's `requeueDelayMs`). NaN gets the default too, and nsqd shortens a
   *   delay to its `--max-req-timeout`. Both are reported as an `error`.
   *
   * Source: NSQ TCP protocol V2, REQ.
   */
  requeue(delayMs: number | TemporalDuration = -1, options: RequeueOptions = {}): void {
    if (arguments.length > 1 || typeof delayMs !== 'number') {
      checkCall(CALLS.requeue.inline, arguments, MESSAGE_API.invalid)
      delayMs = plainMs('delayMs', delayMs, MESSAGE_API.invalid)
    }
    if (this.hasResponded) return
    const { counts = true, backoff = counts } = options
    if (!counts) this.isPostponed = true
    this.state = 'settled'
    if (
      this.owningJob === undefined ||
      !counts ||
      this.isAutoResponseDisabled ||
      this.handlerError !== undefined
    ) {
      this.source.requeue(this, delayMs, counts, backoff, this.handlerError)
      return
    }
    this.lateRequeue = [delayMs, backoff]
    this.watcher?.stop()
    if (!this.owningJob.isLastAttempt) setImmediate(() => this.sendLateRequeue())
  }

  /**
   * Sends a requeue that has waited for its handler's error, if there is one.
   *
   * @internal
   */
  sendLateRequeue(error?: Error): void {
    const late = this.lateRequeue
    if (late === undefined) return
    this.lateRequeue = undefined
    if (this.watcher?.signal.aborted === true) this.source.drop(this)
    else this.source.requeue(this, late[0], true, late[1], error)
  }

  /**
   * Moves the message to its channel's dead letters now, without further attempts or back-off. An
   * nsqd that cannot do that, such as NSQ's, gets a REQ with the default delay instead, and the
   * consumer emits `ERR_NOT_SUPPORTED`.
   *
   * @param reason text or an error, stored in the dead letter up to 1,024 bytes.
   */
  deadLetter(reason: unknown = ''): void {
    if (this.hasResponded) return
    this.deadLetterReason = describeFailure(reason)
    if (reason instanceof Error) this.handlerError = reason
    this.state = 'settled'
    this.source.deadLetter(this, reason)
  }

  /**
   * Sends the automatic response at the end of a handler.
   *
   * @internal
   */
  sendAutoResponse(error: Error | undefined): void {
    this.sendLateRequeue(error)
    if (this.hasResponded || this.isAutoResponseDisabled) return
    // Send no FIN or REQ after an abort. The work is not done, and a response might hit the
    // message's next delivery.
    if (this.watcher?.signal.aborted === true && !outrunsStop(this, error)) {
      this.drop()
    } else if (error === undefined) {
      this.finish()
    } else {
      // Requeue through the public method, because a program may have wrapped that method.
      this.handlerError = error
      this.requeue()
    }
  }

  /**
   * Restarts the message's timeout: TOUCH. Ignored after a response, and once {@link signal} has
   * aborted. A lease is renewed without it.
   */
  touch(): void {
    if (arguments.length > 0) checkCall(CALLS.touch.inline, arguments, MESSAGE_API.invalid)
    if (this.hasResponded || this.heldLease !== undefined) return
    this.watcher?.check()
    if (this.watcher?.signal.aborted === true) return
    this.touchCount++
    this.touchedAtMs = performance.now()
    this.source.touch(this.buffer, this.start + ID_AT)
    this.watcher?.watch()
  }

  /**
   * Disables the automatic response when the handler ends. Call `finish` or `requeue` yourself, at
   * any time.
   */
  disableAutoResponse(): void {
    if (arguments.length > 0)
      checkCall(CALLS.disableAutoResponse.inline, arguments, MESSAGE_API.invalid)
    this.isAutoResponseDisabled = true
  }

  /**
   * Milliseconds until the message times out; undefined once it has timed out, or was finished or
   * requeued.
   *
   * @param hard whether to count to the limit that touching cannot extend.
   */
  timeUntilTimeoutMs(hard = false): number | undefined {
    if (arguments.length > 1 || typeof hard !== 'boolean')
      checkCall(CALLS.timeUntilTimeoutMs.inline, arguments, MESSAGE_API.invalid)
    if (this.hasResponded) return undefined
    const nowMs = performance.now()
    const limit = hard
      ? this.receivedAtMs + this.timingSource.maxMsgTimeoutMs
      : (this.heldLease?.expiryMs(nowMs) ?? this.touchedAtMs + this.timingSource.msgTimeoutMs)
    const leftMs = limit - nowMs
    return leftMs > 0 ? leftMs : undefined
  }

  /**
   * The fraction of the message's timeout that has passed since the message was received or
   * touched.
   *
   * @internal
   */
  timeoutUsed(nowMs: number): number {
    if (this.heldLease?.loss !== undefined) return 1
    return (nowMs - this.touchedAtMs) / this.timingSource.msgTimeoutMs
  }

  /** @internal */
  get runLimitMs(): number {
    return this.timingSource.maxRunMs ?? Infinity
  }

  /** @internal */
  runLimitError(): Error {
    const why = `the handler ran longer than max_run_time (${this.runLimitMs} ms)`
    const blocked = this.heldLease?.blockError()
    return blocked ?? new MessageTimeoutError(this.id, this.address, why)
  }

  /**
   * Fails the message of a handler that has reached its limit on run time. The message is settled
   * before its signal aborts, so that the handler can no longer respond.
   *
   * @internal
   */
  failAtRunLimit(error: Error): void {
    this.sendLateRequeue(error)
    if (this.hasResponded) return
    this.state = 'settled'
    this.source.fail!(this, error)
    this.watcher ??= new MessageSignal(this, this.timingSource)
    this.watcher.abort(error)
  }

  /**
   * Aborts the signal if the message is lost.
   *
   * @internal
   */
  checkSignal(): void {
    if (!this.hasResponded) this.watcher?.check()
  }

  /**
   * Writes the FIN of a leased message.
   *
   * @internal
   */
  writeFin(commands: CommandBuffer): void {
    commands.finishLease(this.buffer, this.start + ID_AT, this.heldLease!.token)
  }

  /** @internal */
  get keepsResult(): boolean {
    return this.source.keepsResults === true
  }

  /** @internal */
  get maxWaitMs(): number {
    return this.source.maxWaitMs
  }

  /** @internal */
  hasRunTooLong(nowMs: number): boolean {
    return (
      nowMs - this.receivedAtMs >= Math.max(this.source.maxMsgTimeoutMs, this.source.msgTimeoutMs)
    )
  }

  /**
   * A text that names the limit that the message has exceeded, and the remedy.
   *
   * @internal
   */
  get timeoutCause(): string {
    const { msgTimeoutMs, maxMsgTimeoutMs } = this.source
    return this.hasRunTooLong(performance.now())
      ? `has been in flight for over ${maxMsgTimeoutMs} ms, the limit for touching it (nsqd's --max-msg-timeout, or the channel's max_run_time); unless that is raised, it is delivered again`
      : `was neither answered nor touched for ${msgTimeoutMs} ms, so it is delivered again; set autoTouch or raise msgTimeoutMs, and do not block the event loop`
  }

  /** @internal */
  hasWaitedTooLong(nowMs: number): boolean {
    return nowMs - this.receivedAtMs > this.source.maxWaitMs
  }

  /**
   * Requeues a message that no handler has seen, without counting an attempt.
   *
   * @internal
   */
  returnUnread(): void {
    this.state = 'settled'
    this.source.returnUnread(this)
  }

  /**
   * Requeues a message for which this process has no handler, without counting an attempt.
   *
   * @internal
   */
  passOn(reason: string): void {
    this.state = 'settled'
    this.source.passOn!(this, reason)
  }

  /**
   * Settles the message without a response, because nsqd no longer expects one.
   *
   * @internal
   */
  drop(): void {
    if (this.hasResponded) return
    this.state = 'settled'
    this.source.drop(this)
  }

  /**
   * Whether the connection that delivered the message is closed. With `leases`, whether its lease is
   * lost.
   */
  get isStale(): boolean {
    return this.timingSource.isClosed
  }
}

/** Whether a handler whose job was cancelled has declared its work done, and has then returned. */
function outrunsStop({ hasCompleted, heldLease }: Message, error: Error | undefined): boolean {
  return hasCompleted === true && error === undefined && heldLease?.stop !== undefined
}
