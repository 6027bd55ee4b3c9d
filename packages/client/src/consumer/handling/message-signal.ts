// The state behind `message.signal`. It exists only for messages whose signal was read.

import { performance } from 'node:perf_hooks'
import { ClosedError, ConnectionError, MessageTimeoutError } from '../../errors.ts'
import { type Alarm, alarmOnEither, type Clock } from '../clock.ts'

interface WatchedMessage {
  readonly id: string
  readonly receivedAtMs: number
  readonly touchedAtMs: number
  readonly heldLease: WatchedLease | undefined
  runLimitError(): Error
}

export interface WatchedSource {
  readonly address: string
  readonly msgTimeoutMs: number
  readonly maxMsgTimeoutMs: number
  readonly isClosed: boolean
  /** Whether close() has stopped waiting for its messages. */
  readonly isAbandoned: boolean
  /** The clock of an in-memory broker. */
  readonly clock: Clock | undefined
  /** The run time after which a handler is abandoned, if there is such a limit. */
  readonly maxRunMs?: number
}

/** The holder of a lease keeps its time, and sets `loss` or `stop` when the handler should stop. */
interface WatchedLease {
  readonly loss: Error | undefined
  readonly stop?: Error
}

export class MessageSignal {
  readonly #controller = new AbortController()
  readonly #message: WatchedMessage
  readonly #source: WatchedSource
  #alarm: Alarm | undefined

  constructor(message: WatchedMessage, source: WatchedSource) {
    this.#message = message
    this.#source = source
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Call at first and after every TOUCH. */
  watch(): void {
    this.stop()
    this.check()
    if (this.signal.aborted) return
    const { clock } = this.#source
    const endMs = this.#endMs
    const leftMs = endMs - performance.now()
    const timeOut = (): void => this.#timeOut(endMs)
    this.#alarm =
      this.#message.heldLease === undefined
        ? alarmOnEither(clock, leftMs, timeOut)
        : clock?.after(Math.max(leftMs, 0), timeOut)
  }

  /** Aborts if the message is lost. */
  check(): void {
    if (this.signal.aborted) return
    const { address, isAbandoned, isClosed } = this.#source
    const lease = this.#message.heldLease
    if (lease !== undefined) {
      const reason = lease.stop ?? lease.loss
      if (reason !== undefined) this.abort(reason)
    } else if (isAbandoned) {
      this.abort(new ClosedError('consumer closed before the message was handled', address))
    } else if (isClosed) {
      const text = `connection to ${address} lost`
      this.abort(new ConnectionError('ERR_CONNECTION_LOST', text, { address }))
    } else if (this.#endMs <= performance.now()) {
      this.#timeOut(this.#endMs)
    }
  }

  stop(): void {
    this.#alarm?.cancel()
  }

  abort(reason: Error): void {
    this.stop()
    this.#controller.abort(reason)
  }

  /** TOUCH cannot extend the timeout beyond nsqd's --max-msg-timeout. */
  get #endMs(): number {
    const { msgTimeoutMs, maxMsgTimeoutMs } = this.#source
    const { receivedAtMs, touchedAtMs } = this.#message
    const limit = receivedAtMs + Math.max(maxMsgTimeoutMs, msgTimeoutMs)
    return Math.min(touchedAtMs + msgTimeoutMs, limit)
  }

  #timeOut(endMs: number): void {
    const message = this.#message
    const { address, maxRunMs = Infinity } = this.#source
    const isOverLimit = endMs >= message.receivedAtMs + maxRunMs
    this.abort(isOverLimit ? message.runLimitError() : new MessageTimeoutError(message.id, address))
  }
}
