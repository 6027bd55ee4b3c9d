import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'

import { until } from '@tsq/testing'

const STARTED = { timeoutMs: 60_000, everyMs: 50 }
const STOP_MS = 15_000

/** A third-party server. It is ready once its port accepts connections. */
export class Server implements AsyncDisposable {
  readonly #child: ChildProcess

  static async start(
    command: readonly string[],
    port: number,
    env: NodeJS.ProcessEnv = {},
  ): Promise<Server> {
    const server = new Server(command, env)
    try {
      await until(`${command[0]} listens`, () => server.#isListening(port), STARTED)
      return server
    } catch (error) {
      await server[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv) {
    this.#child = spawn(program, args, { stdio: 'ignore', env: { ...process.env, ...env } })
    this.#child.once('error', () => undefined)
  }

  async #isListening(port: number): Promise<boolean> {
    if (this.#isOver) throw new Error(`${this.#child.spawnfile} does not start`)
    const socket = connect(port, '127.0.0.1')
    try {
      await once(socket, 'connect')
      return true
    } catch {
      return false
    } finally {
      socket.destroy()
    }
  }

  get pid(): number {
    return this.#child.pid!
  }

  get #isOver(): boolean {
    const { pid, exitCode, signalCode } = this.#child
    return pid === undefined || exitCode !== null || signalCode !== null
  }

  /** Kills it before it can flush its memory. */
  async kill(): Promise<void> {
    if (this.#isOver) return
    const ended = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isOver) return
    const ended = once(this.#child, 'exit')
    this.#child.kill()
    const insist = setTimeout(() => this.#child.kill('SIGKILL'), STOP_MS)
    await ended
    clearTimeout(insist)
  }
}
