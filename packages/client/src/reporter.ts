import { EventEmitter } from 'node:events'

import { asError } from '@tsq/protocol'

import { silentLogger, type Logger } from './logger.ts'

/** The event for a failure that `error` has reported already. `Queue` and the outbox relay use it to follow a node to another port. */
const STILL_FAILING = Symbol.for('tsq.stillFailing')

/**
 * Calls a client's listeners and logger, so that nothing they throw reaches the client.
 *
 * Failures whose event has no listener go to the logger. Without a logger, the first failure of
 * each event becomes a Node warning on standard error, since a program that waits for nsqd would
 * otherwise seem to hang.
 */
export class Reporter<Events extends Record<keyof Events, unknown[]>> {
  /** The user's logger, with methods that never throw. */
  readonly logger: Logger
  readonly #emitter: EventEmitter
  readonly #printed = new Set<string>()

  /** @param emitter created with `captureRejections`, so that async listeners are covered too. */
  constructor(emitter: EventEmitter<Events>, logger: Logger = silentLogger) {
    this.#emitter = emitter
    this.logger = logger === silentLogger ? logger : this.#guard(logger)
    Object.defineProperty(emitter, EventEmitter.captureRejectionSymbol, {
      value: (thrown: unknown, event: string) => this.#onListenerError(thrown, event),
    })
  }

  /** @returns whether the event has listeners. */
  emit<Event extends keyof Events & string>(event: Event, ...args: Events[Event]): boolean {
    return this.#emit(event, args)
  }

  /** For an event whose listeners' failure the caller must see. */
  emitOrThrow<Event extends keyof Events & string>(event: Event, ...args: Events[Event]): void {
    this.#emitter.emit(event, ...args)
  }

  #emit(event: string, args: unknown[]): boolean {
    if (event === 'error' && this.#emitter.listenerCount(event) === 0) return false
    try {
      return this.#emitter.emit(event, ...args)
    } catch (thrown) {
      this.#onListenerError(thrown, event)
      return true
    }
  }

  /** Reports a failure in the background: as an `error` event, else as a warning. */
  error(error: Error): void {
    if (!this.#emit('error', [error])) this.warn('error', error.message)
  }

  /** Reports a failure to connect. @param isRepeated see `Outage`. */
  connectFailed(error: Error, isRepeated: boolean): void {
    if (isRepeated) this.#emitter.emit(STILL_FAILING, error)
    else this.error(error)
  }

  /** @param event the event that reports every such failure. */
  warn(event: string, text: string): void {
    this.logger.warn(text)
    this.printFirst(event, text)
  }

  /**
   * For something that may be harmless, and is therefore no `error` event. The same text is
   * reported only once.
   */
  warnOnce(text: string): void {
    if (this.#printed.has(text)) return
    this.logger.warn(text)
    if (this.logger === silentLogger) this.#printOnce(text, text, undefined)
    this.#printed.add(text)
  }

  /** Like `warn`, for a failure that is already logged. Prints the stack trace of `cause` too. */
  printFirst(event: string, text: string, cause?: Error): void {
    if (this.logger !== silentLogger) return
    this.#printOnce(
      event,
      `${text} (printed once; listen for '${event}' to see every failure)`,
      cause,
    )
  }

  #onListenerError(thrown: unknown, event: string): void {
    const cause = asError(thrown)
    const text = `a listener for '${event}' failed: ${cause.message}`
    if (event !== 'error') {
      this.error(new Error(text, { cause }))
      return
    }
    this.logger.error(text)
    this.#printOnce('error listener', `${text} (printed once)`, cause)
  }

  #guard(logger: Logger): Logger {
    const onFailure = (thrown: unknown): void => {
      const cause = asError(thrown)
      this.#printOnce('logger', `the logger failed: ${cause.message} (printed once)`, cause)
    }
    const guarded = (level: keyof Logger) => (text: string) => {
      try {
        const result: unknown = logger[level](text)
        if (result instanceof Promise) result.catch(onFailure)
      } catch (thrown) {
        onFailure(thrown)
      }
    }
    return {
      debug: guarded('debug'),
      info: guarded('info'),
      warn: guarded('warn'),
      error: guarded('error'),
    }
  }

  #printOnce(kind: string, text: string, cause: Error | undefined): void {
    if (this.#printed.has(kind)) return
    this.#printed.add(kind)
    process.emitWarning(text, { type: 'TsqWarning', detail: cause?.stack })
  }
}
