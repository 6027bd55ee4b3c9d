import { join } from 'node:path'
import { LoggedProcess } from './logged-process.ts'
import type { NetworkNode } from './network.ts'

export interface HttpRequest {
  readonly url: string
  readonly method: 'GET' | 'POST' | 'PUT'
  readonly body?: string | undefined
  readonly timeoutMs: number
}

export interface HttpResponse {
  /** 0 if there was no response. */
  readonly status: number
  readonly text: string
}

/** Sends HTTP requests from inside a network namespace, to which this process has no route. */
export class HttpRelay {
  readonly process: LoggedProcess
  readonly #pending = new Map<number, (response: HttpResponse) => void>()
  #requests = 0

  constructor(from: NetworkNode, logFile: string) {
    const program = join(import.meta.dirname, 'http-relay-main.js')
    const command = from.commandFor([process.execPath, program])
    this.process = new LoggedProcess(command, logFile, ['ipc', 'ignore'])
    this.process.child.on('message', ([id, response]: [number, HttpResponse]) => {
      this.#pending.get(id)!(response)
      this.#pending.delete(id)
    })
  }

  send(request: HttpRequest): Promise<HttpResponse> {
    const id = ++this.#requests
    this.process.child.send([id, request])
    return new Promise((resolve) => this.#pending.set(id, resolve))
  }
}
