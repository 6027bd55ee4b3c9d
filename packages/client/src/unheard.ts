import { silentLogger, type Logger } from './logger.ts'

/**
 * Reports failures whose event has no listener. They go to the logger. Without a logger, the first failure of each
 * event becomes a Node warning on standard error, since a program that waits for nsqd would otherwise seem to hang.
 */
export class Unheard {
  readonly #logger: Logger
  readonly #warned = new Set<string>()

  constructor(logger = silentLogger) {
    this.#logger = logger
  }

  /** @param event the event that reports every such failure. */
  warn(event: string, text: string): void {
    this.#logger.warn(text)
    this.printFirst(event, text)
  }

  /** Like `warn`, for a failure that is already logged. Prints the stack trace of `cause` too. */
  printFirst(event: string, text: string, cause?: Error): void {
    if (this.#logger !== silentLogger || this.#warned.has(event)) return
    this.#warned.add(event)
    process.emitWarning(`${text} (printed once; listen for '${event}' to see every failure)`, {
      type: 'TsqWarning',
      detail: cause?.stack,
    })
  }
}
