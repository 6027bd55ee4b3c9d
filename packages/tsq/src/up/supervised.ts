import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

import { backoffMs } from '@tsq/daemon'

import type { Ports } from './options.ts'

const BACKOFF = { firstMs: 250, maxMs: 10_000 }
/** A process that ran this long counts as healthy again: its next restart comes after a short pause. */
const HEALTHY_AFTER_MS = 10_000
/** A process that doesn't listen counts as up after this time. */
const UP_AFTER_MS = 500
/** How long a process may take to stop before it is killed. */
const STOP_LIMIT_MS = 55_000
/** Matches the "listening" log lines of our daemons and of nats-server. */
const LISTENING = /(TCP: listening|HTTP: listening|client connections|http monitor) on \S+:(\d+)$/

type ProcessState = 'starting' | 'up' | 'waiting to restart' | 'ended' | 'stopped'

interface ProcessSpec {
  /** Unique in the cluster, such as `nsqd-1`. */
  readonly name: string
  /** The program, a JavaScript file unless it is native. */
  readonly program: string
  readonly isNative?: boolean
  /** Defaults for the variables that this process's environment lacks. */
  readonly env?: Readonly<Record<string, string>>
  /** Wanted ports; 0 for any port, which a restart then keeps. Empty for a process that doesn't listen. */
  readonly ports: Ports
  /** The arguments of the program, given the ports it gets. */
  args(ports: Ports): readonly string[]
}

export interface ProcessEvents {
  onLine(process: SupervisedProcess, line: string): void
  onState(process: SupervisedProcess): void
}

/** One daemon or tool of the cluster. Its process is started again when it ends. */
export class SupervisedProcess {
  readonly name: string
  state: ProcessState = 'stopped'
  ports: Ports
  restarts = 0
  readonly #spec: ProcessSpec
  readonly #events: ProcessEvents
  #child: ChildProcess | undefined
  /** The listeners that must be open before it is up. */
  #awaited = new Set<string>()
  #startedAtMs = 0
  /** The number of restarts since the process last ran for `HEALTHY_AFTER_MS`. */
  #retries = 0
  #timer: NodeJS.Timeout | undefined
  #isStopping = false
  #onUp: (() => void) | undefined
  #onFirstEnd: ((reason: string) => void) | undefined

  constructor(spec: ProcessSpec, events: ProcessEvents) {
    this.name = spec.name
    this.ports = spec.ports
    this.#spec = spec
    this.#events = events
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  /**
   * Starts it and waits until it listens, or has run for a moment if it doesn't listen.
   *
   * @throws when it ends instead; its log says why.
   */
  start(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#onUp = resolve
      this.#onFirstEnd = (reason) => reject(new Error(`${this.name} did not start: ${reason}`))
      this.#spawn()
    })
  }

  #spawn(): void {
    const { program, isNative = false, ports } = this.#spec
    const args = this.#spec.args(this.ports)
    const child = spawn(
      isNative ? program : process.execPath,
      isNative ? args : [program, ...args],
      {
        // Nothing is sent over the IPC channel. It closes when we are killed, and the daemon then stops too.
        stdio: ['ignore', 'ignore', 'pipe', ...(isNative ? [] : (['ipc'] as const))],
        // Ctrl-C reaches only this process, which then stops the children in sequence.
        detached: true,
        env: { ...this.#spec.env, ...process.env },
      },
    )
    this.#child = child
    this.#awaited = new Set(Object.keys(ports))
    if (isNative) killWhenWeExit(child)
    this.#startedAtMs = performance.now()
    this.#setState('starting')
    if (this.#spec.ports.http === undefined) this.#timer = setTimeout(() => this.#up(), UP_AFTER_MS)
    const lines = createInterface({ input: child.stderr! })
    lines.on('line', (line) => this.#read(line))
    child.on('error', (error) => this.#ended(error.message))
    child.on('exit', (code, signal) => {
      if (code === 0) this.#exitedCleanly()
      else this.#ended(signal ?? `exit code ${code}`)
    })
  }

  #read(line: string): void {
    this.#events.onLine(this, line)
    const match = this.state === 'starting' ? LISTENING.exec(line) : null
    if (match === null) return
    const kind = /^(TCP|client)/.test(match[1]!) ? 'tcp' : 'http'
    this.ports = { ...this.ports, [kind]: Number(match[2]) }
    this.#awaited.delete(kind)
    if (this.#awaited.size === 0) this.#up()
  }

  #up(): void {
    this.#setState('up')
    this.#onUp?.()
    this.#onFirstEnd = undefined
  }

  /** An nsqd that was drained ends by itself and is not restarted. */
  #exitedCleanly(): void {
    this.#child = undefined
    clearTimeout(this.#timer)
    this.#setState(this.#isStopping ? 'stopped' : 'ended')
    this.#onFirstEnd?.('it exited immediately')
  }

  #ended(reason: string): void {
    if (this.#child === undefined) return
    this.#child = undefined
    clearTimeout(this.#timer)
    if (this.#isStopping || this.#onFirstEnd !== undefined) {
      this.#setState('stopped')
      this.#onFirstEnd?.(reason)
      return
    }
    if (performance.now() - this.#startedAtMs > HEALTHY_AFTER_MS) this.#retries = 0
    const pauseMs = backoffMs(BACKOFF, this.#retries)
    this.#retries += 1
    this.#events.onLine(this, `exited (${reason}), restarting in ${pauseMs} ms`)
    this.#setState('waiting to restart')
    this.#timer = setTimeout(() => {
      this.restarts += 1
      this.#spawn()
    }, pauseMs)
  }

  #setState(state: ProcessState): void {
    this.state = state
    this.#events.onState(this)
  }

  /** Sends SIGTERM, then SIGKILL after a timeout. */
  stop(): Promise<void> {
    this.#isStopping = true
    clearTimeout(this.#timer)
    const child = this.#child
    if (child === undefined) {
      this.#setState('stopped')
      return Promise.resolve()
    }
    return new Promise((resolve) => {
      const timer = setTimeout(() => child.kill('SIGKILL'), STOP_LIMIT_MS)
      child.once('exit', () => {
        clearTimeout(timer)
        resolve()
      })
      child.kill('SIGTERM')
    })
  }

  /** Kills it; call `stop` first. */
  kill(): void {
    this.#child?.kill('SIGKILL')
  }
}

/**
 * A third-party program has no IPC channel and would outlive us if we were killed. This shell's input closes when we
 * exit. It then stops the program, a little after our daemons, which still use it while they shut down.
 */
function killWhenWeExit(child: ChildProcess): void {
  if (child.pid === undefined) return
  const guard = spawn('sh', ['-c', 'read _; sleep 5; kill "$0"', String(child.pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  // Without a shell, the program may outlive us.
  guard.on('error', () => {})
  child.once('exit', () => guard.kill())
}
