import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { until } from '../until.ts'
import { killAtExit } from './kill-at-exit.ts'
import { sendHttp } from './send-http.ts'
import type { NetworkLocation } from './start.ts'

const START_MS = 60_000
const REQUEST_MS = 20_000
const KEPT_BYTES = 16_384

interface NatsServerOptions {
  readonly name: string
  readonly command: readonly string[]
  /** Its JetStream store directory. */
  readonly folder: string
  readonly location: NetworkLocation
  readonly ports: { readonly client: number; readonly monitor: number }
  readonly logFolder: string | undefined
}

/** One server of a `NatsCluster`. */
export class NatsServer {
  readonly name: string
  readonly url: string
  readonly monitor: string
  readonly location: NetworkLocation
  readonly #logCopy: string | undefined
  readonly #command: readonly string[]
  readonly #folder: string
  #child: ChildProcess | undefined
  #isPaused = false
  #isExitExpected = true
  #log = ''

  constructor({ name, command, folder, location, ports, logFolder }: NatsServerOptions) {
    this.name = name
    this.location = location
    this.#command = location.commandFor(command)
    this.#folder = folder
    this.#logCopy = logFolder && path.join(logFolder, `${name}.log`)
    this.url = `nats://${location.host}:${ports.client}`
    this.monitor = `${location.host}:${ports.monitor}`
  }

  /** A change takes effect at its next start. */
  get configFile(): string {
    return this.#command.at(-1)!
  }

  /** The end of its log. */
  get output(): string {
    return this.#log
  }

  /** Whether it has exited unasked. */
  get hasCrashed(): boolean {
    return this.#child === undefined && !this.#isExitExpected
  }

  get isResponding(): boolean {
    return this.#child !== undefined && !this.#isPaused
  }

  /** Does nothing if it is already running. */
  start(): void {
    if (this.#child !== undefined) return
    const [program = '', ...args] = this.#command
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] })
    child.stderr.on('data', (bytes: Buffer) => {
      if (this.#logCopy !== undefined) appendFileSync(this.#logCopy, bytes)
      this.#log = (this.#log + bytes.toString()).slice(-KEPT_BYTES)
    })
    child.once('exit', () => {
      if (this.#child === child) this.#child = undefined
    })
    this.#child = child
    this.#isExitExpected = false
    killAtExit(child)
  }

  /** Waits until it has joined the cluster and caught up. */
  async healthy(): Promise<void> {
    let health = 'nothing'
    const isHealthy = async (): Promise<boolean> => {
      if (this.#child === undefined) throw new Error(`${this.name} has ended`)
      try {
        const response = (await this.get('/healthz')) as { readonly status?: string }
        health = JSON.stringify(response)
        return response.status === 'ok'
      } catch (error) {
        health = String(error)
        return false
      }
    }
    try {
      await until(`${this.name} is healthy`, isHealthy, { timeoutMs: START_MS, everyMs: 50 })
    } catch (error) {
      const { message } = error as Error
      throw new Error(`${message}; its health was ${health}\n${this.#log}`, { cause: error })
    }
  }

  /** Kills it with SIGKILL. */
  async kill(): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    this.#isExitExpected = true
    const gone = once(child, 'exit')
    child.kill('SIGKILL')
    await gone
    this.#isPaused = false
  }

  /** Kills it and deletes its data. */
  async lose(): Promise<void> {
    await this.kill()
    rmSync(this.#folder, { recursive: true })
  }

  /**
   * Flips a bit in each stored record that contains one of the texts, and returns their number. The server must be stopped.
   *
   * @param dropsIndex makes the server verify the files at startup, as after a crash.
   */
  damage(stream: string, texts: readonly string[], dropsIndex: boolean): number {
    let count = 0
    for (const file of this.#blocksOf(stream)) {
      const block = readFileSync(file)
      for (const at of texts.map((text) => block.indexOf(text)).filter((index) => index >= 0)) {
        block[at]! ^= 1
        count += 1
      }
      writeFileSync(file, block)
    }
    if (dropsIndex) rmSync(path.join(this.#folderOf(stream), 'index.db'), { force: true })
    return count
  }

  /** Whether the stream's files contain one of the texts. */
  hasStored(stream: string, texts: readonly string[]): boolean {
    const blocks = this.#blocksOf(stream).map((file) => readFileSync(file))
    return blocks.some((block) => texts.some((text) => block.includes(text)))
  }

  #folderOf(stream: string): string {
    return path.join(this.#folder, 'jetstream', '$G', 'streams', stream, 'msgs')
  }

  #blocksOf(stream: string): string[] {
    const folder = this.#folderOf(stream)
    const names = readdirSync(folder).filter((name) => name.endsWith('.blk'))
    return names.map((name) => path.join(folder, name))
  }

  /** Shuts it down gracefully and waits for the exit. */
  async stop(): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    this.#isExitExpected = true
    const gone = once(child, 'exit')
    child.kill('SIGTERM')
    await gone
  }

  /** Makes it notify its clients that it is about to shut down. */
  enterLameDuckMode(): void {
    this.#isExitExpected = true
    this.#child?.kill('SIGUSR2')
  }

  /** Suspends the process. Its connections stay open and silent. */
  pause(): void {
    this.#child?.kill('SIGSTOP')
    this.#isPaused = true
  }

  /** The signal of {@link pause} takes effect only once the process is scheduled. */
  async paused(): Promise<void> {
    const state = () =>
      execFileSync('ps', ['-o', 'stat=', '-p', String(this.#child?.pid)]).toString()
    await until(`${this.name} is paused`, () => state().includes('T'))
  }

  resume(): void {
    this.#child?.kill('SIGCONT')
    this.#isPaused = false
  }

  /** 0 while it is not running. */
  get pid(): number {
    return this.#child?.pid ?? 0
  }

  /** The number of records in its own replica of a stream. */
  async recordsOf(stream: string): Promise<number> {
    return (await this.detailOf(stream))?.state.messages ?? 0
  }

  /** Its view of a stream; undefined if it has no replica. */
  async detailOf(stream: string): Promise<StreamDetail | undefined> {
    return (await this.#details()).find(({ name }) => name === stream)
  }

  /** The streams of which it has a replica. */
  async streamNames(): Promise<string[]> {
    return (await this.#details()).map(({ name }) => name)
  }

  async #details(): Promise<StreamDetail[]> {
    const response = (await this.get('/jsz?streams=true')) as JetStreamStatus
    return (response.account_details ?? []).flatMap(({ stream_detail }) => stream_detail ?? [])
  }

  async get(target: string): Promise<unknown> {
    const { send = sendHttp } = this.location
    const request = { method: 'GET', url: `http://${this.monitor}${target}`, body: null }
    return JSON.parse((await send(request, AbortSignal.timeout(REQUEST_MS))).text)
  }
}

interface JetStreamStatus {
  readonly account_details?: readonly {
    readonly stream_detail?: readonly StreamDetail[]
  }[]
}

interface StreamDetail {
  readonly name: string
  readonly cluster?: {
    readonly leader?: string
    /** Only the leader itself reports it. */
    readonly leader_since?: string
  }
  readonly state: { readonly messages: number; readonly bytes: number }
}
