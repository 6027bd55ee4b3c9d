// Hot: passes waiting messages to the user's handler, a limited number at a time.

import { AsyncResource } from 'node:async_hooks'
// Imported because the global `performance` is a getter, which costs as much as reading the clock.
import { performance } from 'node:perf_hooks'

import { asError } from '@tsq/protocol'
import { workLeftIn } from '@tsq/protocol/calls'

import { messageEndChannel, messageStartChannel } from '../../diagnostics.ts'
import { objectArray } from '../../object-array.ts'
import { isThenable } from '../../thenable.ts'
import type { Batches } from './batches.ts'
import { asyncStack } from './async-stack.ts'
import { type LimitedRun, limitingOf, RunLimit } from './run-limit.ts'
import type { Clock } from '../clock.ts'
import type { Deliveries } from '../deliveries.ts'
import type { Message } from '../message.ts'

/**
 * Handles a message. Resolve to finish it; reject to requeue it and back off.
 *
 * @category Consumer
 */
export type MessageHandler<Data = unknown> = (message: Message<Data>) => unknown

/**
 * Handles one or more messages. Those that it does not settle itself are finished if it resolves,
 * and requeued if it rejects. It may return an array with an item for each message, in which an
 * `Error` or a rejection from `Promise.allSettled` fails that message.
 *
 * @category Consumer
 */
export type BatchHandler<Data = unknown> = (messages: Message<Data>[]) => unknown

export interface HandlersSettings {
  /**
   * The user's handler. With `runBatch`, `batch` has all the messages, and `message` is the first.
   */
  readonly handler: (message: Message, batch?: readonly Message[]) => unknown
  readonly batches: Batches | undefined
  /** Whether another handler may start while `running` handlers are active. */
  hasRoom(running: number): boolean
  onHandlerError(error: Error, message: Message): void
  onHandlerEnd(): void
  /** Set if a handler is abandoned when its message reaches `max_run_time`. */
  readonly limit: RunLimitSettings | undefined
}

export interface RunLimitSettings {
  readonly brokerClock: Clock | undefined
  /** The number of abandoned handlers that are still running has changed. */
  onAbandoned(count: number): void
}

/** A handler or a loop's body that has called `close()`. */
export interface Caller {
  readonly message: Message
  /** Whether the handler or loop is awaiting the async function that calls this method. */
  isAwaiting(): boolean
  /** Set if the call may have come from the loop of another consumer. */
  readonly isInDoubt?: boolean
}

/** One running handler. Slots are reused, except for the slot of an abandoned handler. */
interface Slot extends LimitedRun {
  /** For a batch, its first message. */
  message: Message | undefined
  batch: readonly Message[] | undefined
  /**
   * Resolves after the slot's asynchronous handler has ended. Undefined once {@link showOnStack}
   * awaits the promise.
   */
  ended: Promise<void> | undefined
  /**
   * The name of the function that awaits {@link ended}. The name identifies the slot in an async
   * stack trace.
   */
  readonly name: string
  readonly onResolved: (result: unknown) => Promise<void> | undefined
  readonly onRejected: (reason: unknown) => void
}

/**
 * Handlers that never wait for I/O yield this often, so that FIN, TOUCH and heartbeats are still
 * sent.
 */
const TIME_SLICE_MS = 10
/**
 * While handlers take less than `QUICK_MS`, reading the clock is a large part of their cost, so the
 * clock is read only every `QUICK_STARTS` starts.
 */
const QUICK_MS = 0.05
const QUICK_STARTS = 8
const RESOURCE_TYPE = 'TsqHandler'
/**
 * The default options of an `AsyncResource`. They are passed explicitly because Node's own default
 * object is a dictionary, whose properties are slow to read.
 */
const RESOURCE_OPTIONS = { requireManualDestroy: false }
/**
 * The native `Promise`. A program may replace the global `Promise`, and V8's async stack trace
 * follows only native promises.
 */
const NativePromise = (async () => undefined)().constructor as PromiseConstructor

let slotCount = 0

function hasCause(error: Error, cause: Error): boolean {
  return error === cause || error.cause === cause
}

/**
 * Makes a slot appear in async stack traces, which list only functions that await. Awaiting every
 * handler would be a large part of a short handler's cost, so a handler is awaited only once a
 * trace is needed.
 */
function showOnStack(slot: Slot): void {
  const { ended } = slot
  if (ended === undefined || slot.message === undefined) return
  slot.ended = undefined
  const follow = async (): Promise<void> => await ended
  void Object.defineProperty(follow, 'name', { value: slot.name })()
}

/**
 * Makes a handler reject or wait as its result demands, for the spans and splits that must know its
 * outcome. {@link Handlers} reads any other result by itself, which saves a promise for each message.
 */
