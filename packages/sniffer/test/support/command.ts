import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import type { Readable, Writable } from 'node:stream'

const RUN = path.resolve(import.meta.dirname, 'run.js')

/** One of our commands, while it runs. */
export class Command implements Disposable {
  /** What it wrote so far. */
  printed = ''
  said = ''
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>
  readonly #closed: Promise<unknown[]>

  constructor(...words: readonly string[]) {
    // A group of its own, to which a terminal would send its signals.
    const stdio = ['pipe', 'pipe', 'pipe'] as const
    const child = spawn(process.execPath, [RUN, ...words], { stdio: [...stdio], detached: true })
    this.#child = child
    child.stdout.on('data', (bytes: Buffer) => (this.printed += bytes.toString()))
    child.stderr.on('data', (bytes: Buffer) => (this.said += bytes.toString()))
    child.stdin.on('error', () => {})
    this.#closed = once(child, 'close')
  }

  /** It stays open until the command ends. */
  get stdin(): Writable {
    return this.#child.stdin
  }

  async saying(text: string): Promise<void> {
    while (!this.said.includes(text)) {
      if (this.#child.exitCode !== null) throw new Error(`it ended: ${this.said}`)
      await Promise.race([once(this.#child.stderr, 'data'), this.#closed])
    }
  }

  signal(name: NodeJS.Signals): void {
    process.kill(-this.#child.pid!, name)
  }

  /** A test that fails leaves nothing behind. */
  [Symbol.dispose](): void {
    if (this.#child.exitCode === null && this.#child.signalCode === null) this.signal('SIGKILL')
  }

  /** Resolves with the exit code; null after a deadly signal. */
  async end(): Promise<number | null> {
    const [code] = (await this.#closed) as [number | null]
    return code
  }
}
