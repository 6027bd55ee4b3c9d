// Connects the client's real `net.Socket` objects to simulated servers.

import dns from 'node:dns'
import { Socket } from 'node:net'

import type { Transport, TransportEvents } from '@tsq/nsqd/testing'
import { Pipe, PlainTransport, type Scheduler } from '@tsq/testing/simulation'

import { type EventLoop, replace } from './event-loop.ts'

export interface Server {
  readonly latencyMs: number
  /** The clock of its process, if that can stall. */
  readonly clock?: Scheduler
  /** Whether the network has a route to it; absent for yes. */
  isReachable?(): boolean
  /** Returns false to refuse the connection. */
  accept(connection: Connection): boolean
}

/** Sees the bytes of a connection at the server's end. */
export interface Tap {
  onRead(bytes: Buffer): void
  onWrite(bytes: Buffer): void
}

/** One connection. The server uses it as its transport. */
export class Connection extends PlainTransport<TransportEvents> implements Transport {
  tap: Tap | undefined
  /** Whether the server's end is open. */
  isOpen = true
  readonly #loop: EventLoop
  readonly #socket: Socket
  readonly #incoming: Pipe
  readonly #outgoing: Pipe
  readonly #unread: (Buffer | null)[] = []
  #isPaused = false
  #isEnded = false
  #isDiscarding = false
  #isSilent = false

  constructor(loop: EventLoop, socket: Socket, { latencyMs, clock = loop }: Server) {
    super('10.0.0.99', 50_000)
    this.#loop = loop
    this.#socket = socket
    this.#incoming = new Pipe(clock, () => latencyMs)
    this.#outgoing = new Pipe({ after: (ms, run) => loop.after(ms, run, 'input') }, () => latencyMs)
  }

  /** @param bytes null when the client has closed. */
  fromClient(bytes: Buffer | null): void {
    if (this.#isSilent) return
    this.#incoming.send(() => {
      this.#unread.push(bytes)
      this.#read()
    })
  }

  #read(): void {
    while (this.isOpen && !this.#isPaused && this.#unread.length > 0) {
      const bytes = this.#unread.shift()
      if (!bytes) {
        this.events?.onEnd()
        this.#loop.after(1, () => this.destroy())
      } else if (!this.#isDiscarding) {
        this.tap?.onRead(bytes)
        this.events?.onBytes(bytes)
      }
    }
  }

  write(pieces: readonly Uint8Array[], written: () => void): void {
    const bytes = Buffer.concat(pieces)
    this.tap?.onWrite(bytes)
    this.#toClient(bytes)
    written()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#loop.after(0, () => this.#read())
  }

  discardInput(): void {
    this.#isDiscarding = true
  }

  end(): void {
    this.#toClient(null)
    this.#isEnded = true
  }

  destroy(): void {
    if (!this.isOpen) return
    this.end()
    this.isOpen = false
    this.#loop.after(0, () => this.events?.onClosed())
  }

  /** Closes it and drops the bytes in transit. */
  cut(): void {
    if (!this.isOpen) return
    this.#outgoing.clear()
    this.#isEnded = false
    this.destroy()
  }

  /** Drops everything from now on, so that neither end learns when the other closes. */
  silence(): void {
    this.#isSilent = true
  }

  /** @param bytes null marks the end. */
  #toClient(bytes: Buffer | null): void {
    if (this.#isEnded || this.#isSilent) return
    this.#outgoing.send(() => this.#socket.destroyed || this.#socket.push(bytes))
  }
}

export class Network {
  /** By IP address. The name `node-7` resolves to 10.0.0.7. */
  readonly servers = new Map<string, Server>()
  /** The client's sockets that are not destroyed. */
  readonly sockets = new Set<Socket>()
  readonly #loop: EventLoop
  readonly #dnsDelayMs: number

  constructor(loop: EventLoop, dnsDelayMs: number) {
    this.#loop = loop
    this.#dnsDelayMs = dnsDelayMs
  }

  install(cleanup: (() => void)[]): void {
    type Target = { host: string }
    const connect = this.#connect.bind(this)
    replace(
      cleanup,
      Socket.prototype,
      'connect',
      function (this: Socket, target: Target | [Target], onConnect?: () => void) {
        if (onConnect !== undefined) this.once('connect', onConnect)
        connect(this, [target].flat()[0]!.host)
        return this
      },
    )
    type Callback = (error: null, records: dns.LookupAddress[]) => void
    replace(cleanup, dns, 'lookup', (name: string, _: unknown, done: Callback) => {
      const records = [{ address: name.replace('node-', '10.0.0.'), family: 4 }]
      this.#loop.after(this.#dnsDelayMs, () => done(null, records), 'input')
    })
  }

  #connect(socket: Socket, ip: string): void {
    const server = this.servers.get(ip)!
    const connection = new Connection(this.#loop, socket, server)
    this.sockets.add(socket)
    socket._read = () => {}
    socket._writev = (chunks, done) => {
      connection.fromClient(Buffer.concat(chunks.map(({ chunk }) => Buffer.from(chunk))))
      done()
    }
    socket._write = (chunk, encoding, done) => socket._writev!([{ chunk, encoding }], done)
    socket._final = (done) => done()
    socket._destroy = (error, done) => {
      this.sockets.delete(socket)
      connection.fromClient(null)
      done(error)
      process.nextTick(() => socket.emit('close', error !== null))
    }
    this.#loop.after(server.latencyMs, () => {
      const isReachable = server.isReachable?.() ?? true
      const isAccepted = isReachable && server.accept(connection)
      const code = isReachable ? 'ECONNREFUSED' : 'EHOSTUNREACH'
      const report = (): void => {
        if (socket.destroyed) return
        if (isAccepted) socket.emit('connect')
        else socket.destroy(Object.assign(new Error(code), { code }))
      }
      this.#loop.after(server.latencyMs, report, 'input')
    })
  }
}