export function withOutcome<T>(handler: (given: T) => unknown): (given: T) => unknown {
  return (given) => {
    const result = handler(given)
    return isThenable(result) ? NativePromise.resolve(result).then(workLeftIn) : workLeftIn(result)
  }
}

export class Handlers {
  readonly #settings: HandlersSettings
  readonly #deliveries: Deliveries
  /** The async context in which the consumer was started. */
  readonly #context = new AsyncResource(RESOURCE_TYPE)
  readonly #slots: Slot[] = []
  readonly #free = objectArray<Slot>()
  /** The slot whose handler is on the call stack. */
  #current: Slot | undefined
  readonly #limit: RunLimit | undefined
  #abandonedCount = 0
  #isDispatching = false
  #isScheduled = false
  #yieldedAtMs = 0
  /** The cached result of {@link #asyncEndMs}. */
  #endedByMs: number | undefined

  constructor(deliveries: Deliveries, settings: HandlersSettings) {
    this.#deliveries = deliveries
    this.#settings = settings
    const { limit } = settings
    this.#limit = limit && new RunLimit(limit.brokerClock, () => this.checkLimit())
  }

  get running(): number {
    return this.#slots.length - this.#free.length
  }

  /** Finds the handler that is calling this method, directly or through other functions. */
  findCaller(): Caller | undefined {
    // Create these promises now. Later, `watchForHiddenAwait` would mistake them for the caller's
    // promises.
    for (const one of this.#slots) showOnStack(one)
    const slot = this.#current ?? (this.running === 0 ? undefined : this.#slotOnStack())
    const message = slot?.message
    return message && { message, isAwaiting: () => this.#slotOnStack()?.message === message }
  }

  #slotOnStack(): Slot | undefined {
    for (const slot of this.#slots) showOnStack(slot)
    const names = new Set(asyncStack().map((frame) => frame.getFunctionName()))
    return this.#slots.find(({ name }) => names.has(name))
  }

  /** The messages of each running handler. */
  get work(): (readonly Message[])[] {
    return this.#slots.flatMap(({ message, batch }) => (message ? [batch ?? [message]] : []))
  }

  /** The longest known limit on run time of a running handler; 0 if there is none. */
  get longestLimitMs(): number {
    let longestMs = 0
    for (const slot of this.#slots) {
      const limitMs = slot.message === undefined ? 0 : limitingOf(slot).runLimitMs
      if (limitMs < Infinity) longestMs = Math.max(longestMs, limitMs)
    }
    return longestMs
  }

  stop(): void {
    this.#settings.batches?.reset()
  }

  /** Stops abandoning handlers, because the consumer is closed. */
  stopLimit(): void {
    this.#limit?.stop()
  }

  /**
   * Abandons the handlers that have reached `max_run_time`. Call this when the limit may have
   * changed.
   */
  checkLimit(): void {
    const limit = this.#limit
    if (limit === undefined) return
    // Iterate over a copy, because abandoning a handler removes its slot and starts other handlers.
    for (const slot of this.#slots.slice()) {
      if (slot.message === undefined || slot === this.#current) continue
      if (limit.isOver(slot, performance.now())) this.#abandon(slot)
      else limit.watch(slot)
    }
  }

  /** Fails a run whose handler has not ended. Whatever the handler does later is ignored. */
  #abandon(slot: Slot): void {
    this.#slots.splice(this.#slots.indexOf(slot), 1)
    this.#settings.limit!.onAbandoned(++this.#abandonedCount)
    this.#fail(slot)
  }

  #fail(slot: Slot): void {
    const messages = slot.batch ?? [slot.message!]
    const error = limitingOf(slot).runLimitError()
    slot.message = undefined
    slot.batch = undefined
    const failed = messages.find((one) => !one.hasResponded && !one.isFailureReported)
    for (const message of messages) {
      if (!message.hasResponded) message.isFailureReported = true
      if (messageEndChannel.hasSubscribers) messageEndChannel.publish({ message, error })
      message.failAtRunLimit(error)
    }
    if (failed !== undefined) this.#settings.onHandlerError(error, failed)
    this.#settings.onHandlerEnd()
    this.dispatch()
  }

  /**
   * Dispatches only after all messages of the current read have been added, so that a slow handler
   * cannot delay the parsing of the rest.
   */
  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    process.nextTick(this.#onScheduled)
  }

  readonly #onScheduled = (): void => {
    this.#isScheduled = false
    this.dispatch()
  }

