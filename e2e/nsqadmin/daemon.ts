import path from 'node:path'

import { DaemonProcess } from '@tsq/testing'

const BINARIES = path.resolve(import.meta.dirname, '../../../packages/tsq/bin')

export type Program = 'nsqd' | 'nsqlookupd' | 'nsqadmin'

function ours(program: Program): readonly string[] {
  return [process.execPath, path.join(BINARIES, `${program}.js`)]
}

/** One of our programs as a real process, on free ports. */
export class Daemon implements AsyncDisposable {
  readonly #process: DaemonProcess

  /**
   * Waits until it listens.
   *
   * @param command another program of that name, such as NSQ's own
   * @throws when it ends instead
   */
  static async start(
    program: Program,
    flags: readonly string[],
    command = ours(program),
  ): Promise<Daemon> {
    const awaited = program === 'nsqadmin' ? (['HTTP'] as const) : undefined
    const daemon = new DaemonProcess([...command, ...flags], awaited)
    await daemon.listening()
    return new Daemon(daemon)
  }

  private constructor(daemon: DaemonProcess) {
    this.#process = daemon
  }

  get tcp(): string {
    return `127.0.0.1:${this.#process.tcpPort}`
  }

  get http(): string {
    return `127.0.0.1:${this.#process.httpPort}`
  }

  /** @throws unless the status is 200 */
  async post(url: string, body = ''): Promise<void> {
    const { status, text } = await this.#process.post(url, body)
    if (status !== 200) throw new Error(`POST ${url}: ${status} ${text}`)
  }

  /** Suspends it: it still accepts connections, but does not respond. */
  freeze(): void {
    this.#process.signal('SIGSTOP')
  }

  thaw(): void {
    this.#process.signal('SIGCONT')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.thaw()
    await this.#process.stop()
  }
}
