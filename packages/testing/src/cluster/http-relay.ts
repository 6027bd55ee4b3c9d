import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'

import type { HttpResponse, SendHttp } from '../daemons/send-http.ts'
import type { NetworkLocation } from '../daemons/start.ts'

/** A response, or the reason why there is none. */
type Outcome = HttpResponse | string

/** Sends HTTP requests from inside a network namespace, to which this process has no route. */
export class HttpRelay implements AsyncDisposable {
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>
  readonly #pending = new Map<number, (outcome: Outcome) => void>()
  #requests = 0

  constructor(from: NetworkLocation) {
    const script = path.join(import.meta.dirname, 'http-relay-main.js')
    const [program = '', ...args] = from.commandFor([process.execPath, script])
    this.#child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
    this.#child.on('message', ([id, outcome]: [number, Outcome]) => this.#settle(id, outcome))
    this.#exited = once(this.#child, 'exit').finally(() => {
      for (const id of this.#pending.keys()) this.#settle(id, 'the relay has exited')
    })
  }

  readonly send: SendHttp = (request, signal) => {
    const id = ++this.#requests
    return new Promise((resolve, reject) => {
      this.#pending.set(id, (outcome) => {
        if (typeof outcome === 'string') reject(new Error(`${request.url}: ${outcome}`))
        else resolve(outcome)
      })
      signal?.addEventListener('abort', () => this.#settle(id, String(signal.reason)))
      this.#child.send([id, request], (error) => {
        if (error !== null) this.#settle(id, error.message)
      })
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#exited
  }

  #settle(id: number, outcome: Outcome): void {
    this.#pending.get(id)?.(outcome)
    this.#pending.delete(id)
  }
}