  readonly #onYielded = (): void => {
    this.#yieldedAtMs = performance.now()
    this.#onScheduled()
  }

  /** Starts handlers for waiting messages, up to the concurrency limit. */
  dispatch(): void {
    if (this.#isDispatching || this.#isScheduled || this.#deliveries.next === undefined) return
    this.#isDispatching = true
    this.#context.runInAsyncScope(this.#startWaiting)
    this.#isDispatching = false
  }

  readonly #startWaiting = (): void => {
    const deliveries = this.#deliveries
    const { batches } = this.#settings
    let nowMs = -Infinity
    let startsLeft = 0
    while (deliveries.next !== undefined && this.#settings.hasRoom(this.running)) {
      if (--startsLeft <= 0) {
        const previousMs = nowMs
        nowMs = performance.now()
        if (nowMs - previousMs < QUICK_MS) startsLeft = QUICK_STARTS
      }
      if (nowMs - Math.max(this.#yieldedAtMs, deliveries.next.receivedAtMs) > TIME_SLICE_MS) {
        this.#isScheduled = true
        setImmediate(this.#onYielded)
        return
      }
      const batch = batches?.take(nowMs, this.running === 0)
      const message = batches === undefined ? deliveries.take(nowMs) : batch?.[0]
      if (message === undefined) return
      // Give each handler its own async scope, so that its `AsyncLocalStorage.enterWith` cannot
      // leak into the next handler.
      const scope = new AsyncResource(RESOURCE_TYPE, RESOURCE_OPTIONS)
      scope.runInAsyncScope(this.#start, undefined, message, batch)
    }
  }

  readonly #start = (message: Message, batch: readonly Message[] | undefined): void => {
    const slot = this.#free.pop() ?? this.#makeSlot()
    slot.message = message
    slot.batch = batch
    this.#current = slot
    this.#limit?.onStart(slot)
    if (messageStartChannel.hasSubscribers) {
      for (const one of batch ?? [message]) messageStartChannel.publish({ message: one })
    }
    let pending: Promise<unknown> | undefined
    try {
      const settings = this.#settings
      const result = batch ? settings.handler(message, batch) : settings.handler(message)
      if (isThenable(result)) pending = NativePromise.resolve(result)
      else if (result !== undefined) pending = workLeftIn(result)
    } catch (error) {
      this.#end(slot, true, error)
      return
    } finally {
      this.#current = undefined
    }
    if (pending === undefined) this.#end(slot, false, undefined)
    else slot.ended = pending.then(slot.onResolved, slot.onRejected)
  }

  #makeSlot(): Slot {
    const slot: Slot = {
      message: undefined,
      batch: undefined,
      receivedAtMs: 0,
      ended: undefined,
      name: `tsqHandler${++slotCount}`,
      onResolved: (result) => {
        let left: Promise<void> | undefined
        try {
          if (result !== undefined) left = workLeftIn(result)
        } catch (error) {
          slot.onRejected(error)
          return undefined
        }
        if (left !== undefined) return left.then(slot.onResolved, slot.onRejected)
        this.#end(slot, false, undefined, true)
        return undefined
      },
      onRejected: (reason) => this.#end(slot, true, reason, true),
    }
    this.#slots.push(slot)
    return slot
  }

  /**
   * A time by which the current asynchronous handler had ended. Microtasks run in order, so one
   * reading of the clock serves every promise reaction that was queued before the reading.
   */
  #asyncEndMs(): number {
    if (this.#endedByMs !== undefined) return this.#endedByMs
    const nowMs = performance.now()
    if (this.running > 1) {
      this.#endedByMs = nowMs
      queueMicrotask(this.#forgetEndTime)
    }
    return nowMs
  }

  readonly #forgetEndTime = (): void => {
    this.#endedByMs = undefined
  }

  #end(slot: Slot, hasFailed: boolean, reason: unknown, isAsync = false): void {
    const { message, batch } = slot
    if (message === undefined) {
      this.#settings.limit!.onAbandoned(--this.#abandonedCount)
      return
    }
    this.#free.push(slot)
    // Check the limit here too. A handler may end after its limit but before the alarm fires,
    // because it has reacted to its signal or has blocked the event loop.
    if (this.#limit !== undefined) {
      const nowMs = isAsync ? this.#asyncEndMs() : performance.now()
      if (this.#limit.isOver(slot, nowMs)) {
        this.#fail(slot)
        return
      }
      if (!hasFailed && !message.isAutoResponseDisabled) message.heldLease?.willRespond(nowMs)
    }
    slot.message = undefined
    slot.batch = undefined
    if (messageEndChannel.hasSubscribers) {
      for (const one of batch ?? [message])
        messageEndChannel.publish({ message: one, error: reason })
    }
    const error = hasFailed ? asError(reason) : undefined
    if (error !== undefined && !message.isFailureReported) {
      // If the handler has failed because of its lost lease, mark the loss as reported, so that it
      // is not reported twice.
      if (message.heldLease?.blocked !== undefined && hasCause(error, message.heldLease.blocked))
        message.isFailureReported = true
      this.#settings.onHandlerError(error, batch?.find((one) => !one.hasResponded) ?? message)
    }
    if (batch === undefined) message.sendAutoResponse(error)
    else for (const one of batch) one.sendAutoResponse(error)
    this.#settings.onHandlerEnd()
    this.dispatch()
  }
}
