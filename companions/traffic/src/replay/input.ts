// What a replay sends, for either protocol: its source, after the guard and the middleware.

import { statSync } from 'node:fs'

import { whole } from '../show/units.ts'
import { type LineFormat, Middleware } from './middleware.ts'
import type { ReplayValues } from './options.ts'
import type { Capture, InputSource, SourceOptions } from './source/input-source.ts'

type Batches<T> = AsyncGenerator<readonly T[]>

/** What the protocols call things in the report. */
export interface Words {
  /** What the middleware reads. */
  readonly item: string
  readonly items: string
  /** What is sent. */
  readonly sent: string
  /** Precedes the count of what the guard has skipped. */
  readonly guarded: string
  readonly allGuarded: string
}

export function sourceOptionsOf(values: ReplayValues, warn: (text: string) => void): SourceOptions {
  const { isLive, skipMs, lengthMs } = values
  const forMs = isLive && lengthMs > 0 ? skipMs + lengthMs : 0
  return { command: 'tsq replay', values, warn, forMs }
}

export abstract class ReplayInput<T, S extends InputSource<Capture>> implements AsyncDisposable {
  readonly middleware: Middleware<T> | undefined
  protected readonly values: ReplayValues
  protected readonly files: readonly string[]
  protected readonly warn: (text: string) => void
  protected readonly source: S
  protected abstract readonly words: Words
  /** Live traffic that was skipped because it went to a target. */
  protected guarded = 0

  constructor(
    values: ReplayValues,
    files: readonly string[],
    warn: (text: string) => void,
    source: S,
    lines: LineFormat<T>,
  ) {
    const { middleware, giveUpAfterMs } = values
    this.values = values
    this.files = files
    this.warn = warn
    this.source = source
    if (middleware !== '') this.middleware = new Middleware(middleware, lines, giveUpAfterMs, warn)
  }

  /** False for live traffic and pipes. A missing file is reported when it is opened. */
  get canReread(): boolean {
    return !this.values.isLive && !this.files.some(isPipe)
  }

  /** Starts from the beginning. */
  open(): Batches<T> {
    const batches = this.openBeforeMiddleware()
    return this.middleware?.apply(batches) ?? batches
  }

  /** @throws {Error} at the first traffic in a file that was recorded at a target */
  abstract openBeforeMiddleware(): Batches<T>

  /** Ends a live capture. What was captured is still sent. */
  stop(): void {
    this.source.stop()
  }

  abort(): void {
    this.middleware?.abort()
    this.source.abort()
  }

  /**
   * Prints what became of the input. Returns false if the command must fail.
   *
   * @param recorded how many items it yielded @param chosen how many messages or requests were chosen from these
   */
  report(recorded: number, chosen: number): Promise<boolean> {
    const { warn, words, guarded } = this
    const { sent = 0, received = 0 } = this.middleware ?? {}
    if (sent > 0) warn(`--middleware: ${whole(sent)} ${words.items} in, ${whole(received)} out`)
    for (const note of this.notes()) warn(note)
    if (guarded > 0) warn(`${words.guarded}: ${whole(guarded)}`)
    if (chosen === 0) warn(`no ${words.sent}: ${this.#whyEmpty(recorded, sent)}`)
    return this.source.report()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.abort()
    await this.source[Symbol.asyncDispose]()
  }

  protected notes(): string[] {
    return []
  }

  protected abstract whyAllLeftOut(): string

  #whyEmpty(recorded: number, sentToMiddleware: number): string {
    if (recorded > 0) return this.whyAllLeftOut()
    if (sentToMiddleware > 0) return `--middleware printed no ${this.words.item}`
    return this.guarded > 0
      ? `${this.words.allGuarded}; see --same-cluster`
      : this.source.whyEmpty()
  }
}

function isPipe(path: string): boolean {
  if (path === '-') return true
  const stats = statSync(path, { throwIfNoEntry: false })
  return stats !== undefined && !stats.isFile() && !stats.isDirectory()
}
