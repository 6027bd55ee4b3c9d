// Hot: owns every received message until it is settled.
//
//   arrival ─► waiting ─take─► started ─FIN or REQ─► settled
//                 └─ returned unread, timed out or connection lost ─► settled
//
// Waiting must not use up a message's timeout. It is touched while it waits and again when it
// starts, so its handler gets the full timeout. TOUCH cannot extend nsqd's --max-msg-timeout, so it
// is returned unread well before that limit.

import { performance } from 'node:perf_hooks'
import { Fifo } from '../fifo.ts'
import { objectArray } from '../object-array.ts'
import type { Message } from './message.ts'

/** These constants are fractions of the message timeout. */
const CHECK_INTERVAL = 1 / 8
const TOUCH_WAITING_AFTER = 1 / 4
export const TOUCH_AT_START_AFTER = 1 / 32
const AUTO_TOUCH_AFTER = 1 / 2

export class Deliveries {
  readonly #waiting = new Fifo<Message>()
  /**
   * The started messages, unordered. Each message stores its index, so that it can be removed in
   * constant time.
   */
  readonly #started = objectArray<Message>()
  readonly #autoTouch: boolean
  readonly #lost = new Set<Message>()
  readonly #onLostReleased: () => void
  readonly #onTimedOut: (message: Message) => void
  #shortestTimeoutMs = Infinity
  #timer: NodeJS.Timeout | undefined
  #checkedAtMs = 0
  /**
   * Until this time, redeliveries that piled up during a pause of this process may still arrive.
   */
  #recoveringUntilMs = 0
  #hasNewRedelivery = false
  #isClosing = false

  /** @param autoTouch whether to keep started messages alive too. */
  constructor(
    autoTouch: boolean,
    onLostReleased: () => void = () => {},
    onTimedOut: (message: Message) => void = () => {},
  ) {
    this.#onTimedOut = onTimedOut
    this.#onLostReleased = onLostReleased
    this.#autoTouch = autoTouch
  }

  /** The message that has waited longest. */
  get next(): Message | undefined {
    return this.#waiting.peek()
  }

  get waitingCount(): number {
    return this.#waiting.length
  }

  /** The messages that user code has seen and can still settle. */
  get started(): readonly Message[] {
    return this.#started
  }

  /**
   * The started messages whose connection or lease is gone, while user code may still be working on
   * them. Each message stays in the set for as long as it would have stayed in flight. A handler
   * that hangs therefore blocks the consumer no longer than it would without a reconnect.
   */
  get lost(): ReadonlySet<Message> {
    return this.#lost
  }

