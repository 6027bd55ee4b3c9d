/**
 * What `tsq status` should know of a warning or error, which it shows by default. This is the part
 * of `StatusNote` in daemon/log/subjects.ts that the broker and the cluster use.
 */
type StatusNote = {
  readonly about?:
    | 'choice'
    | 'clock'
    | 'cluster'
    | 'crash'
    | 'discovery'
    | 'disk'
    | 'input'
    | 'jobs'
    | 'loss'
    | 'nats_config'
    | 'nats_space'
    | 'refusal'
    | 'request'
    | 'schedule'
  readonly lasts?: () => boolean
}

/** Written after a line's text, so that programs need not depend on its wording. */
type Fields = {
  readonly code?: 'term_lost' | 'consumers_turned_away'
  readonly shard?: number
}

type Note = StatusNote & Fields

/** The log for operators. A daemon's logger satisfies it. */
export interface Logger {
  info(text: string): void
  readonly warn: (text: string, note?: Note) => void
  readonly error: (text: string, note?: Note) => void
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

  warn(text: string, note?: Note): void {
    this.#parent.warn(this.#prefix + text, note)
  }

  error(text: string, note?: Note): void {
    this.#parent.error(this.#prefix + text, note)
  }
}
