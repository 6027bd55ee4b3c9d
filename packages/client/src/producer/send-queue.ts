// Hot: the one path of every publish, and the lifecycle that a producer and a pool share.
//
//   call ─► waiting (in call order) ─► a link's pipeline ─► settled
//              ▲                            │
//              └──── unread, or retried ────┘

import { asError } from '@tsq/protocol'
import type { TemporalDuration } from '@tsq/protocol/calls'

import type { Body } from '../body.ts'
import type { Address } from '../connection/address.ts'
import { ArgumentError, ClosedError, OutcomeUnknownError, QueueTimeoutError } from '../errors.ts'
import type { Reporter } from '../reporter.ts'
import { startTimeout, Ticker, tickMsOf } from '../timers.ts'
import { Link, type LinkChange, type LinkHost } from './link.ts'
import { overload, Pending } from './pending.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { ProducerEvents, ProducerStats } from './producer-events.ts'
import { PublishFactory } from './publish-factory.ts'
import type { PublishOptions } from './publish-options.ts'
import type { Publish } from './publish.ts'

/** The longest wait between connection attempts while `close()` waits for publishes. */
const CLOSING_RETRY_MS = 500

/** What differs between a producer and a pool. */
export interface Router {
  /** What error messages call the owner of the queue, such as `producer`. */
  readonly name: string
  /** The address that errors report. Undefined unless there is only one nsqd. */
  readonly address: string | undefined
  /**
   * Whether a publish that times out during `close()` fails with `ERR_CLOSED`, not
   * `ERR_QUEUE_TIMEOUT`.
   */
  readonly expiresAsClosed?: boolean
  /**
   * Returns the connected link that is to send the publish now, or undefined if it must wait. While
   * an earlier publish with the same key waits, so must this one. When the result may have changed,
   * {@link SendQueue.wake} must be called.
   */
  route(publish: Publish): Link | undefined
  /**
   * Decides whether a new publish is refused.
   *
   * @param link the link that is about to send the publish; undefined if the publish will wait.
   */
  refusalOf(publish: Publish, link: Link | undefined): Error | undefined
  onAccepted?(publish: Publish): void
  onSend?(publish: Publish, link: Link): void
  /**
   * The publish has left the link that `onSend` named.
   *
   * @param acknowledgedBy that link, if the response was `OK`.
   */
  onReturn?(publish: Publish, acknowledgedBy: Link | undefined): void
  /** Whether to send the publish again after it has failed at `link`. */
  mayRetry?(publish: Publish, link: Link, error: Error): boolean
  /** Whether to drop the connection to an nsqd that has sent no fast heartbeat for `silentMs`. */
  isLost?(silentMs: number): boolean
  /**
   * Set if an address leads to a port other than nsqd's TCP port. Waiting cannot help then, so
   * waiting publishes fail with this error.
   */
  readonly wrongPort?: Error | undefined
  onChange(link: Link, change: LinkChange): void
  /** Called just before the queue closes its links. */
  onClose(error: ClosedError): void
}

export class SendQueue implements LinkHost {
  readonly options: ProducerSettings
  readonly reporter: Reporter<ProducerEvents>
  /** Why nothing can be sent now; becomes the `cause` when a publish times out. */
  lastError: Error | undefined
  readonly #router: Router
  readonly #factory: PublishFactory
  readonly #pending = new Pending()
  readonly #links = new Set<Link>()
  #waiting: Publish[] = []
  /**
   * Whether waiting publishes may have become routable. New publishes then queue behind the waiting
   * ones, to keep the call order.
   */
  #isDispatchDue = false
  #isDispatching = false
  /** Times out the waiting publishes. It stops at the first tick at which no publish waits. */
  #ticker: Ticker | undefined
  #connects = 0
  #closing: Promise<void> | undefined
  #isClosed = false

  constructor(options: ProducerSettings, reporter: Reporter<ProducerEvents>, router: Router) {
    this.options = options
    this.reporter = reporter
    this.#router = router
    this.#factory = new PublishFactory(options)
  }

