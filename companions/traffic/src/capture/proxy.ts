// A TCP proxy in front of nsqd that reports the bytes it forwards. It needs no privileges and drops nothing, but
// clients must connect to it.

import { createServer, connect, type Server, type Socket } from 'node:net'

import { hostPort, listen, parseListenAddress, plainHost } from '@tsq/daemon'

import type { ConnectionListener, OnConnection, StreamListener } from '../tcp/stream.ts'

const US = 1_000

export interface ProxyOptions {
  /** Where clients connect, host:port. */
  readonly listen: string
  /** The nsqd, host:port. */
  readonly to: string
  readonly onConnection: OnConnection
  /** Called with the size of each forwarded chunk. */
  readonly onBytes: (bytes: number) => void
  /** Called if nsqd is unreachable. */
  readonly onFailure: (error: Error) => void
}

export class Proxy implements AsyncDisposable {
  /** Where it listens, host:port. */
  readonly address: string
  readonly #server: Server
  readonly #sockets: Set<Socket>

  private constructor(address: string, server: Server, sockets: Set<Socket>) {
    this.address = address
    this.#server = server
    this.#sockets = sockets
  }

  /** @throws {Error} when it can't listen there */
  static async start(options: ProxyOptions): Promise<Proxy> {
    const sockets = new Set<Socket>()
    let count = 0
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (client) => {
      relay(client, ++count, options, sockets)
    })
    const address = await listen(server, options.listen)
    const at = address.kind === 'tcp' ? hostPort(address.host, address.port) : address.path
    return new Proxy(at, server, sockets)
  }

  /** Ends every connection. */
  async [Symbol.asyncDispose](): Promise<void> {
    // The end of each connection must be reported before this returns.
    const closed = [...this.#sockets].map(
      (socket) => new Promise((resolve) => socket.once('close', resolve).destroy()),
    )
    await Promise.all([...closed, new Promise((resolve) => this.#server.close(resolve))])
  }
}

function relay(client: Socket, number: number, options: ProxyOptions, sockets: Set<Socket>): void {
  const target = parseListenAddress(options.to)
  if (target.kind !== 'tcp') throw new Error(`invalid address ${options.to}`)
  const nsqd = connect({ ...target, noDelay: true, allowHalfOpen: true })
  const { fromClient, fromNsqd }: ConnectionListener = options.onConnection({
    number,
    client: { host: plainHost(client.remoteAddress ?? ''), port: client.remotePort ?? 0 },
    nsqd: { host: target.host, port: target.port },
    openedAt: now(),
    isMidStream: false,
  })
  nsqd.once('error', (error) => {
    if (nsqd.bytesRead === 0) options.onFailure(error)
  })
  pass(client, nsqd, fromClient, options)
  pass(nsqd, client, fromNsqd, options)
  for (const socket of [client, nsqd]) {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  }
}

/** Reports bytes before forwarding them, so that a response is never seen before its request. */
function pass(from: Socket, to: Socket, listener: StreamListener, options: ProxyOptions): void {
  let isReset = false
  from.on('data', (bytes: Buffer) => {
    options.onBytes(bytes.length)
    listener.bytes(bytes, now())
  })
  from.pipe(to)
  from.on('error', () => {
    isReset = true
  })
  from.once('close', () => {
    listener.end(now(), isReset ? 'rst' : 'fin')
    // Propagate a reset to the other side.
    if (isReset) to.destroy()
  })
}

function now(): number {
  return Math.floor((performance.timeOrigin + performance.now()) * US)
}
