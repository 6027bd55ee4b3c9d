import { connect as connectTcp, type NetConnectOpts } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as connectTls, type ConnectionOptions as TlsOptions } from 'node:tls'
import { addAbortListener } from 'node:events'

import { withTrust } from '@tsq/protocol/tls'
import type { Address } from '../connection/address.ts'
import { asError, ClosedError, ConnectionError } from '../errors.ts'
import type { Transport } from './transport.ts'

export interface DialOptions {
  readonly connectTimeoutMs: number
  readonly localAddress: string
  readonly signal?: AbortSignal | undefined
}

/**
 * Connects to an nsqd. The caller owns the socket, which has no listeners and is not read from yet.
 *
 * @throws {ConnectionError} `ERR_CONNECT` or `ERR_CONNECT_TIMEOUT`.
 * @throws {ClosedError} if it is a broker in this process that is closed.
 */
export async function dial(address: Address, options: DialOptions): Promise<Duplex> {
  options.signal?.throwIfAborted()
  if (address.embedded === undefined) return dialSocket(address, options)
  try {
    return address.embedded.connect()
  } catch (cause) {
    // It is closed for good, so there is nothing to wait for.
    throw new ClosedError(asError(cause).message, address.key)
  }
}

function dialSocket(address: Address, options: DialOptions): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const target: NetConnectOpts =
      address.path === undefined
        ? {
            host: address.host,
            port: address.port,
            ...(options.localAddress === '' ? {} : { localAddress: options.localAddress }),
          }
        : { path: address.path }
    const socket = connectTcp(target)
    const settle = (error?: unknown): void => {
      clearTimeout(timer)
      listening?.[Symbol.dispose]()
      socket.off('error', onError).off('connect', onConnect)
      if (error === undefined) {
        resolve(socket)
        return
      }
      socket.on('error', () => {}).destroy()
      reject(asError(error))
    }
    const onError = (cause: Error): void => {
      const text = connectProblem(address.key, cause)
      settle(new ConnectionError('ERR_CONNECT', text, { address: address.key, cause }))
    }
    const onConnect = (): void => {
      socket.setNoDelay(true)
      settle()
    }
    const timer = setTimeout(() => {
      const text = `cannot connect to ${address.key} within ${options.connectTimeoutMs} ms`
      settle(new ConnectionError('ERR_CONNECT_TIMEOUT', text, { address: address.key }))
    }, options.connectTimeoutMs)
    const { signal } = options
    const listening =
      signal === undefined ? undefined : addAbortListener(signal, () => settle(signal.reason))
    socket.once('error', onError).once('connect', onConnect)
  })
}

function connectProblem(address: string, cause: Error): string {
  // For a name with several addresses Node reports an AggregateError without a message.
  const first: unknown = cause instanceof AggregateError ? cause.errors[0] : cause
  const { message, code } = asError(first) as NodeJS.ErrnoException
  if (code === 'ECONNREFUSED') return `${address} refused the connection (${code})`
  return `cannot connect to ${address}: ${message}`
}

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
    const secure = connectTls({ ...host, ...name, ...withTrust(given), socket })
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
