import { createServer, type Server } from 'node:net'

import { formatListenAddress, listen, type ListenAddress, type Logger } from '@tsq/daemon'

import type { Sessions } from '../session/sessions.ts'
import { StreamTransport, type StreamTransportOptions } from './stream-transport.ts'

const KEEP_ALIVE_MS = 15_000

/** The log mentions refused connections at most this often. */
const REFUSAL_LOG_INTERVAL_MS = 60_000

export interface TcpServerOptions extends StreamTransportOptions {
  /** `host:port`, or a path. */
  readonly address: string
  /** Connections beyond this are closed at once; may be Infinity. It is read again after each arrival. */
  readonly maxConnections: () => number
  readonly logger: Logger
  /** Called with the number of open connections, before the next one is accepted. */
  onAccepted(count: number): void
  /** Called for each connection that exceeds `maxConnections`. */
  readonly onRefused: (limit: number) => void
}

/** Listens for clients and opens a session for each. */
export class TcpServer {
  readonly #sessions: Sessions
  readonly #server: Server
  #bound: ListenAddress | undefined

  private constructor(sessions: Sessions, transport: StreamTransportOptions) {
    this.#sessions = sessions
    const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
    this.#server = createServer(
      { ...options, allowHalfOpen: true, pauseOnConnect: true },
      (socket) => sessions.open(new StreamTransport(socket, transport)),
    )
  }

  /** @throws {ListenError} */
  static async start(sessions: Sessions, options: TcpServerOptions): Promise<TcpServer> {
    const server = new TcpServer(sessions, options)
    server.#limitConnections(options)
    server.#server.on('connection', () =>
      server.#server.getConnections((_, count) => options.onAccepted(count)),
    )
    server.#bound = await listen(server.#server, options.address)
    return server
  }

  /** `host:port` as bound, or a path. */
  get address(): string {
    return formatListenAddress(this.#bound!)
  }

  /** -1 for a Unix socket. */
  get port(): number {
    return this.#bound?.kind === 'tcp' ? this.#bound.port : -1
  }

  #limitConnections({ maxConnections: currentLimit, logger, onRefused }: TcpServerOptions): void {
    const update = (): void => void (this.#server.maxConnections = currentLimit())
    update()
    this.#server.on('connection', update)
    let loggedAt = -Infinity
    this.#server.on('drop', () => {
      const limit = this.#server.maxConnections
      update()
      onRefused(limit)
      if (performance.now() - loggedAt < REFUSAL_LOG_INTERVAL_MS) return
      loggedAt = performance.now()
      logger.warn(
        `TCP: refusing connections at the limit of ${limit}; raise ulimit -n to allow more`,
        { about: 'capacity' },
      )
    })
  }

  /** Stops accepting, answers the commands already read and closes every connection. */
  async close(answered?: Promise<void>): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    await this.#sessions.close(answered)
    await closed
  }
}
