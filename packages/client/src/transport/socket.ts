import type { Duplex } from 'node:stream'
import { connect as connectTls, type ConnectionOptions as TlsOptions } from 'node:tls'

import { asError } from '@tsq/protocol'
import { withTrust } from '@tsq/protocol/tls'
import type { Address } from '../connection/address.ts'
import { ConnectionError } from '../errors.ts'
import type { Transport } from './transport.ts'

/**
 * Does the client's side of a TLS handshake on a connected socket.
 *
 * @throws {ConnectionError} `ERR_TLS`.
 */
export function upgradeToTls(
  socket: Duplex,
  address: Address,
  given?: TlsOptions,
): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    // SNI takes a host name, never an IP address.
    const name = /^[\d.]+$|:/.test(address.host) ? {} : { servername: address.host }
    const host = address.host === '' ? {} : { host: address.host }
    const secure = connectTls({
      ...host,
      ...name,
      ...withTrust(given),
      ...guardedCheck(given),
      socket,
    })
    const onError = (cause: Error): void => {
      secure.off('secureConnect', onSecure).off('close', onClose)
      secure.on('error', () => {}).destroy()
      const text = `TLS with ${address.key} failed: ${cause.message}`
      reject(new ConnectionError('ERR_TLS', text, { address: address.key, cause }))
    }
    const onClose = (): void => onError(new Error('connection closed'))
    const onSecure = (): void => {
      secure.off('error', onError).off('close', onClose)
      resolve(secure)
    }
    secure.once('error', onError).once('secureConnect', onSecure).once('close', onClose)
  })
}

/** Node would turn an error thrown by the user's check into an uncaught exception. */
export function guardedCheck(given: TlsOptions | undefined): TlsOptions {
  const check = given?.checkServerIdentity
  if (check === undefined) return {}
  return {
    checkServerIdentity: (host, certificate) => {
      try {
        return check(host, certificate)
      } catch (thrown) {
        return asError(thrown)
      }
    },
  }
}

/** The innermost layer. The connection listens to the socket, not this class. */
export class SocketTransport implements Transport {
  readonly #socket: Duplex
  #writesDone = 0
  readonly #onWritten = (): void => {
    this.#writesDone++
  }

  constructor(socket: Duplex) {
    this.#socket = socket
  }

  write(parts: readonly Buffer[]): boolean {
    const socket = this.#socket
    if (socket.destroyed || socket.writableEnded) return true
    if (parts.length === 1) {
      socket.write(parts[0]!, this.#onWritten)
    } else {
      socket.cork()
      for (const part of parts) socket.write(part, this.#onWritten)
      socket.uncork()
    }
    return socket.writableLength === 0
  }

  pendingBytes(): number {
    return this.#socket.writableLength
  }

  writesDone(): number {
    return this.#writesDone
  }
}
