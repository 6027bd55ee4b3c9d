// Opens the socket to an nsqd. Node's own way of trying the addresses of a name abandons each after
// 250 ms, which a distant server cannot meet. Here the next attempt starts after 250 ms and the
// earlier ones continue (RFC 8305).

import dns, { type LookupAddress } from 'node:dns'
import { isIP, Socket, type SocketConnectOpts } from 'node:net'
import type { Duplex } from 'node:stream'

import { asError } from '@tsq/protocol'

import { onAbort } from '../abort.ts'
import type { Address } from '../connection/address.ts'
import { ClosedError, ConnectionError } from '../errors.ts'
import { startTimeout, type Ticker } from '../timers.ts'

/** The system's resolver commonly waits 5 s for a name server before it tries the next. */
const RESOLVE_TIMEOUT_MS = 20_000
const NEXT_ADDRESS_MS = 250
const MAX_ADDRESSES = 64

export interface DialOptions {
  /** For each address, without the time to resolve the name. */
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
  const { key, host, port, path, embedded } = address
  if (embedded !== undefined) {
    try {
      return embedded.connect()
    } catch (cause) {
      // It is closed for good, so there is nothing to wait for.
      throw new ClosedError(asError(cause).message, key)
    }
  }
  if (path !== undefined) return connectToFirst(key, [{ path }], options)
  const ips = isIP(host) === 0 ? await resolveHost(address, options) : [host]
  options.signal?.throwIfAborted()
  const from = options.localAddress === '' ? {} : { localAddress: options.localAddress }
  const targets = ips.map((ip) => ({ host: ip, port, ...from }))
  return connectToFirst(key, targets, options)
}

function resolveHost({ key, host }: Address, options: DialOptions): Promise<string[]> {
  const timeoutMs = Math.max(RESOLVE_TIMEOUT_MS, options.connectTimeoutMs)
  let timeout: Ticker | undefined
  let stopListening: (() => void) | undefined
  return new Promise<string[]>((resolve, reject) => {
    timeout = startTimeout(timeoutMs, () => {
      const text = `cannot resolve ${host} within ${timeoutMs} ms`
      reject(new ConnectionError('ERR_CONNECT_TIMEOUT', text, { address: key }))
    })
    stopListening = onAbort(options.signal, () => reject(asError(options.signal?.reason)))
    dns.lookup(host, { all: true, hints: dns.ADDRCONFIG }, (error, records) => {
      if (!error && records.length > 0) resolve(alternateFamilies(records))
      else reject(connectError(key, error ?? new Error(`${host} has no address`)))
    })
  }).finally(() => {
    timeout?.stop()
    stopListening?.()
  })
}

function alternateFamilies(records: readonly LookupAddress[]): string[] {
  const preferred = records.filter(({ family }) => family === records[0]?.family)
  const others = records.filter((record) => !preferred.includes(record))
  const ips = records.flatMap((_, i) => [preferred[i] ?? [], others[i] ?? []].flat())
  return [...new Set(ips.map(({ address }) => address))].slice(0, MAX_ADDRESSES)
}

/**
 * Resolves with the first socket that connects. Rejects with the first error once all have failed.
 */
function connectToFirst(
  key: string,
  targets: SocketConnectOpts[],
  { connectTimeoutMs, signal }: DialOptions,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const attempts = new Map<Socket, Ticker>()
    let nextTimer: NodeJS.Timeout | undefined
    let firstError: Error | undefined

    const settle = (outcome: Socket | Error): void => {
      clearTimeout(nextTimer)
      stopListening()
      for (const [socket, timeout] of attempts) {
        timeout.stop()
        if (socket !== outcome) socket.destroy()
      }
      attempts.clear()
      if (outcome instanceof Socket) resolve(outcome.removeAllListeners('error').setNoDelay(true))
      else reject(outcome)
    }
    const onFailure = (socket: Socket, error: Error): void => {
      attempts.get(socket)?.stop()
      if (!attempts.delete(socket)) return
      socket.destroy()
      firstError ??= error
      if (attempts.size + targets.length === 0) settle(firstError)
      else tryNext()
    }
    const tryNext = (): void => {
      const target = targets.shift()
      if (target === undefined) return
      clearTimeout(nextTimer)
      if (targets.length > 0) nextTimer = setTimeout(tryNext, NEXT_ADDRESS_MS)
      const socket = new Socket()
      const onTimeout = (): void => {
        const text = `cannot connect to ${key} within ${connectTimeoutMs} ms`
        onFailure(socket, new ConnectionError('ERR_CONNECT_TIMEOUT', text, { address: key }))
      }
      attempts.set(socket, startTimeout(connectTimeoutMs, onTimeout))
      socket.on('error', (cause) => onFailure(socket, connectError(key, cause)))
      try {
        socket.connect(target, () => settle(socket))
      } catch (cause) {
        onFailure(socket, connectError(key, asError(cause)))
      }
    }

    const stopListening = onAbort(signal, () => settle(asError(signal?.reason)))
    tryNext()
  })
}

function connectError(address: string, cause: NodeJS.ErrnoException): ConnectionError {
  const text =
    cause.code === 'ECONNREFUSED'
      ? `${address} refused the connection (${cause.code})`
      : `cannot connect to ${address}: ${cause.message}`
  return new ConnectionError('ERR_CONNECT', text, { address, cause })
}
