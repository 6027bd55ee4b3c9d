// Finds the messages that make a batch fail, so that the others neither use up their attempts nor
// become dead letters.
//
// A failed part is halved, and both halves join the end of a queue. While some parts succeed, that
// goes on until every bad message has failed alone. When calls keep failing, the cause is either
// many bad messages or an outage. Single messages, drawn at random, tell the two apart: if those
// fail too, the rest fail without being tried. That is an estimate, so a message that would become
// a dead letter is still tried.

import { performance } from 'node:perf_hooks'

import { asError } from '@tsq/protocol'

import { isThenable } from '../../thenable.ts'
import { TOUCH_AT_START_AFTER } from '../deliveries.ts'
import type { Message } from '../message.ts'
import { inScope } from './admission.ts'
import type { BatchHandler } from './handlers.ts'

/**
 * Failed calls in a row after which only single messages are tried. One bad message causes at most
 * two.
 */
const FAILURES_BEFORE_SINGLES = 3
/**
 * Failed calls in a row that end the search. An outage is less likely once a part has succeeded.
 */
const MAX_FAILURES = { beforeSuccess: 11, afterSuccess: 32 }

export interface SplitterSettings {
  isClosing(): boolean
  isLastAttempt(message: Message): boolean
  /** The functions to call when closing begins. */
  readonly onClosing: Set<() => void>
  onHandlerError(error: Error, message: Message): void
}

interface Part {
  readonly messages: readonly Message[]
  /** What the last call with these messages has thrown. */
  readonly thrown: unknown
}

/**
 * The result rejects if some message has failed in the end. It leaves those of that last failure
 * unsettled.
 */
export function splitting(handler: BatchHandler, settings: SplitterSettings): BatchHandler {
  return (batch) => {
    if (batch.length === 1) return handler(batch)
    const split = (thrown: unknown): Promise<void> =>
      new Search(handler, settings, batch).run(thrown)
    try {
      // A copy, since the handler may change its array.
      const result = handler([...batch])
      return isThenable(result) ? Promise.resolve(result).catch(split) : result
    } catch (thrown) {
      return split(thrown)
    }
  }
}

class Search {
  readonly #handler: BatchHandler
  readonly #settings: SplitterSettings
  readonly #batch: readonly Message[]
  readonly #untried: Part[] = []
  /**
   * The parts that are not tried again. They are requeued together at the end, so that the consumer
   * backs off once.
   */
  readonly #failed: Part[] = []
  /** The messages that an outage has failed without a call. They are reported as one failure. */
  #givenUp: Part | undefined
  #failuresInARow = 0
  #hasSucceeded = false

  constructor(handler: BatchHandler, settings: SplitterSettings, batch: readonly Message[]) {
    this.#handler = handler
    this.#settings = settings
    this.#batch = batch
  }

  async run(thrown: unknown): Promise<void> {
    this.#onFailed(this.#batch, thrown)
    // The running call may outlast close(), which then takes the connection.
    const returnUntried = (): void => this.#returnUntried(thrown)
    this.#settings.onClosing.add(returnUntried)
    while (this.#untried.length > 0 && !this.#settings.isClosing()) {
      const part = this.#takeNext()
      if (part.messages.every(mayTryAgain)) await this.#try(part.messages)
      else this.#setAsideLost(part)
      if (this.#isOutage) this.#failUntried()
    }
    this.#settings.onClosing.delete(returnUntried)
    returnUntried()
    this.#end(thrown)
  }

  /** Leaves only the messages on their last attempt to be tried. */
  #failUntried(): void {
    for (const { messages, thrown } of this.#untried.splice(0)) {
      const last = messages.filter((one) => this.#settings.isLastAttempt(one))
      const others = messages.filter((one) => !last.includes(one))
      if (last.length > 0) this.#untried.push({ messages: last, thrown })
      if (others.length === 0) continue
      this.#givenUp = { messages: [...(this.#givenUp?.messages ?? []), ...others], thrown }
    }
  }

  get #isOutage(): boolean {
    const limit = this.#hasSucceeded ? MAX_FAILURES.afterSuccess : MAX_FAILURES.beforeSuccess
    return this.#failuresInARow >= limit
  }

  #takeNext(): Part {
    const untried = this.#untried
    if (this.#failuresInARow < FAILURES_BEFORE_SINGLES) return untried.shift()!
    const { messages, thrown } = untried.splice(randomIndex(untried), 1)[0]!
    const single = messages[randomIndex(messages)]!
    if (messages.length > 1)
      untried.push({ messages: messages.filter((one) => one !== single), thrown })
    return { messages: [single], thrown }
  }

  async #try(messages: readonly Message[]): Promise<void> {
    // Each call gets the full timeout, and the messages that wait for it must last as long.
    const nowMs = performance.now()
    for (const message of this.#batch) {
      if (mayTryAgain(message) && message.timeoutUsed(nowMs) > TOUCH_AT_START_AFTER) message.touch()
    }
    try {
      await inScope(this.#handler, [...messages])
    } catch (thrown) {
      this.#onFailed(messages, thrown)
      return
    }
    this.#hasSucceeded = true
    this.#failuresInARow = 0
    for (const message of messages) message.sendAutoResponse(undefined)
  }

  #onFailed(tried: readonly Message[], thrown: unknown): void {
    this.#failuresInARow++
    const left = tried.filter((one) => !one.hasResponded && !one.isAutoResponseDisabled)
    if (tried.length === 1 || left.length === 0) {
      this.#failed.push({ messages: tried, thrown })
      return
    }
    const middle = Math.ceil(left.length / 2)
    for (const messages of [left.slice(0, middle), left.slice(middle)]) {
      if (messages.length > 0) this.#untried.push({ messages, thrown })
    }
  }

  #setAsideLost({ messages, thrown }: Part): void {
    const left = new Set(messages.filter(mayTryAgain))
    if (left.size > 0) this.#untried.unshift({ messages: [...left], thrown })
    this.#failed.push({ messages: messages.filter((one) => !left.has(one)), thrown })
  }

  /**
   * At close no handler starts. Nothing is known against these messages, so the delivery does not
   * count.
   */
  #returnUntried(thrown: unknown): void {
    const messages = this.#untried.splice(0).flatMap((part) => part.messages)
    if (messages.length === 0) return
    for (const message of messages) if (mayTryAgain(message)) message.returnUnread()
    this.#failed.push({ messages, thrown })
  }

  /** Each bad message is reported. If no call has succeeded, that is one failure. */
  #end(firstThrown: unknown): void {
    const last = this.#givenUp ?? this.#failed.pop()
    if (last === undefined) {
      // Messages with `disableAutoResponse()` were left to the handler, and its failure must not go
      // unreported.
      if (this.#batch.every((message) => message.hasResponded)) return
      throw firstThrown
    }
    for (const { messages, thrown } of this.#failed) {
      const error = asError(thrown)
      if (this.#hasSucceeded) this.#settings.onHandlerError(error, messages[0]!)
      for (const message of messages) message.sendAutoResponse(error)
    }
    throw last.thrown
  }
}

/**
 * Whether nsqd still waits for the message, and no more than half of the time that touching can
 * gain it is used.
 */
function mayTryAgain(message: Message): boolean {
  const hardLeftMs = message.timeUntilTimeoutMs(true) ?? 0
  const usedMs = performance.now() - message.receivedAtMs
  const isLost = message.isStale || message.isTimedOut || message.watcher?.signal.aborted === true
  return !isLost && hardLeftMs > usedMs
}

function randomIndex({ length }: readonly unknown[]): number {
  return Math.floor(Math.random() * length)
}
