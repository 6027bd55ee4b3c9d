/** The log for operators. A daemon's logger satisfies it. */
export interface Logger {
  info(text: string): void
  warn(text: string): void
  error(text: string): void
}

export const SILENT_LOGGER: Logger = { info() {}, warn() {}, error() {} }

/** Starts every line with the same text. */
export class PrefixedLogger implements Logger {
  readonly #parent: Logger
  readonly #prefix: string

  constructor(parent: Logger, prefix: string) {
    this.#parent = parent
    this.#prefix = prefix
  }

  info(text: string): void {
    this.#parent.info(this.#prefix + text)
  }

  warn(text: string): void {
    this.#parent.warn(this.#prefix + text)
  }

  error(text: string): void {
    this.#parent.error(this.#prefix + text)
  }
}
