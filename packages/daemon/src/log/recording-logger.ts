import { type LogFields, type Logger, type LogLevel, writtenFields } from './logger.ts'
import { RecentWarnings } from './recent-warnings.ts'

/** Passes every line on, and remembers the warnings and errors whatever the log level is. */
export class RecordingLogger implements Logger {
  readonly recent: RecentWarnings
  readonly #target: Logger
  readonly #prefix: string

  /** Returns the logger itself if it records already. */
  static of(logger: Logger): RecordingLogger {
    return logger instanceof RecordingLogger ? logger : new RecordingLogger(logger)
  }

  constructor(target: Logger, recent = new RecentWarnings(), prefix = '') {
    this.recent = recent
    this.#target = target
    this.#prefix = prefix
  }

  get level(): LogLevel {
    return this.#target.level
  }

  set level(level: LogLevel) {
    this.#target.level = level
  }

  isEnabled(level: LogLevel): boolean {
    return this.#target.isEnabled(level)
  }

  debug(text: string, fields?: LogFields): void {
    this.#pass('debug', text, fields)
  }

  info(text: string, fields?: LogFields): void {
    this.#pass('info', text, fields)
  }

  warn(text: string, fields?: LogFields): void {
    this.#pass('warn', text, fields)
    this.#record('warn', text, fields)
  }

  error(text: string, fields?: LogFields): void {
    this.#pass('error', text, fields)
    this.#record('error', text, fields)
  }

  fatal(text: string, fields?: LogFields): void {
    this.#pass('fatal', text, fields)
    this.#record('error', text, fields)
  }

  child(bindings: Readonly<Record<string, string | number>>): Logger {
    const names = Object.entries(bindings).map(([key, value]) => `${key.toUpperCase()}(${value}): `)
    return new RecordingLogger(
      this.#target.child(bindings),
      this.recent,
      this.#prefix + names.join(''),
    )
  }

  #pass(level: LogLevel, text: string, fields: LogFields | undefined): void {
    const written = writtenFields(fields)
    if (written === undefined) this.#target[level](text)
    else this.#target[level](text, written)
  }

  #record(level: 'warn' | 'error', text: string, fields: LogFields | undefined): void {
    const error = fields?.['err']
    const cause = error instanceof Error ? ` - ${error.message}` : ''
    this.recent.add(level, this.#prefix + text + cause, fields)
  }
}
