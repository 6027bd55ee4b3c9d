// The queue between a program's log and its output. The output may fail or stop taking bytes at any
// time, and that must neither end nor stall the program: lines are lost and counted instead.
//
// - While the output would block, lines wait. At the limit, all waiting lines are lost.
// - When a write fails, all waiting lines are lost.
// - A line that was written in part is completed first, so that the output has only whole lines.
// - The next line reports the loss. Lost lines are always the oldest, so it stands in their place.

import { named } from '@tsq/protocol/system-errors'

/** Returns how many of the bytes it has written. @throws `EAGAIN` instead of blocking. */
export type Sink = (bytes: Buffer) => number

/** Turns the report of a loss into a line in the format of the log, with its newline. */
export type LineFormat = (text: string) => string

export const MAX_WAITING_BYTES = 4 * 1_024 * 1_024
const WRITE_BYTES = 65_536
const FIRST_RETRY_MS = 2
const MAX_RETRY_MS = 1_000
/** An output that has taken nothing for this long counts as failing. */
const STALLED_MS = 5_000
/** At exit, a slow reader gets this long for the last lines. */
const EXIT_WAIT_MS = 2_000
const NOT_READ = 'the output is not being read'

export class LogOutput {
  /** Since the start of the process. */
  lostLines = 0
  /** Whether the process lives on until a slow reader has taken every line, as a command does. */
  waitsForReader = false
  readonly #sink: Sink
  readonly #lines: Buffer[] = []
  #waitingBytes = 0
  /** What is left of a line that was written in part. */
  #rest: Buffer = Buffer.alloc(0)
  /** The lines that were lost since the last report. */
  #loss: { readonly count: number; readonly reason: string } | undefined
  #format: LineFormat = (text) => `${text}\n`
  #blockedAtMs: number | undefined
  #failure: string | undefined
  #isFlushDue = false
  #retry: NodeJS.Timeout | undefined
  #retryMs = FIRST_RETRY_MS
  #exitByMs: number | undefined

  constructor(sink: Sink) {
    this.#sink = sink
  }

  /** Why lines cannot be written at present. */
  get problem(): string | undefined {
    const isStalled = performance.now() - (this.#blockedAtMs ?? Infinity) >= STALLED_MS
    return this.#failure ?? this.#loss?.reason ?? (isStalled ? NOT_READ : undefined)
  }

  /** Queues a line. The lines of one event loop turn are written together, since a write is slow. */
  write(line: string, format: LineFormat): void {
    const bytes = Buffer.from(line)
    this.#format = format
    if (this.#waitingBytes + bytes.length > MAX_WAITING_BYTES) this.flush()
    if (this.#waitingBytes + bytes.length > MAX_WAITING_BYTES) this.#loseWaiting(NOT_READ)
    this.#lines.push(bytes)
    this.#waitingBytes += bytes.length
    if (this.#exitByMs !== undefined) return this.finish()
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    setImmediate(() => {
      this.#isFlushDue = false
      this.flush()
    })
  }

  /** Writes as much as the output takes now, and tries the rest later. Never throws. */
  flush(): void {
    try {
      while (this.#hasOutput) this.#writeNext()
      clearTimeout(this.#retry)
      this.#retry = undefined
    } catch (error) {
      const { code, message } = named(error) as NodeJS.ErrnoException
      if (code === 'EAGAIN') {
        this.#failure = undefined
        this.#blockedAtMs ??= performance.now()
      } else {
        this.#failure = message
        this.#blockedAtMs = undefined
        this.#loseWaiting(message)
      }
      this.#retryLater()
    }
  }

  /** For the exit of the process: blocks for a limited time, and writes later lines at once. */
  finish(): void {
    this.#exitByMs ??= performance.now() + EXIT_WAIT_MS
    this.flush()
    while (this.#blockedAtMs !== undefined && performance.now() < this.#exitByMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, FIRST_RETRY_MS)
      this.flush()
    }
  }

  get #hasOutput(): boolean {
    return this.#rest.length > 0 || this.#loss !== undefined || this.#lines.length > 0
  }

  #writeNext(): void {
    if (this.#rest.length > 0) {
      this.#rest = this.#rest.subarray(this.#send(this.#rest))
    } else if (this.#loss === undefined) {
      this.#writeLines()
    } else {
      const { count, reason } = this.#loss
      const text = `LOG: lost ${count} ${count === 1 ? 'line' : 'lines'} - ${reason}`
      const report = Buffer.from(this.#format(text))
      this.#rest = report.subarray(this.#send(report))
      this.#loss = undefined
    }
  }

  #writeLines(): void {
    const { count } = this.#linesCovering(WRITE_BYTES)
    const bytes = Buffer.concat(this.#lines.slice(0, count))
    const written = this.#send(bytes)
    const begun = this.#linesCovering(written)
    this.#lines.splice(0, begun.count)
    this.#waitingBytes -= begun.bytes
    this.#rest = bytes.subarray(written, begun.bytes)
  }

  /** The waiting lines that begin within the first `length` bytes. */
  #linesCovering(length: number): { count: number; bytes: number } {
    let count = 0
    let bytes = 0
    while (bytes < length && count < this.#lines.length) bytes += this.#lines[count++]!.length
    return { count, bytes }
  }

  #send(bytes: Buffer): number {
    const written = this.#sink(bytes)
    if (written === 0 && bytes.length > 0) throw new Error('the output takes no bytes')
    this.#failure = undefined
    this.#blockedAtMs = undefined
    this.#retryMs = FIRST_RETRY_MS
    return written
  }

  #loseWaiting(reason: string): void {
    const count = this.#lines.splice(0).length
    this.#waitingBytes = 0
    this.lostLines += count
    if (count > 0) this.#loss = { count: count + (this.#loss?.count ?? 0), reason }
  }

  #retryLater(): void {
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined
      this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS)
      this.flush()
    }, this.#retryMs)
    if (this.waitsForReader && this.#blockedAtMs !== undefined) this.#retry.ref()
    else this.#retry.unref()
  }
}
