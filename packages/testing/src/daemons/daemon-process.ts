import { type ChildProcess, spawn } from 'node:child_process'
import { appendFileSync, closeSync, openSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'

import { until } from '../until.ts'
import { envWithoutExtraCertificates } from './environment.ts'
import { type HttpResponse, type SendHttp, sendHttp } from './send-http.ts'

const KEPT_LINES = 200
const START_TIMEOUT_MS = 60_000
const STOP_TIMEOUT_MS = 15_000

export interface Ended {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

export type Listener = 'TCP' | 'HTTP' | 'HTTPS'

interface ProcessOptions {
  readonly name?: string
  readonly logFile?: string | undefined
  readonly logFolder?: string | undefined
  /** For a process that cannot be reached over loopback. */
  readonly send?: SendHttp | undefined
}

/** An nsqd, nsqlookupd or nsqadmin process, of tsq or NSQ. Its addresses are parsed from its log. */
export class DaemonProcess implements AsyncDisposable {
  readonly name: string
  /** Resolves when the current process has exited. */
  ended!: Promise<Ended>
  /** How long the current process took until it listened. */
  startSeconds = 0
  /** Whether the test has sent SIGKILL to the current process. */
  protected wasKilled = false
  #command: readonly string[]
  readonly #awaited: readonly Listener[]
  readonly #logFile: string | undefined
  readonly #logCopy: string | undefined
  readonly #send: SendHttp | undefined
  readonly #addresses = new Map<Listener, string>()
  #child!: ChildProcess
  #lines: string[] = []
  /** The awaited listeners that are not up yet. */
  #pending = new Set<Listener>()
  #listening = Promise.resolve()
  #onListening = (): void => {}

  /**
   * @param command program and arguments.
   * @param awaited the listeners that must be up before {@link listening} resolves.
   */
  constructor(
    command: readonly string[],
    awaited: readonly Listener[] = ['TCP', 'HTTP'],
    { name = 'the daemon', logFile, logFolder, send }: ProcessOptions = {},
  ) {
    this.name = name
    this.#command = command
    this.#awaited = awaited
    this.#logFile = logFile
    this.#logCopy = logFolder && path.join(logFolder, `${name}.log`)
    this.#send = send
    this.#spawn()
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  /** Null while it runs, and after a signal has ended it. */
  get exitCode(): number | null {
    return this.#child.exitCode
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
    const file = this.#logFile
    const logged = file === undefined ? [] : readFileSync(file, 'utf8').split('\n')
    return [...logged.slice(-KEPT_LINES), ...this.#lines].join('\n')
  }

  /** @throws if the process exits instead, or times out; it is then killed. */
  async listening(): Promise<void> {
    if (this.#pending.size === 0) return
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), START_TIMEOUT_MS)
    const file = this.#logFile
    const ended = await Promise.race([
      file === undefined ? this.#listening : this.#pollLog(file),
      this.ended,
    ]).finally(() => clearTimeout(timer))
    if (this.#pending.size === 0) return
    const { code, signal } = ended ?? (await this.ended)
    const limit = signal === 'SIGKILL' ? ` (it is killed after ${START_TIMEOUT_MS} ms)` : ''
    throw new Error(
      `${this.name} ended with ${code ?? signal} instead of listening${limit}:\n${this.output}`,
    )
  }

  /**
   * Runs it again after the process has ended, and waits until it listens.
   *
   * @param command the whole command line from now on.
   */
  async restart(command: readonly string[] = this.#command): Promise<void> {
    if (this.isRunning) throw new Error(`${this.name} is still running`)
    await this.ended
    this.#command = command
    this.#spawn()
    await this.listening()
  }

  /** Suspends or resumes the process. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal)
  }

  /** Sends the signal and waits for the exit. */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<Ended> {
    this.wasKilled ||= signal === 'SIGKILL'
    this.#child.kill(signal)
    return this.ended
  }

  /** Sends SIGTERM, then SIGKILL after the timeout. A suspended process is resumed first. */
  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<Ended> {
    const killTimer = setTimeout(() => this.#child.kill('SIGKILL'), timeoutMs)
    this.signal('SIGCONT')
    const ended = await this.end('SIGTERM')
    clearTimeout(killTimer)
    return ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL')
  }

  async get(url: string): Promise<string> {
    return (await this.request('GET', url)).text
  }

  post(url: string, body = ''): Promise<HttpResponse> {
    return this.request('POST', url, body)
  }

  put(url: string, body: string): Promise<HttpResponse> {
    return this.request('PUT', url, body)
  }

  /** @throws unless the status is 200. */
  async postOk(url: string, body = ''): Promise<void> {
    await this.requestOk('POST', url, body)
  }

  /** Returns the response's body. @throws unless the status is 200. */
  async requestOk(...args: Parameters<DaemonProcess['request']>): Promise<string> {
    const { status, text } = await this.request(...args)
    if (status === 200) return text
    throw new Error(`${this.name}: ${args[0]} ${args[1]} returned ${status} ${text}`)
  }

  /** Sends an HTTP request, and returns a response of any status. */
  request(
    method: string,
    url: string,
    body: string | null = null,
    signal: AbortSignal | null = null,
  ): Promise<HttpResponse> {
    const address = this.#send === undefined ? `127.0.0.1:${this.httpPort}` : this.httpAddress
    return (this.#send ?? sendHttp)({ method, url: `http://${address}${url}`, body }, signal)
  }

  #spawn(): void {
    const [program = '', ...args] = this.#command
    const log = this.#logFile === undefined ? 'pipe' : openSync(this.#logFile, 'w')
    const env = envWithoutExtraCertificates()
    // Nothing is sent over the IPC channel. When this process is killed it closes, and our daemons then stop.
    const startedAt = performance.now()
    const child = spawn(program, args, { env, stdio: ['ignore', 'ignore', log, 'ipc'] })
    if (log === 'pipe') createInterface(child.stderr!).on('line', (line) => this.#read(line))
    else closeSync(log)
    child.on('error', (error) => this.#read(error.message))
    this.#child = child
    this.#lines = []
    this.#pending = new Set(this.#awaited)
    this.#listening = new Promise((resolve) => {
      this.#onListening = () => {
        this.startSeconds = (performance.now() - startedAt) / 1000
        resolve()
      }
    })
    this.wasKilled = false
    this.ended = new Promise((resolve) => {
      child.once('close', (code, signal) => resolve({ code, signal }))
    })
  }

  #pollLog(file: string): Promise<void> {
    const isOver = (): boolean => {
      for (const line of readFileSync(file, 'utf8').split('\n').slice(0, -1)) this.#parse(line)
      return this.#pending.size === 0 || !this.isRunning
    }
    return until('it listens or exits', isOver, { timeoutMs: Infinity })
  }

  #read(line: string): void {
    if (this.#logCopy !== undefined) appendFileSync(this.#logCopy, `${line}\n`)
    this.#lines.push(line)
    if (this.#lines.length > KEPT_LINES) this.#lines.shift()
    this.#parse(line)
  }

  #parse(line: string): void {
    const [, listener, address = ''] = /(TCP|HTTPS?): listening on (\S+)/.exec(line) ?? []
    if (listener === undefined) return
    this.#addresses.set(listener as Listener, address)
    if (this.#pending.delete(listener as Listener) && this.#pending.size === 0) this.#onListening()
  }
}

function portOf(address: string): number {
  return Number(/:(\d+)$/.exec(address)?.[1] ?? 0)
}
