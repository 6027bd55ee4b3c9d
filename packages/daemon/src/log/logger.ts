import { pino } from 'pino'
import type { DestinationStream, Logger as PinoLogger } from 'pino'
import type { LineFormat } from './log-output.ts'
import { standardLog } from './standard-streams.ts'
import type { StatusNote } from './subjects.ts'
import { textDestination } from './text-line.ts'

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'fatal'] as const
export type LogLevel = (typeof LOG_LEVELS)[number]

export const LOG_FORMATS = ['text', 'json'] as const
type LogFormat = (typeof LOG_FORMATS)[number]

/** Further fields of a line. An `err` is written with its message; in JSON with its stack too. */
export type LogFields = Readonly<Record<string, unknown>> & StatusNote

/** The fields without the note for status; undefined if there are no others. */
export function writtenFields(fields: LogFields | undefined): LogFields | undefined {
  if (fields === undefined) return undefined
  const { about: _, lasts: __, ...others } = fields
  return Object.keys(others).length === 0 ? undefined : others
}

/** The log of a daemon. Nothing is logged per message. */
export interface Logger {
  /** The lowest level that is written. Setting it also changes the logger's parent and all its children. */
  level: LogLevel
  /** Whether this level is logged. Lets callers skip building the text. */
  isEnabled(level: LogLevel): boolean
  debug(text: string, fields?: LogFields): void
  info(text: string, fields?: LogFields): void
  warn(text: string, fields?: LogFields): void
  error(text: string, fields?: LogFields): void
  fatal(text: string, fields?: LogFields): void
  /** A logger whose lines name a topic, channel or client: `TOPIC(orders) CHANNEL(archive): text`. */
  child(bindings: Readonly<Record<string, string | number>>): Logger
}

export interface LoggerOptions {
  readonly level?: LogLevel
  /** Written at the start of each text line, such as `[nsqd] `; in JSON the word in it is the `name`. */
  readonly prefix?: string
  readonly format?: LogFormat
  /** Where lines go; by default standard error. */
  readonly destination?: DestinationStream
}

/** Creates a pino logger that writes NSQ's line format or JSON. */
export function createLogger(options: LoggerOptions = {}): Logger {
  const { level = 'info', destination = standardError(options) } = options
  return new LevelledLogger(pinoFor(options, destination), { rank: rankOf(level) })
}

function pinoFor(options: LoggerOptions, destination: DestinationStream): PinoLogger {
  const { prefix = '', format = 'text' } = options
  if (format === 'text') {
    return pino(
      { level: 'debug', base: null, timestamp: false },
      textDestination(prefix, destination),
    )
  }
  return pino(
    {
      level: 'debug',
      base: { pid: process.pid, name: prefix.replace(/[^\w.-]/g, '') },
      formatters: { level: (label) => ({ level: label }) },
    },
    destination,
  )
}

/** Lost lines are reported at any log level, since they had passed it. */
function standardError(options: LoggerOptions): DestinationStream {
  const output = standardLog()
  const format: LineFormat = (text) => {
    let report = ''
    pinoFor(options, { write: (line) => void (report = line) }).warn(text)
    return report
  }
  return { write: (line) => output.write(line, format) }
}

/** A logger that writes nothing, for programs that embed a daemon and for tests. */
export function silentLogger(): Logger {
  return createLogger({ level: 'fatal', destination: { write: () => undefined } })
}

/** Shared by a logger and its children, because a pino child copies its level once. */
interface Threshold {
  rank: number
}

class LevelledLogger implements Logger {
  readonly #sink: PinoLogger
  readonly #threshold: Threshold

  constructor(sink: PinoLogger, threshold: Threshold) {
    this.#sink = sink
    this.#threshold = threshold
  }

  get level(): LogLevel {
    return LOG_LEVELS[this.#threshold.rank] ?? 'info'
  }

  set level(level: LogLevel) {
    this.#threshold.rank = rankOf(level)
  }

  isEnabled(level: LogLevel): boolean {
    return rankOf(level) >= this.#threshold.rank
  }

  debug(text: string, fields?: LogFields): void {
    this.#write('debug', text, fields)
  }

  info(text: string, fields?: LogFields): void {
    this.#write('info', text, fields)
  }

  warn(text: string, fields?: LogFields): void {
    this.#write('warn', text, fields)
  }

  error(text: string, fields?: LogFields): void {
    this.#write('error', text, fields)
  }

  fatal(text: string, fields?: LogFields): void {
    this.#write('fatal', text, fields)
  }

  child(bindings: Readonly<Record<string, string | number>>): Logger {
    return new LevelledLogger(this.#sink.child({ ...bindings }), this.#threshold)
  }

  #write(level: LogLevel, text: string, fields: LogFields | undefined): void {
    if (!this.isEnabled(level)) return
    const written = writtenFields(fields)
    // Without further arguments pino leaves a % in the text alone.
    if (written === undefined) this.#sink[level](text)
    else this.#sink[level](written, text)
  }
}

function rankOf(level: LogLevel): number {
  return LOG_LEVELS.indexOf(level)
}
