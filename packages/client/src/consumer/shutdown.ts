// Closes a consumer:
//
// 1. Stop connecting and send CLS everywhere.
// 2. Return the messages that no handler has seen.
// 3. Wait up to closeTimeoutMs for running handlers and started messages. Each connection closes
//    after its last response. If only handlers that have called close() are left by then, they may
//    be waiting for it: resolve their calls, and give them a second to respond.
// 4. Abort the signals of the remaining messages. Close their connections once nsqd has confirmed
//    CLS or after a second.
//
// With leases, a connection also stays until nsqd has confirmed its responses, and one that is lost
// meanwhile is made again.

import { startTimeout } from '../timers.ts'
import type { Deliveries } from './deliveries.ts'
import type { Caller, Handlers } from './handling/handlers.ts'
import { watchForHiddenAwait } from './handling/hidden-await.ts'
import type { LoopStyle, MessageStream } from './handling/message-stream.ts'
import type { Message } from './message.ts'
import type { Subscriptions } from './subscriptions.ts'

const DISCONNECT_TIMEOUT_MS = 1_000
/** How long a handler has to postpone its leased message, once its signal has aborted. */
const ABORT_GRACE_MS = 250
/** How long the current message may stay unsettled after its `for await` loop has exited. */
const LEAVE_GRACE_MS = 500
/**
 * How long a loop's first message may stay unsettled after the loop has exited. The first message
 * gets longer than later ones, because it is not known yet whether the loop starts a task for each
 * message.
 */
const FIRST_LEAVE_GRACE_MS = 5_000
/** How often `close()` checks whether the handler that called it is now awaiting the result. */
const CALLER_CHECK_MS = 20
/**
 * How long a handler that has called `close()` has to respond, once that call has resolved at the
 * timeout.
 */
const CALLER_GRACE_MS = 1_000
/** `close()` warns only after waiting this long. A shorter wait is not worth a warning. */
const ADVICE_AFTER_MS = 1_000
const ADVICE =
  'A handler or a loop that awaits close() waits for itself, unless it calls close({ except: message })'

export interface ShutdownParts {
  readonly subscriptions: Subscriptions
  readonly deliveries: Deliveries
  readonly handlers: Handlers | undefined
  readonly stream: MessageStream | undefined
  readonly timeoutMs: number
  onWarning(text: string): void
  onClosed(): void
}

interface Waiter {
  readonly isDone: () => boolean
  readonly resolve: () => void
}

export class Shutdown {
  /** Resolves when the consumer is closed. Never rejects. */
  readonly done: Promise<void>
  readonly #parts: ShutdownParts
  readonly #waiters = new Set<Waiter>()
  /** The handlers that are awaiting `close()`. */
  readonly #callers = new Set<Caller>()
  /** The handlers that have called `close()`, whether or not they await the call. */
  readonly #suspects = new Set<Caller>()
  /** Whether the timeout has passed, and only handlers that have called `close()` are left. */
  #isOverdue = false
  /** The current message of a loop that has exited without settling it. */
  #leftBehind: Message | undefined
  #isRequested = false
  #isClosed = false

  constructor(parts: ShutdownParts) {
    this.#parts = parts
    this.done = this.#until(() => this.#isClosed)
  }

