import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

import type { Step } from './conversation.ts'

const TIMEOUT_MS = 5_000

/** Forwards connections to an nsqd, and records the bytes of both sides. */
export class Relay implements AsyncDisposable {
  readonly steps: Step[] = []
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #connections = 0

  private constructor(server: Server) {
    this.#server = server
  }

  static async open(port: number): Promise<Relay> {
    const server = createServer({ noDelay: true, allowHalfOpen: true })
    const relay = new Relay(server)
    server.on('connection', (client) => relay.#join(client, port))
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    return relay
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  /** Waits for all connections to end, so that their ends are recorded. */
  async [Symbol.asyncDispose](): Promise<void> {
    const forceClose = setTimeout(
      () => this.#sockets.forEach((socket) => socket.destroy()),
      TIMEOUT_MS,
    )
    this.#server.close()
    await once(this.#server, 'close')
    clearTimeout(forceClose)
  }

  #join(client: Socket, port: number): void {
    const nsqd = connect({ port, host: '127.0.0.1', noDelay: true, allowHalfOpen: true })
    this.#connections += 1
    this.#pass(client, nsqd, this.#connections, 'client')
    this.#pass(nsqd, client, this.#connections, 'nsqd')
  }

  #pass(from: Socket, to: Socket, connection: number, side: Step['side']): void {
    this.#sockets.add(from)
    const add = (what: Step['what']): void =>
      void this.steps.push({ connection, side, at: now(), what })
    from.on('data', (bytes: Buffer) => {
      add(bytes)
      to.write(bytes)
    })
    from.on('end', () => {
      add({ end: 'fin' })
      to.end()
    })
    from.on('error', () => to.destroy())
    from.on('close', () => this.#sockets.delete(from))
  }
}

export function now(): number {
  return Math.round((performance.timeOrigin + performance.now()) * 1_000)
}
