import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'

import { scriptOf, TempFolder, until } from '@tsq/testing'

const TSQ = scriptOf('tsq')
const LIMIT_MS = 60_000

/** A daemon's entry in the state file of `tsq up`. */
export interface DaemonState {
  readonly name: string
  readonly state: string
  readonly pid?: number
  readonly host: string
  readonly tcp?: number
  readonly http?: number
  readonly restarts: number
}

/** `tsq up` over a folder of its own, on ports that the system chose. */
export class UpCluster implements AsyncDisposable {
  readonly #folder = new TempFolder('up')
  readonly #child: ChildProcess
  #output = ''

  /**
   * Waits until it is up.
   *
   * @param flags may depend on the folder its data are in.
   * @throws when it exits or takes too long; it is then stopped.
   */
  static async start(flags: (folder: string) => readonly string[] = none): Promise<UpCluster> {
    const cluster = new UpCluster(flags)
    const isUp = (): boolean => {
      if (cluster.#hasExited) throw new Error('tsq up exited')
      return cluster.output.includes('tsq pub')
    }
    try {
      await until('tsq up says how to publish', isUp, { timeoutMs: LIMIT_MS, everyMs: 50 })
    } catch (cause) {
      const { output } = cluster
      await cluster[Symbol.asyncDispose]()
      throw new Error(`tsq up did not start. Its output:\n${output}`, { cause })
    }
    return cluster
  }

  private constructor(flags: (folder: string) => readonly string[]) {
    const args = ['up', `--data=${this.folder}`, '--base-port=0', ...flags(this.folder)]
    this.#child = spawn(process.execPath, [TSQ, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
    this.#child.stdout!.on('data', (bytes: Buffer) => {
      this.#output += bytes.toString()
    })
  }

  get folder(): string {
    return this.#folder.path
  }

  /** Everything it printed. */
  get output(): string {
    return this.#output
  }

  /** Null while it runs. */
  get exitCode(): number | null {
    return this.#child.exitCode
  }

  get #hasExited(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null
  }

  async daemons(): Promise<DaemonState[]> {
    const text = await readFile(this.#folder.at('tsq-up.json'), 'utf8')
    return (JSON.parse(text) as { daemons: DaemonState[] }).daemons
  }

  /** @throws when there is none of that name. */
  async daemon(name: string): Promise<DaemonState> {
    const found = (await this.daemons()).find((one) => one.name === name)
    if (found === undefined) throw new Error(`tsq up runs no ${name}`)
    return found
  }

  /** The HTTP address of a daemon, `host:port`. */
  async http(name: string): Promise<string> {
    const { host, http } = await this.daemon(name)
    if (http === undefined) throw new Error(`${name} has no HTTP address`)
    return `${host}:${http}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#hasExited) {
      const gone = once(this.#child, 'close')
      this.#child.kill('SIGTERM')
      const insist = setTimeout(() => this.#child.kill('SIGKILL'), 20_000)
      await gone
      clearTimeout(insist)
    }
    this.#folder[Symbol.dispose]()
  }
}

function none(): readonly string[] {
  return []
}