  add(message: Message): void {
    this.#hasNewRedelivery ||= message.attempts > 1
    if (this.#isClosing) message.returnUnread()
    else this.#waiting.push(message)
  }

  /** Starts the next message that can still be handled. */
  take(nowMs: number): Message | undefined {
    if (this.#hasNewRedelivery) this.#dropSuperseded(nowMs)
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (!keepWaiting(next, nowMs, TOUCH_AT_START_AFTER)) continue
      next.state = 'started'
      if (next.heldLease !== undefined) next.heldLease.wasStarted = true
      next.startedIndex = this.#started.push(next) - 1
      return next
    }
    return undefined
  }

  /** Stops tracking a started message. */
  release(message: Message): void {
    message.watcher?.stop()
    if (this.#lost.size > 0 && this.#lost.delete(message)) this.#onLostReleased()
    const index = message.startedIndex
    if (index < 0) return
    const last = this.#started.pop()!
    if (last !== message) {
      this.#started[index] = last
      last.startedIndex = index
    }
    message.startedIndex = -1
  }

  /**
   * Makes {@link check} run often enough for an nsqd with this message timeout. One timer serves
   * all messages.
   */
  watch(msgTimeoutMs: number): void {
    if (msgTimeoutMs >= this.#shortestTimeoutMs) return
    this.#shortestTimeoutMs = msgTimeoutMs
    this.#checkedAtMs = performance.now()
    clearInterval(this.#timer)
    this.#timer = setInterval(() => this.check(), msgTimeoutMs * CHECK_INTERVAL).unref()
  }

  /**
   * Touches the messages that need it, and releases the messages that can no longer be finished or
   * requeued.
   */
  check(): void {
    const nowMs = performance.now()
    this.#detectPause(nowMs)
    this.#checkedAtMs = nowMs
    for (let left = this.#waiting.length; left > 0; left--) {
      const message = this.#waiting.shift()!
      if (keepWaiting(message, nowMs, TOUCH_WAITING_AFTER)) this.#waiting.push(message)
    }
    this.checkSignals()
    for (let index = this.#started.length - 1; index >= 0; index--) {
      const message = this.#started[index]
      // The array has shrunk during this loop, because an abort listener has settled several
      // messages.
      if (message === undefined) continue
      const used = message.timeoutUsed(nowMs)
      if (message.isStale) {
        this.release(message)
        this.#lost.add(message)
        continue
      }
      // Skip a leased message, because the `Holder` renews the lease and reports its end.
      if (message.heldLease !== undefined) continue
      if (used >= 1 || message.hasRunTooLong(nowMs)) this.#onTimedOut(message)
      if (this.#autoTouch && used > AUTO_TOUCH_AFTER && used < 1) message.touch()
    }
    for (const message of this.#lost) if (!this.#mayBeInUse(message)) this.release(message)
  }

  #mayBeInUse(message: Message): boolean {
    // A handler that responds manually need not respond after its signal aborts, so do not wait for
    // its response.
    const isGivenUp = message.isAutoResponseDisabled && message.watcher?.signal.aborted === true
    return !isGivenUp && message.timeUntilTimeoutMs(this.#autoTouch) !== undefined
  }

  /** Aborts the signals of the started messages that are lost. */
  checkSignals(): void {
    // Iterate over a copy, because abort listeners may settle messages.
    for (const message of this.#started.filter(({ watcher }) => watcher !== undefined))
      message.checkSignal()
  }

  /**
   * Returns the waiting messages to nsqd, and all that arrive later. Send CLS first, or nsqd would
   * deliver them to this consumer again.
   */
  returnUnread(): void {
    this.#isClosing = true
    const nowMs = performance.now()
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (isLost(next, nowMs)) next.drop()
      else next.returnUnread()
    }
  }

  /** Returns up to `count` waiting messages to nsqd. */
  returnSome(count: number): void {
    for (let left = Math.min(count, this.#waiting.length); left > 0; left--) {
      const message = this.#waiting.shift()!
      if (isLost(message, performance.now())) message.drop()
      else message.returnUnread()
    }
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #detectPause(nowMs: number): void {
    const timeoutMs = this.#shortestTimeoutMs
    if (nowMs - this.#checkedAtMs > timeoutMs / 2) this.#recoveringUntilMs = nowMs + timeoutMs
  }

  /**
   * Drops all but the last delivery of each waiting message. While this process is paused, nsqd
   * delivers a message again at every timeout, and only the last delivery can still be answered.
   */
  #dropSuperseded(nowMs: number): void {
    this.#hasNewRedelivery = false
    this.#detectPause(nowMs)
    if (nowMs > this.#recoveringUntilMs) return
    const latest = new Map<string, Message>()
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      const key = `${next.address} ${next.id}`
      latest.get(key)?.drop()
      latest.delete(key)
      latest.set(key, next)
    }
    for (const message of latest.values()) this.#waiting.push(message)
  }
}

/**
 * Touches a waiting message that has used `touchAfter` of its timeout. Returns false if the message
 * was dropped or returned instead.
 */
function keepWaiting(message: Message, nowMs: number, touchAfter: number): boolean {
  const used = message.timeoutUsed(nowMs)
  if (used >= 1 || message.isStale) message.drop()
  else if (message.hasWaitedTooLong(nowMs)) message.returnUnread()
  else if (used > touchAfter) message.touch()
  return !message.hasResponded
}

/** Whether nsqd has taken the message back. A REQ might then hit the message's next delivery. */
function isLost(message: Message, nowMs: number): boolean {
  return message.isStale || message.timeoutUsed(nowMs) >= 1
}
