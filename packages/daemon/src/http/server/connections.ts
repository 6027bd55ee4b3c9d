import type { Server } from 'node:http'
import { Server as TlsServer } from 'node:https'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Timers } from '../../timers.ts'
import type { RequestHead } from '../request.ts'
import { peerOf } from './plain-on-tls.ts'

/** A client that has just connected or received a response may be about to send a request. */
const IDLE_AFTER_MS = 1_000
/** Clients expect to lose a connection that they have not used for this long, so that is no sign of overload. */
const STALE_AFTER_MS = 75_000
/** Each eviction closes 1/16 of the limit, because it has to scan all connections. */
const EVICTION_DIVISOR = 16

class Connection {
  readonly socket: Socket
  readonly address: string
  /** The latest unanswered request. */
  request: RequestHead | undefined
  isUsed = false
  /** When it last connected, sent a request or was answered. */
  sinceMs = performance.now()

  constructor(socket: Socket) {
    this.socket = socket
    this.address = socket.remoteAddress ?? ''
  }

  get isResponding(): boolean {
    return this.request?.complete === true
  }

  isIdle(nowMs: number, forMs = IDLE_AFTER_MS): boolean {
    return this.request === undefined && nowMs - this.sinceMs >= forMs
  }
}

/**
 * The open connections of a server. New ones are always accepted. When there are too many, others are closed: first
 * idle ones, then those whose request is still incomplete, each time the oldest first. An address with more than
 * its share loses its own connections before others do, unless some have long been unused.
 */
export class Connections {
  readonly #server: Server | TlsServer
  readonly #limit: number
  readonly #onFull: () => void
  readonly #open = new Set<Connection>()
  readonly #bySocket = new WeakMap<Socket, Connection>()

  /**
   * @param mayExceed asked whenever a new connection is above the limit.
   * @param onFull called whenever recently used connections are closed to make room.
   */
  constructor(
    server: Server | TlsServer,
    limit: number,
    mayExceed: () => boolean,
    onFull: () => void,
  ) {
    this.#server = server
    this.#limit = limit
    this.#onFull = onFull
    const isTls = server instanceof TlsServer
    const handshakes = new Map<string, Connection>()
    server.on('connection', (socket: Socket) => {
      const connection = new Connection(socket)
      const peer = isTls ? peerOf(socket) : ''
      this.#bySocket.set(socket, connection)
      this.#open.add(connection)
      if (isTls) handshakes.set(peer, connection)
      socket.once('close', () => {
        this.#open.delete(connection)
        handshakes.delete(peer)
      })
      if (this.#open.size > limit && !mayExceed()) this.#makeRoom(connection)
    })
    // With a listener, Node leaves it to us to close a connection on which no data has moved.
    server.on('timeout', (socket: Socket) => {
      const isBusy = this.#bySocket.get(socket)?.request !== undefined || socket.writableLength > 0
      if (isBusy || socket.writableEnded) socket.destroy()
    })
    // With TLS, requests arrive on a socket layered over the accepted one.
    server.on('secureConnection', (socket: Socket) => {
      const connection = handshakes.get(peerOf(socket))
      if (connection !== undefined) this.#bySocket.set(socket, connection)
    })
  }

  get size(): number {
    return this.#open.size
  }

  /** Call when a request begins. */
  requestStarted(request: RequestHead): void {
    const connection = this.#bySocket.get(request.socket)
    if (connection === undefined) return
    connection.request = request
    connection.isUsed = true
    connection.sinceMs = performance.now()
  }

  /** Call when its response has been written. */
  responded(request: RequestHead): void {
    const connection = this.#bySocket.get(request.socket)
    if (connection?.request !== request) return
    connection.request = undefined
    connection.sinceMs = performance.now()
  }

  /** Closes the connections above the limit that have not been used for long. */
  closeStaleExcess(): void {
    const nowMs = performance.now()
    for (const connection of this.#open) {
      if (this.#open.size <= this.#limit) return
      if (connection.isIdle(nowMs, STALE_AFTER_MS)) this.#evict(connection)
    }
  }

  #evict(connection: Connection): void {
    this.#open.delete(connection)
    connection.socket.destroy()
  }

  #makeRoom(newest: Connection): void {
    const nowMs = performance.now()
    const others = [...this.#open].filter((connection) => connection !== newest)
    others.sort(
      (a, b) => Number(b.isIdle(nowMs)) - Number(a.isIdle(nowMs)) || a.sinceMs - b.sinceMs,
    )
    const held = new Map<string, number>()
    for (const { address } of this.#open) held.set(address, (held.get(address) ?? 0) + 1)
    const share = this.#limit / held.size
    const spare = others.filter(({ isResponding }) => !isResponding)
    const beyondShare = spare.filter(({ address }) => held.get(address)! > share)
    const stale = spare.filter((connection) => connection.isIdle(nowMs, STALE_AFTER_MS))
    if (stale.length === 0) this.#onFull()
    const leaving =
      [stale, beyondShare, spare, others.slice(0, 1)].find(({ length }) => length > 0) ?? []
    const count = Math.ceil(this.#limit / EVICTION_DIVISOR)
    for (const connection of leaving.slice(0, count)) this.#evict(connection)
  }

  /** Stops listening and closes idle connections at once, the others after the time limit. */
  async close(timers: Timers, timeoutMs: number, after?: Promise<void>): Promise<void> {
    const closed = new Promise<void>((resolve) => {
      this.#server.close(() => resolve())
      this.#server.closeIdleConnections()
      // Node treats only connections that had a request as idle.
      for (const { isUsed, socket } of this.#open) if (!isUsed) socket.destroy()
    })
    if (after !== undefined) await after
    const cancelDeadline = timers.after(timeoutMs, () => {
      for (const { socket } of this.#open) socket.destroy()
    })
    await closed
    cancelDeadline()
  }
}