  get stats(): ProducerStats {
    const { published, failed, messages, bytes } = this.#pending
    return {
      messagesPublished: published,
      messagesFailed: failed,
      pendingMessages: messages,
      pendingBytes: bytes,
      connects: this.#connects,
    }
  }

  get isClosing(): boolean {
    return this.#closing !== undefined
  }

  addLink(address: Address): Link {
    const link = new Link(address, this)
    this.#links.add(link)
    return link
  }

  closedError(): ClosedError {
    return new ClosedError(`${this.#router.name} is closed`, this.#router.address)
  }

  // --- calls

  publish(topic: string, body: Body, options: PublishOptions | undefined): Promise<void> {
    try {
      return this.#accept(this.#factory.single(topic, body, options, false), options)
    } catch (error) {
      return Promise.reject(asError(error))
    }
  }

  async publishForId(
    topic: string,
    body: Body,
    options: PublishOptions | undefined,
  ): Promise<string | undefined> {
    const publish = this.#factory.single(topic, body, options, true)
    await this.#accept(publish, options)
    return publish.messageId
  }

  publishMany(
    topic: string,
    bodies: readonly Body[],
    options: PublishOptions | undefined,
  ): Promise<void> {
    try {
      return this.#accept(this.#factory.many(topic, bodies, options), options)
    } catch (error) {
      return Promise.reject(asError(error))
    }
  }

  publishDeferred(
    topic: string,
    body: Body,
    delayMs: number | TemporalDuration,
    options: PublishOptions | undefined,
  ): Promise<void> {
    if (options?.delayMs !== undefined && options.delayMs !== delayMs) {
      const text =
        'publishDeferred takes its delay as its third argument, and not as the option delayMs'
      return Promise.reject(new ArgumentError('ERR_ARGUMENT', text))
    }
    // Untyped callers can omit the delay. NaN makes that an error instead of an immediate publish.
    return this.publish(topic, body, { ...options, delayMs: delayMs ?? NaN })
  }

  flush(): Promise<void> {
    this.#flushBatches()
    return this.#pending.flushed()
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  #accept(publish: Publish, options: PublishOptions | undefined): Promise<void> {
    if (this.#closing !== undefined) throw this.closedError()
    const signal = options?.signal
    if (signal !== undefined && signal !== null && typeof signal.throwIfAborted !== 'function')
      throw new ArgumentError('ERR_ARGUMENT', 'the option signal must be an AbortSignal')
    signal?.throwIfAborted()
    const router = this.#router
    const nodes = Math.max(1, this.#links.size)
    const full = overload(this.#pending, publish, this.options, nodes, router.address)
    if (full !== undefined) throw full
    const isBehind = this.#isDispatchDue || this.#isDispatching
    const link = isBehind ? undefined : router.route(publish)
    const refusal = router.refusalOf(publish, link)
    if (refusal !== undefined) throw refusal
    this.#pending.add(publish, signal)
    if (link !== undefined) this.#send(publish, link)
    else this.#wait(publish)
    if (isBehind) this.wake()
    router.onAccepted?.(publish)
    return publish.promise
  }

  // --- waiting

  /** Routes the waiting publishes again, before any new publish. */
  wake(): void {
    if (this.#isDispatchDue || this.#waiting.length === 0) return
    this.#isDispatchDue = true
    process.nextTick(() => {
      if (this.#isDispatchDue) this.#dispatch()
    })
  }

  rejectWaiting(error: Error): void {
    for (const publish of this.#takeWaiting()) this.#fail(publish, error)
    this.#stopTickerIfIdle()
  }

  #dispatch(): void {
    this.#isDispatchDue = false
    this.#isDispatching = true
    for (const publish of this.#takeWaiting()) {
      if (publish.isSettled) continue
      const link = this.#router.route(publish)
      if (link === undefined) this.#wait(publish)
      else this.#send(publish, link)
    }
    this.#isDispatching = false
    const { wrongPort } = this.#router
    if (wrongPort !== undefined) this.rejectWaiting(wrongPort)
    if (this.#pending.isFlushing) this.#flushBatches()
  }

  /** Sorts into call order, because publishes that a link returned were appended. */
  #takeWaiting(): Publish[] {
    const waiting = this.#waiting.toSorted((a, b) => a.sequence - b.sequence)
    this.#waiting = []
    return waiting
  }

  #send(publish: Publish, link: Link): void {
    this.#router.onSend?.(publish, link)
    link.pipeline?.send(publish)
  }

  #flushBatches(): void {
    for (const link of this.#links) link.pipeline?.flush()
  }

  #wait(publish: Publish): void {
    this.#waiting.push(publish)
    const tickMs = tickMsOf(this.options.queueTimeoutMs)
    // The current tick began before this publish did. Discount the tick, or the publish would time
    // out early.
    if (this.#ticker !== undefined && publish.waitedMs === 0) publish.waitedMs = 1 - tickMs
    this.#ticker ??= new Ticker(tickMs, { onTick: () => this.#expire(tickMs) })
  }

  #expire(elapsedMs: number): void {
    const { queueTimeoutMs } = this.options
    const details = { address: this.#router.address, cause: this.lastError }
    for (const publish of this.#takeWaiting()) {
      publish.waitedMs += elapsedMs
      if (publish.isSettled) continue
      if (publish.waitedMs < queueTimeoutMs) {
        this.#waiting.push(publish)
        continue
      }
      const failure = publish.failures?.at(-1)?.error
      if (this.isClosing && this.#router.expiresAsClosed) this.#fail(publish, this.closedError())
      else this.#fail(publish, failure ?? new QueueTimeoutError(queueTimeoutMs, details))
    }
    this.#stopTickerIfIdle()
  }

  #stopTickerIfIdle(): void {
    if (this.#waiting.length > 0) return
    this.#ticker?.stop()
    this.#ticker = undefined
  }

  /**
   * Fails a publish. If an earlier attempt may have been stored, the caller gets that attempt's
   * error, because a later error would wrongly say that nothing was stored.
   */
  #fail(publish: Publish, error: Error): void {
    const unknown = publish.failures?.find((one) => one.error instanceof OutcomeUnknownError)
    this.#pending.settle(publish, unknown?.error ?? error)
  }

  // --- links

  onResult(link: Link, publish: Publish, error: Error | undefined): void {
    this.#router.onReturn?.(publish, error === undefined ? link : undefined)
    if (error === undefined) {
      this.#pending.settle(publish, undefined)
    } else if (this.#router.mayRetry?.(publish, link, error) === true) {
      publish.failures = [...(publish.failures ?? []), { address: link.address, error }]
      publish.waitedMs = 0
      this.#requeue(publish)
    } else {
      this.#fail(publish, error)
    }
  }

  onUnread(publish: Publish): void {
    this.#router.onReturn?.(publish, undefined)
    this.#requeue(publish)
  }

  isLost(silentMs: number): boolean {
    return this.#router.isLost?.(silentMs) === true
  }

  #requeue(publish: Publish): void {
    if (publish.isSettled) return
    if (this.#isClosed) {
      this.#fail(publish, this.closedError())
      return
    }
    this.#wait(publish)
    this.wake()
  }

  onChange(link: Link, change: LinkChange): void {
    if ('error' in change) this.lastError = change.error
    if (change.kind === 'closed') this.#links.delete(link)
    if (change.kind === 'connected') this.#connects++
    if (this.isClosing) link.retryWithin(CLOSING_RETRY_MS)
    this.#router.onChange(link, change)
    if (change.kind === 'connected') this.#dispatch()
    else this.wake()
  }

  async #shutDown(): Promise<void> {
    if (this.#waiting.length > 0) for (const link of this.#links) link.retryWithin(0)
    const flushed = this.flush()
    await new Promise<void>((resolve) => {
      const timeout = startTimeout(this.options.closeTimeoutMs, resolve)
      void flushed.then(() => resolve(timeout.stop()))
    })
    this.#isClosed = true
    const error = this.closedError()
    this.#router.onClose(error)
    for (const link of this.#links) link.close(error)
    this.rejectWaiting(error)
    await flushed
  }
}
