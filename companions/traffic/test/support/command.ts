import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { moduleFile } from '@tsq/testing'

const RUN = moduleFile(import.meta, 'run')

/** A running sniffer command. */
export class Command implements Disposable {
  /** Its output so far. */
  stdout = ''
  stderr = ''
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>
  readonly #closed: Promise<unknown[]>

  constructor(...words: readonly string[]) {
    // In its own process group, which is signalled as a terminal would.
    const stdio = ['pipe', 'pipe', 'pipe'] as const
    const child = spawn(process.execPath, [RUN, ...words], { stdio: [...stdio], detached: true })
    this.#child = child
    child.stdout.on('data', (bytes: Buffer) => (this.stdout += bytes.toString()))
    child.stderr.on('data', (bytes: Buffer) => (this.stderr += bytes.toString()))
    child.stdin.on('error', () => {})
    this.#closed = once(child, 'close')
  }

  /** It stays open until the command ends. */
  get stdin(): Writable {
    return this.#child.stdin
  }

  async waitForStderr(text: string): Promise<void> {
    while (!this.stderr.includes(text)) {
      if (this.#child.exitCode !== null) throw new Error(`it ended: ${this.stderr}`)
      await Promise.race([once(this.#child.stderr, 'data'), this.#closed])
    }
  }

  signal(name: NodeJS.Signals): void {
    process.kill(-this.#child.pid!, name)
  }

  /** Kills the command, so that a failed test leaves no process behind. */
  [Symbol.dispose](): void {
    if (this.#child.exitCode === null && this.#child.signalCode === null) this.signal('SIGKILL')
  }

  /** Resolves with the exit code; null if a signal killed it. */
  async end(): Promise<number | null> {
    const [code] = (await this.#closed) as [number | null]
    return code
  }
}
