import { Fifo } from '../../fifo.ts'
import type { Message } from '../message.ts'
import type { Caller } from './handlers.ts'
import { LoopIdentity } from './loop-identity.ts'

type Reader = (result: IteratorResult<Message, undefined>) => void

/**
 * `concurrent` once a loop has requested a message before settling the previous one. `unknown`
 * during its first message.
 */
export type LoopStyle = 'unknown' | 'sequential' | 'concurrent'

export interface StreamOwner {
  /** The loop has requested the next message. */
  onRead(): void
  /**
   * The loop has exited.
   *
   * @param current the message that it was working on.
   */
  onLeave(current: Message | undefined, style: LoopStyle): Promise<void>
}

/**
 * The async iterator behind `for await (const message of consumer)`. Call `finish` or `requeue` on
 * each message.
 *
 * @category Message
 */
export class MessageStream<Data = unknown> implements AsyncIterableIterator<Message<Data>> {
  readonly #readers = new Fifo<Reader>()
  readonly #owner: StreamOwner
  /** @internal */
  readonly identity: LoopIdentity
  #current: Message | undefined
  #style: LoopStyle = 'unknown'
  #isEnded = false
  #hasLeft = false

  /** @internal */
  constructor(owner: StreamOwner, loop: NodeJS.CallSite | undefined) {
    this.identity = new LoopIdentity(loop, () => this.#current !== undefined)
    this.#owner = owner
  }

  /**
   * The message that the loop is still working on. Its connection may be gone.
   *
   * @internal
   */
  get unsettled(): Message | undefined {
    return this.#current?.hasResponded === false ? this.#current : undefined
  }

  /**
   * The loop's body, if it may be calling this.
   *
   * @internal
   */
  findCaller(): Caller | undefined {
    const message = this.unsettled
    if (message === undefined || this.#style === 'concurrent' || this.#hasLeft) return undefined
    const isAwaiting = this.identity.watchCall()
    return isAwaiting && { message, isAwaiting, isInDoubt: this.identity.hasBusyTwin }
  }

  /** @internal */
  get hasReader(): boolean {
    return this.#readers.length > 0
  }

  /**
   * Passes a message to the next reader, which must exist.
   *
   * @internal
   */
  push(message: Message): void {
    message.disableAutoResponse()
    this.#current = message
    this.#readers.shift()!({ done: false, value: message })
  }

  /**
   * No more messages will come.
   *
   * @internal
   */
  end(): void {
    this.#isEnded = true
    if (this.hasReader) this.identity.onExit()
    for (let next = this.#readers.shift(); next !== undefined; next = this.#readers.shift()) {
      next({ done: true, value: undefined })
    }
  }

  /** Resolves with the next message, or with `done` when the consumer is closing. */
  next(): Promise<IteratorResult<Message<Data>, undefined>> {
    if (this.unsettled !== undefined) this.#style = 'concurrent'
    else if (this.#style === 'unknown' && this.#current !== undefined) this.#style = 'sequential'
    this.#current = undefined
    if (this.#isEnded) this.identity.onExit()
    else this.identity.onTurn()
    return new Promise((resolve) => {
      if (this.#isEnded) resolve({ done: true, value: undefined })
      else this.#readers.push(resolve as Reader)
      this.#owner.onRead()
    })
  }

  /** Closes the consumer. `break`, `return` and `throw` in the loop call this. */
  async return(): Promise<IteratorResult<Message<Data>, undefined>> {
    this.#hasLeft = true
    this.identity.onExit()
    await this.#owner.onLeave(this.#current, this.#style)
    return { done: true, value: undefined }
  }

  /** Returns this iterator. */
  [Symbol.asyncIterator](): this {
    return this
  }
}
