// Direct connections over the nodes' TCP ports: TLS 1.3 with a pre-shared key, so that they need no certificates.
//
// Each process has an X25519 key pair and announces the public key through NATS. Two processes derive their pre-shared key from
// their pairs, so no secret is ever sent. The PSK identity is the public key of the process that connects.

import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from 'node:crypto'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as connectTls, createServer, type Server, type TLSSocket } from 'node:tls'

import { lookUpHost } from '@tsq/daemon'
import { MAGIC_V2 } from '@tsq/protocol'

import { NODE_ACCEPTED, NODE_IDENTITY } from './greeting.ts'
import type { Network, Wire, WireEvents, WireListener } from './network.ts'

const HANDSHAKE_MS = 5_000
const KEEP_ALIVE_MS = 15_000
/** OpenSSL uses such a key only with SHA-256 suites. */
const TLS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const
const KEY_LABEL = 'tsq direct forwarding 1'
const PSK_BYTES = 32
const ADDRESS = /^\[?(.+?)\]?:(\d+)$/

export class TlsNetwork implements Network {
  readonly #pair = generateKeyPairSync('x25519')
  readonly key = this.#pair.publicKey.export({ format: 'jwk' }).x!
  readonly #sockets = new Set<Socket>()
  readonly #accepted = new WeakSet<Socket>()
  /** Never listens: connections are handed to it. */
  #server: Server | undefined
  #isClosed = false

  listen(listener: WireListener): void {
    const keys = new WeakMap<TLSSocket, string>()
    // Without a certificate, only a handshake with a pre-shared key can succeed.
    this.#server = createServer({
      ...TLS,
      handshakeTimeout: HANDSHAKE_MS,
      pskCallback: (socket, key) => {
        keys.set(socket, key)
        return listener.isKnown(key) ? this.#sharedWith(key) : null
      },
    })
    this.#server.on('tlsClientError', (_, socket) => socket.destroy())
    this.#server.on('secureConnection', (socket) => {
      const key = keys.get(socket)
      // A resumed session would skip the check of the key.
      if (key === undefined || !listener.isKnown(key)) {
        socket.destroy()
        return
      }
      const events = listener.onWire(key, wireOf(socket))
      socket.on('data', (bytes: Buffer) => events.onBytes(bytes))
      socket.on('error', () => socket.destroy())
      socket.on('end', () => socket.destroy())
      socket.on('close', () => events.onClose('the connection has closed'))
    })
  }

  accept(plain: Duplex): boolean {
    const server = this.#server
    if (server === undefined || this.#isClosed || !(plain instanceof Socket)) return false
    this.#accepted.add(this.#track(plain))
    plain.write(NODE_ACCEPTED)
    server.emit('connection', plain)
    return true
  }

  connect(address: string, key: string, events: WireEvents & { onOpen(): void }): Wire {
    const plain = this.#track(new Socket())
    let secure: TLSSocket | undefined
    let reason: string | undefined
    const close = (): void => void (secure ?? plain).destroy()
    const fail = (error: Error & { readonly reason?: string; readonly code?: string }): void => {
      reason ??= error.reason ?? (error.message || error.code)
      close()
    }
    const timer = setTimeout(
      fail,
      HANDSHAKE_MS,
      new Error(`no response in ${HANDSHAKE_MS / 1_000} s`),
    )
    plain.on('error', fail).on('close', () => {
      clearTimeout(timer)
      events.onClose(reason ?? 'the connection has closed')
    })
    const open = async (): Promise<void> => {
      if (!this.#isClosed) await greet(plain, address)
      if (this.#isClosed || plain.destroyed) throw new Error('the connection has closed')
      secure = this.#secure(plain, key)
      secure.on('error', fail).on('data', (bytes: Buffer) => events.onBytes(bytes))
      secure.once('secureConnect', () => {
        clearTimeout(timer)
        events.onOpen()
      })
    }
    open().catch(fail)
    return { write: (bytes) => write(secure!, bytes), close }
  }

  stopListening(): void {
    this.#server = undefined
    for (const socket of this.#sockets) if (this.#accepted.has(socket)) socket.destroy()
  }

  close(): void {
    this.#isClosed = true
    for (const socket of this.#sockets) socket.destroy()
  }

  #secure(socket: Socket, key: string): TLSSocket {
    const psk = this.#sharedWith(key)
    if (psk === null) throw new Error('it has announced an invalid key')
    return connectTls({
      ...TLS,
      socket,
      pskCallback: () => ({ psk, identity: this.key }),
      // A server may ignore the key and present a certificate, which proves nothing here. Only then is this called.
      checkServerIdentity: () => new Error('it does not have the key that was announced'),
      ca: [],
      rejectUnauthorized: true,
    })
  }

  /** Null if the public key is invalid. */
  #sharedWith(key: string): Buffer | null {
    try {
      const publicKey = createPublicKey({
        key: { kty: 'OKP', crv: 'X25519', x: key },
        format: 'jwk',
      })
      const secret = diffieHellman({ privateKey: this.#pair.privateKey, publicKey })
      return Buffer.from(hkdfSync('sha256', secret, '', KEY_LABEL, PSK_BYTES))
    } catch {
      return null
    }
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.once('close', () => this.#sockets.delete(socket))
  }
}

/** Connects, and resolves once the other node expects the TLS handshake. */
function greet(socket: Socket, address: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const [, host, port] = ADDRESS.exec(address) ?? []
    if (host === undefined) throw new Error('invalid address')
    socket
      .connect({ host, port: Number(port), lookup: lookUpHost })
      .setNoDelay()
      .setKeepAlive(true, KEEP_ALIVE_MS)
    const size = Buffer.alloc(4)
    size.writeUInt32BE(NODE_IDENTITY.length)
    socket.write(Buffer.concat([Buffer.from(`${MAGIC_V2}IDENTIFY\n`), size, NODE_IDENTITY]))
    let response = Buffer.alloc(0)
    socket.on('data', function onData(bytes: Buffer) {
      response = Buffer.concat([response, bytes])
      if (response.length < NODE_ACCEPTED.length) return
      socket.off('data', onData)
      if (response.equals(NODE_ACCEPTED)) resolve()
      else reject(new Error('it accepts no direct connections; check its --broadcast-address'))
    })
  })
}

function wireOf(socket: TLSSocket): Wire {
  return { write: (bytes) => write(socket, bytes), close: () => void socket.destroy() }
}

function write(socket: TLSSocket, bytes: Buffer): void {
  if (socket.writable) socket.write(bytes)
}
