import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'

import type { Timers } from '../timers.ts'
import { followReloads } from './reloader.ts'
import type { TlsSettings } from './settings.ts'

const HANDSHAKE_MS = 5_000

/** How a handshake ended. */
type HandshakeOutcome =
  /** `problem` is why the client is refused despite the handshake. The secure socket can carry the error. */
  | { readonly socket: TLSSocket; readonly problem: string | undefined }
  /** The handshake failed and the connection is still plain. Write to it at once if at all: it is closed next. */
  | { readonly socket: undefined; readonly problem: string }

interface Handshake {
  readonly cancelTimeout: () => void
  readonly done: (outcome: HandshakeOutcome) => void
}

/** Does the server's side of TLS handshakes on connections that began without TLS. */
export class TlsAcceptor {
  readonly #settings: TlsSettings
  readonly #timers: Timers
  /** Never listens: connections are handed to it. */
  readonly #server: Server
  readonly #handshakes = new Map<Socket, Handshake>()

  /** @param onSecret receives key log lines, with which captured connections can be decrypted. */
  constructor(settings: TlsSettings, timers: Timers, onSecret?: (line: Buffer) => void) {
    this.#settings = settings
    this.#timers = timers
    this.#server = createServer(settings.server)
    followReloads(this.#server, settings.server)
    if (onSecret !== undefined) this.#server.on('keylog', onSecret)
    this.#server.on('secureConnection', (socket) => this.#secured(socket))
    this.#server.on('tlsClientError', (error, socket) => this.#failed(error, socket))
  }

  /**
   * @param plain must have nothing left to write. Don't read from it any more, and don't write before the handshake
   * is over.
   */
  accept(plain: Socket, done: (outcome: HandshakeOutcome) => void): void {
    const cancelTimeout = this.#timers.after(HANDSHAKE_MS, () => {
      const seconds = HANDSHAKE_MS / 1_000
      this.#take(plain)?.done({ socket: undefined, problem: `tls: no handshake in ${seconds} s` })
    })
    this.#handshakes.set(plain, { cancelTimeout, done })
    plain.once('close', () => this.#take(plain))
    this.#server.emit('connection', plain)
  }

  #secured(socket: TLSSocket): void {
    const handshake = this.#take(below(socket))
    if (handshake === undefined) socket.destroy()
    else handshake.done({ socket, problem: this.#settings.clientProblem(socket) })
  }

  #failed(error: Error & { readonly reason?: string }, socket: TLSSocket): void {
    const problem = `tls: ${error.reason ?? error.message}`
    this.#take(below(socket))?.done({ socket: undefined, problem })
  }

  #take(plain: Socket): Handshake | undefined {
    const handshake = this.#handshakes.get(plain)
    if (handshake === undefined) return undefined
    handshake.cancelTimeout()
    this.#handshakes.delete(plain)
    return handshake
  }
}

/** The connection below a TLS socket. Node has no public name for it. */
function below(socket: TLSSocket): Socket {
  return (socket as unknown as { readonly _parent: Socket })._parent
}
