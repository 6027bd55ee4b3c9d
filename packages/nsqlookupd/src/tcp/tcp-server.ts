import { createServer, type Server, type Socket } from 'node:net'

import { formatListenAddress, listen, type ListenAddress, type TlsAcceptor } from '@tsq/daemon'

import { ProtocolDetector } from './protocol-detector.ts'
import { encodeReply } from './reply.ts'
import { PeerSession, type SessionHost } from './session.ts'

const KEEP_ALIVE_MS = 15_000

interface TcpServerOptions extends Omit<SessionHost, 'sessionClosed'> {
  readonly maxPeers: number
  /** Undefined where there is no certificate. */
  readonly tls: TlsAcceptor | undefined
  /** Whether peers without TLS are refused. */
  readonly isTlsRequired: boolean
}

/** Listens for nsqds and keeps their sessions. */
export class TcpServer {
  readonly #sessions = new Set<PeerSession>()
  readonly #detector: ProtocolDetector | undefined
  readonly #server: Server
  readonly #options: TcpServerOptions
  readonly #sessionHost: SessionHost
  #bound: ListenAddress | undefined

  private constructor(options: TcpServerOptions) {
    this.#options = options
    this.#sessionHost = {
      registry: options.registry,
      counters: options.counters,
      logger: options.logger,
      limits: options.limits,
      timers: options.timers,
      memory: options.memory,
      self: options.self,
      sessionClosed: (session) => this.#sessions.delete(session),
    }
    this.#detector = this.#createDetector()
    // Keep-alive finds peers that have vanished without closing.
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
    this.#server = createServer({ ...keepAlive, noDelay: true, allowHalfOpen: true }, (socket) =>
      this.#accept(socket),
    )
  }

  /** @throws {ListenError} */
  static async start(address: string, options: TcpServerOptions): Promise<TcpServer> {
    const server = new TcpServer(options)
    server.#bound = await listen(server.#server, address)
    server.#server.on('error', (error) =>
      options.logger.error(`TCP: accept failed - ${error.message}`),
    )
    return server
  }

  /** `host:port` as bound, or a path. */
  get address(): string {
    return this.#bound === undefined ? '' : formatListenAddress(this.#bound)
  }

  /** -1 for a Unix socket. */
  get port(): number {
    return this.#bound?.kind === 'tcp' ? this.#bound.port : -1
  }

  #createDetector(): ProtocolDetector | undefined {
    const { tls, isTlsRequired, limits, timers, logger } = this.#options
    if (tls === undefined) return undefined
    return new ProtocolDetector(
      { tls, isTlsRequired, timeoutMs: limits.magicTimeoutMs, timers, logger },
      (socket, problem) => this.#begin(socket, problem),
    )
  }

  /** Open connections, identified or not. */
  get peerCount(): number {
    return this.#sessions.size + (this.#detector?.size ?? 0)
  }

  #begin(socket: Socket, problem?: string): void {
    this.#sessions.add(new PeerSession(socket, this.#sessionHost, problem))
  }

  #accept(socket: Socket): void {
    const { maxPeers, counters, logger } = this.#options
    if (this.peerCount >= maxPeers) {
      counters.refusedConnections += 1
      logger.warn(`TCP: refused a client at the limit of ${maxPeers} connections (--max-peers)`, {
        about: 'capacity',
      })
      socket.on('error', () => socket.destroy())
      socket.write(encodeReply(`E_INVALID too many peers, the limit is ${maxPeers}`))
      socket.destroySoon()
      return
    }
    counters.connections += 1
    if (this.#detector === undefined) this.#begin(socket)
    else this.#detector.add(socket)
  }

  /** Stops accepting and closes every connection. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    this.#detector?.close()
    for (const session of this.#sessions) session.close()
    await closed
  }
}
