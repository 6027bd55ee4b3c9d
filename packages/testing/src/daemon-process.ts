import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'

const KEPT_LINES = 200
const START_TIMEOUT_MS = 60_000
const STOP_TIMEOUT_MS = 15_000

export interface Ended {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

type Listener = 'TCP' | 'HTTP' | 'HTTPS'

/** An nsqd, nsqlookupd or nsqadmin process, of tsq or NSQ. Its addresses are parsed from its log. */
export class DaemonProcess implements AsyncDisposable {
  readonly #child: ChildProcess
  readonly #lines: string[] = []
  readonly #addresses = new Map<Listener, string>()
  readonly #awaited: readonly Listener[]
  /** Resolves when the process has exited. */
  readonly ended: Promise<Ended>

  /**
   * @param command program and arguments.
   * @param awaited the listeners that must be up before {@link listening} resolves.
   */
  constructor(command: readonly string[], awaited: readonly Listener[] = ['TCP', 'HTTP']) {
    this.#awaited = awaited
    const [program = '', ...args] = command
    // Nothing is sent over the IPC channel. When this process is killed it closes, and our daemons then stop.
    this.#child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
    createInterface({ input: this.#child.stderr! }).on('line', (line) => this.#read(line))
    this.ended = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => resolve({ code, signal }))
    })
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** `host:port` or a Unix socket's path, once it listens; empty before. */
  get tcpAddress(): string {
    return this.#addresses.get('TCP') ?? ''
  }

  get httpAddress(): string {
    return this.#addresses.get('HTTP') ?? ''
  }

  get httpsAddress(): string {
    return this.#addresses.get('HTTPS') ?? ''
  }

  get tcpPort(): number {
    return portOf(this.tcpAddress)
  }

  get httpPort(): number {
    return portOf(this.httpAddress)
  }

  /** Its last lines on standard error. */
  get output(): string {
    return this.#lines.join('\n')
  }

  /** @throws if the process exits instead, or times out; it is then killed. */
  async listening(): Promise<void> {
    if (this.#listens) return
    const limit = AbortSignal.timeout(START_TIMEOUT_MS)
    const ended = this.ended.then(({ code, signal }) => {
      throw new Error(`it ended with ${code ?? signal} instead of listening:\n${this.output}`)
    })
    try {
      await Promise.race([once(this.#child, 'listening', { signal: limit }), ended])
    } catch (error) {
      this.#child.kill('SIGKILL')
      throw error
    }
    // From now on the process may end without an error.
    ended.catch(() => undefined)
  }

  /** Suspends or resumes the process. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal)
  }

  /** Sends the signal and waits for the exit. */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<Ended> {
    this.#child.kill(signal)
    return this.ended
  }

  /** Sends SIGTERM, then SIGKILL after a timeout. */
  async stop(): Promise<Ended> {
    const killTimer = setTimeout(() => this.#child.kill('SIGKILL'), STOP_TIMEOUT_MS)
    const ended = await this.end('SIGTERM')
    clearTimeout(killTimer)
    return ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL')
  }

  async get(url: string): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.httpPort}${url}`)
    return response.text()
  }

  post(url: string, body = ''): Promise<{ status: number; text: string }> {
    return this.#send('POST', url, body)
  }

  put(url: string, body: string): Promise<{ status: number; text: string }> {
    return this.#send('PUT', url, body)
  }

  async #send(
    method: string,
    url: string,
    body: string,
  ): Promise<{ status: number; text: string }> {
    const response = await fetch(`http://127.0.0.1:${this.httpPort}${url}`, { method, body })
    return { status: response.status, text: await response.text() }
  }

  get #listens(): boolean {
    return this.#awaited.every((listener) => this.#addresses.has(listener))
  }

  #read(line: string): void {
    this.#lines.push(line)
    if (this.#lines.length > KEPT_LINES) this.#lines.shift()
    const [, listener, address = ''] = /(TCP|HTTPS?): listening on (\S+)/.exec(line) ?? []
    if (listener === undefined) return
    this.#addresses.set(listener as Listener, address)
    if (this.#listens) this.#child.emit('listening')
  }
}

function portOf(address: string): number {
  return Number(/:(\d+)$/.exec(address)?.[1] ?? 0)
}
