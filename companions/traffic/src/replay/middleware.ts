// `--middleware`: publishes or exchanges pass through the user's program as JSON Lines.

import { type ChildProcessByStdio, spawn } from 'node:child_process'
import type { Readable, Writable } from 'node:stream'

export interface LineFormat<T> {
  readonly write: (item: T) => string
  readonly read: (
    pieces: AsyncIterable<Buffer>,
    warn: (text: string) => void,
  ) => AsyncIterable<readonly T[]>
  /** Whether the program can read the targets' responses from file descriptor 3. */
  readonly hasFeedback?: boolean
}

const MAX_UNREAD_BYTES = 64 << 20

type Batches<T> = AsyncGenerator<readonly T[]>
type Child = ChildProcessByStdio<Writable, Readable, null>

/** The program may drop, change, add and buffer lines: its output is not matched with its input. */
export class Middleware<T> implements Disposable {
  /** Lines written to the program, and read from it. */
  sent = 0
  received = 0
  readonly #command: string
  readonly #format: LineFormat<T>
  readonly #timeoutMs: number
  readonly #warn: (text: string) => void
  #child: Child | undefined
  #feedback: Writable | undefined
  #exited: Promise<string | number | null> = Promise.resolve(0)
  #isAborted = false
  /** The program is given up on while both hold: it has input to work on, and its output is awaited. */
  #hasWork = false
  #isAwaited = false
  #timer: NodeJS.Timeout | undefined
  #failure: Error | undefined

  /** @param command for the shell @param timeoutMs how long the program may neither read nor write */
  constructor(
    command: string,
    format: LineFormat<T>,
    timeoutMs: number,
    warn: (text: string) => void,
  ) {
    this.#warn = (text) => warn(`--middleware: ${text}`)
    this.#command = command
    this.#format = format
    this.#timeoutMs = timeoutMs
  }

  /** Starts the program. @throws {Error} if it fails, stalls or prints an invalid line */
  async *apply(input: Batches<T>): Batches<T> {
    const { hasFeedback = false } = this.#format
    let isWhole = false
    // In a process group of its own, so that Ctrl-C lets it finish its input.
    const child = spawn(this.#command, {
      shell: true,
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit', ...(hasFeedback ? (['pipe'] as const) : [])],
    }) as Child
    this.#feedback = (child.stdio[3] as Writable | undefined)?.on('error', () => {})
    this.#exited = new Promise((resolve) => {
      child.once(hasFeedback ? 'exit' : 'close', (code: number | null, signal: string | null) =>
        resolve(signal ?? code),
      )
    })
    this.#child = child
    this.#hasWork = false
    child.once('error', (error) => this.#fail(error))
    // A program may stop reading early, as `head` does. Its exit code decides.
    child.stdin.on('error', () => {})
    this.#feed(input, child.stdin).catch((error: unknown) => this.#fail(error as Error))
    try {
      for await (const run of this.#format.read(this.#output(child), this.#warn)) {
        this.received += run.length
        yield run
      }
      isWhole = true
    } catch (error) {
      if (this.#isAborted) return
      throw (
        this.#failure ?? new Error(`--middleware: ${(error as Error).message}`, { cause: error })
      )
    } finally {
      if (!hasFeedback || !isWhole) this.#kill()
    }
  }

  /** Writes a line to file descriptor 3. */
  feedBack(line: string): void {
    const feedback = this.#feedback
    if (feedback?.writable !== true) return
    feedback.write(`${line}\n`)
    this.#watch({})
    if (feedback.writableLength > MAX_UNREAD_BYTES)
      this.#fail(
        new Error('--middleware: the program does not read the responses on file descriptor 3'),
      )
  }

  /** Call it after the last response of a round. @throws {Error} if the program then fails or stalls */
  async endFeedback(): Promise<void> {
    if (this.#feedback === undefined || this.#isAborted) return
    this.#feedback.end()
    this.#watch({ hasWork: true, isAwaited: true })
    const status = await this.#exited
    this.#kill()
    if (this.#failure !== undefined) throw this.#failure
    if (status !== 0 && !this.#isAborted)
      throw new Error(`--middleware: "${this.#command}" exited with ${status}`)
  }

  /** Ends the program and its output. */
  abort(): void {
    this.#isAborted = true
    this.#kill()
  }

  [Symbol.dispose](): void {
    this.abort()
  }

  async *#output(child: Child): AsyncGenerator<Buffer> {
    this.#watch({ isAwaited: true })
    for await (const piece of child.stdout as AsyncIterable<Buffer>) {
      this.#watch({ isAwaited: false })
      yield piece
      this.#watch({ isAwaited: true })
    }
    // With feedback, the program may still be reading responses.
    const awaitsExit = this.#feedback === undefined
    this.#watch({ hasWork: true, isAwaited: awaitsExit })
    const status = awaitsExit ? await this.#exited : 0
    if (this.#failure !== undefined) throw this.#failure
    if (status !== 0) throw new Error(`"${this.#command}" exited with ${status}`)
  }

  async #feed(input: Batches<T>, stdin: Writable): Promise<void> {
    for await (const run of input) {
      if (stdin.destroyed) return
      if (run.length === 0) continue
      this.sent += run.length
      this.#watch({ hasWork: true })
      const text = run.map((item) => `${this.#format.write(item)}\n`).join('')
      await new Promise((resolve) => stdin.write(text, resolve))
      this.#watch({ hasWork: stdin.destroyed })
    }
    stdin.end()
    this.#watch({ hasWork: true })
  }

  /** Notes progress, and restarts the timeout. */
  #watch({ hasWork = this.#hasWork, isAwaited = this.#isAwaited }): void {
    this.#hasWork = hasWork
    this.#isAwaited = isAwaited
    clearTimeout(this.#timer)
    if (!hasWork || !isAwaited || this.#child === undefined) return
    const text = '--middleware: the program neither reads nor writes; see --give-up-after'
    this.#timer = setTimeout(() => this.#fail(new Error(text)), this.#timeoutMs)
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#kill()
  }

  #kill(): void {
    const child = this.#child
    this.#child = undefined
    clearTimeout(this.#timer)
    if (child === undefined) return
    child.stdin.destroy()
    child.stdout.destroy()
    this.#feedback?.destroy()
    if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return
    if (process.platform === 'win32') child.kill()
    else process.kill(-child.pid, 'SIGKILL')
  }
}
