import type { Socket } from 'node:net'

import { hostPort, type Logger, type Timers, type TlsAcceptor } from '@tsq/daemon'

import { beginsTls } from './first-byte.ts'

interface DetectorOptions {
  readonly tls: TlsAcceptor
  /** Whether peers without TLS are refused. */
  readonly isTlsRequired: boolean
  /** How long the first byte may take. */
  readonly timeoutMs: number
  readonly timers: Timers
  readonly logger: Logger
}

/**
 * Holds new connections on a port that accepts both plaintext and TLS, until the first byte has identified the protocol
 * and any handshake is complete. A TLS handshake begins with the byte 22, NSQ's magic with a space.
 */
export class ProtocolDetector {
  readonly #options: DetectorOptions
  readonly #sockets = new Set<Socket>()
  readonly #onArrived: (socket: Socket, problem: string | undefined) => void

  /** @param onArrived gets the connection to use, and a problem if the peer must be refused. */
  constructor(
    options: DetectorOptions,
    onArrived: (socket: Socket, problem: string | undefined) => void,
  ) {
    this.#options = options
    this.#onArrived = onArrived
  }

  get size(): number {
    return this.#sockets.size
  }

  add(socket: Socket): void {
    this.#sockets.add(socket)
    const { timers, timeoutMs } = this.#options
    const cancelTimeout = timers.after(timeoutMs, () => socket.destroy())
    socket.on('error', () => socket.destroy())
    socket.once('end', () => socket.destroy())
    socket.once('close', () => {
      cancelTimeout()
      this.#sockets.delete(socket)
    })
    socket.once('data', (bytes: Buffer) => {
      cancelTimeout()
      socket.pause()
      socket.unshift(bytes)
      if (beginsTls(bytes)) this.#secure(socket)
      else this.#continuePlain(socket)
    })
  }

  #continuePlain(socket: Socket): void {
    const { isTlsRequired } = this.#options
    this.#arrived(socket, isTlsRequired ? 'TLS is required here' : undefined)
    socket.resume()
  }

  #secure(socket: Socket): void {
    this.#options.tls.accept(socket, ({ socket: secure, problem }) => {
      if (secure !== undefined) {
        this.#arrived(secure, problem, socket)
        return
      }
      const peer = hostPort(socket.remoteAddress ?? '@', socket.remotePort ?? 0)
      this.#options.logger.error(`client(${peer}) ${problem}`, { about: 'client' })
      socket.destroy()
    })
  }

  #arrived(socket: Socket, problem: string | undefined, below = socket): void {
    this.#sockets.delete(below)
    below.removeAllListeners('end')
    this.#onArrived(socket, problem)
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