  /**
   * Separate from the constructor, because step 1 emits events whose listeners may call `close()`
   * again.
   */
  async run(): Promise<void> {
    const { subscriptions, deliveries, handlers, stream, timeoutMs } = this.#parts
    subscriptions.drain()
    handlers?.stop()
    deliveries.returnUnread()
    const isDisconnected = (): boolean => subscriptions.isDisconnected
    const isIdle = (): boolean =>
      isDisconnected() &&
      !handlers?.running &&
      stream?.unsettled === undefined &&
      deliveries.lost.size === 0
    await this.#until(isIdle, timeoutMs)
    if (this.#areOthersDone(this.#suspects)) {
      this.#isOverdue = true
      this.onProgress()
      await this.#until(isIdle, CALLER_GRACE_MS)
    } else if (
      this.#isRequested &&
      timeoutMs > ADVICE_AFTER_MS &&
      (handlers?.running || stream?.unsettled)
    ) {
      this.#parts.onWarning(
        `close() has stopped waiting for unfinished work after ${timeoutMs} ms (closeTimeoutMs). ${ADVICE}`,
      )
    }
    subscriptions.abortLeases()
    if (subscriptions.hasUnansweredLeases)
      await this.#until(() => !subscriptions.hasUnansweredLeases, ABORT_GRACE_MS)
    subscriptions.abandon()
    deliveries.checkSignals()
    await this.#until(isDisconnected, DISCONNECT_TIMEOUT_MS)
    subscriptions.destroy()
    deliveries.stop()
    handlers?.stopLimit()
    this.#parts.onClosed()
    this.#isClosed = true
    this.onProgress()
  }

  /** Call when a handler has ended, a message was settled or a connection has changed. */
  onProgress(): void {
    for (const waiter of this.#waiters) if (waiter.isDone()) waiter.resolve()
  }

  /**
   * The result of `close()` for a handler that closes its own consumer, and would otherwise wait
   * for itself. Resolves when only such handlers and their messages are left.
   *
   * A handler may also call `close()` without awaiting the result. Any other code that awaits the
   * result must then wait for that handler too.
   *
   * @param mayBeHidden whether to look for a wait that the stack trace does not show.
   */
  doneExcept(caller: Caller, mayBeHidden: boolean): Promise<void> {
    let isHidden: (() => boolean) | undefined
    const done = this.#followCaller(caller, () => isHidden?.() === true)
    if (mayBeHidden) isHidden = watchForHiddenAwait()
    return done
  }

  /**
   * Checks repeatedly whether the caller awaits `close()`. After an `await` in this function, the
   * stack trace lists the functions that await its result, unless the wait is hidden.
   */
  async #followCaller(caller: Caller, isHidden: () => boolean): Promise<void> {
    const callers = this.#callers
    const isDone = (): boolean =>
      this.#isClosed || this.#isOverdue || (callers.has(caller) && this.#areOthersDone(callers))
    this.#suspects.add(caller)
    let heldChecks = 0
    do {
      await this.#until(isDone, CALLER_CHECK_MS)
      if (caller.isAwaiting() || isHidden()) callers.add(caller)
      else callers.delete(caller)
      const isHeld = !callers.has(caller) && this.#areOthersDone(this.#suspects)
      if (isHeld && ++heldChecks === ADVICE_AFTER_MS / CALLER_CHECK_MS) this.#adviseCaller()
    } while (!isDone())
    this.onProgress()
    this.#parts.subscriptions.flush()
  }

  #adviseCaller(): void {
    const { timeoutMs } = this.#parts
    this.#parts.onWarning(
      `close() is waiting up to ${timeoutMs} ms (closeTimeoutMs) for the handler that has called it. ${ADVICE}`,
    )
  }

  /**
   * Whether only the callers' own messages are left. False if the callers are done too, since the
   * consumer then closes without waiting.
   */
  #areOthersDone(callers: ReadonlySet<Caller>): boolean {
    const { subscriptions, deliveries, handlers, stream } = this.#parts
    const own = new Set([...callers].map(({ message }) => message))
    const work = handlers?.work ?? []
    if (!work.every((messages) => messages.some((one) => own.has(one)))) return false
    for (const message of work.flat()) own.add(message)
    const held = [
      ...work.flat(),
      ...deliveries.started,
      ...deliveries.lost,
      ...(stream?.unsettled ? [stream.unsettled] : []),
    ]
    return held.length > 0 && held.every((one) => own.has(one)) && subscriptions.isDrained
  }

  /**
   * Called when the program calls `close()`, which does not wait for a message that a loop may have
   * abandoned.
   */
  onRequested(except: Message | undefined): void {
    this.#isRequested = true
    if (this.#leftBehind !== except) this.#leftBehind?.requeue(0, { backoff: false })
  }

  /**
   * Called when a `for await` loop exits. A concurrent loop passes its messages to tasks, and the
   * consumer waits for all those messages.
   *
   * In any other loop, the current message may be abandoned or still in use, since an iterator
   * cannot distinguish `throw` from `break`. The message gets a grace period, and is then requeued
   * if the loop has evidently failed. Otherwise the message keeps the consumer open, but no longer
   * blocks the loop's caller.
   */
  async leaveLoop(current: Message | undefined, style: LoopStyle): Promise<void> {
    if (current !== undefined && style !== 'concurrent') {
      const { subscriptions, timeoutMs } = this.#parts
      const hasFailed = (): boolean => current.isUnparsable === true
      const mayHaveTask = style === 'unknown' && subscriptions.ready.maxInFlight > 1 && !hasFailed()
      const longerMs = mayHaveTask ? Math.min(FIRST_LEAVE_GRACE_MS, timeoutMs / 2) : 0
      await this.#until(
        () => this.#isClosed || current.hasResponded,
        Math.max(LEAVE_GRACE_MS, longerMs),
      )
      if (!current.hasResponded && !hasFailed() && !this.#isRequested) {
        this.#leftBehind = current
        return
      }
      current.requeue(0, { backoff: false })
    }
    await this.done
  }

  #until(isDone: () => boolean, timeoutMs?: number): Promise<void> {
    if (isDone()) return Promise.resolve()
    return new Promise((resolve) => {
      const waiter: Waiter = {
        isDone,
        resolve: () => {
          timeout?.stop()
          this.#waiters.delete(waiter)
          resolve()
        },
      }
      const timeout = timeoutMs === undefined ? undefined : startTimeout(timeoutMs, waiter.resolve)
      this.#waiters.add(waiter)
    })
  }
}
