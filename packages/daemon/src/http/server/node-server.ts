// Node's HTTP or HTTPS server, with a limit on everything that a peer can delay within a request. As in
// NSQ, a connection without one has no time limit: `Connections` closes it when its place is needed.

import http from 'node:http'
import type { RequestListener } from 'node:http'
import https from 'node:https'
import type { ServerOptions as TlsOptions } from 'node:https'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { followReloads } from '../../tls/reloader.ts'
import { refusePlainHttp } from './plain-on-tls.ts'
import { rawReply } from '../reply.ts'

/** Finds peers that have vanished, and keeps idle connections known to NAT gateways. */
const TCP_KEEP_ALIVE_MS = 15_000

export interface HttpTimeouts {
  /** How long the headers of a request may take. */
  readonly headersTimeoutMs?: number
  /** How long a whole request may take to arrive. */
  readonly requestTimeoutMs?: number
  /** How long a connection with a request may go without any data moving. */
  readonly idleTimeoutMs?: number
}

export function timeoutsOf(options: HttpTimeouts): Required<HttpTimeouts> {
  return {
    headersTimeoutMs: options.headersTimeoutMs ?? 30_000,
    requestTimeoutMs: options.requestTimeoutMs ?? 120_000,
    idleTimeoutMs: options.idleTimeoutMs ?? 300_000,
  }
}

export function createServer(
  options: HttpTimeouts & { readonly tls?: TlsOptions; readonly maxHeadBytes?: number },
  listener: RequestListener,
): http.Server | https.Server {
  const timeouts = timeoutsOf(options)
  const limits = {
    headersTimeout: timeouts.headersTimeoutMs,
    requestTimeout: timeouts.requestTimeoutMs,
    keepAliveTimeout: 0,
    keepAlive: true,
    keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
    maxHeaderSize: options.maxHeadBytes,
    connectionsCheckingInterval: Math.min(5_000, timeouts.headersTimeoutMs),
    // HttpServer checks it.
    requireHostHeader: false,
  }
  const server =
    options.tls === undefined
      ? http.createServer(limits, listener)
      : https.createServer({ ...limits, ...options.tls }, listener)
  if (server instanceof https.Server) {
    refusePlainHttp(server)
    // See below. As an option of the server, it would also keep connections that end during their handshake.
    server.on('secureConnection', (socket) => (socket.allowHalfOpen = true))
    followReloads(server, options.tls!)
  }
  server.setTimeout(timeouts.idleTimeoutMs)
  // A client may half-close right after its request. Without this untyped option, Node would close the connection
  // before the response is sent.
  Object.assign(server, { httpAllowHalfOpen: true })
  return server
}

/**
 * Stops a new server from parsing the sockets that it accepts. Returns the function that starts its parser on one.
 *
 * @param accepted the event that provides them.
 */
export function detachParser(
  server: http.Server | https.Server,
  accepted: 'connection' | 'secureConnection',
): (socket: Socket) => void {
  const [attach] = server.listeners(accepted) as [(socket: Socket) => void]
  server.removeListener(accepted, attach)
  return (socket) => attach.call(server, socket)
}

/** Ends a connection whose input is not HTTP or arrives too slowly. */
export function refuseGarbage(
  error: NodeJS.ErrnoException,
  socket: Duplex,
  maxHeadBytes = http.maxHeaderSize,
): void {
  if (error.code === 'HPE_HEADER_OVERFLOW')
    refuseWith(431, socket, `the URL and the request headers exceed ${maxHeadBytes} bytes`)
  else refuseWith(error.code === 'ERR_HTTP_REQUEST_TIMEOUT' ? 408 : 400, socket)
}

export function refuseWith(status: number, socket: Duplex, detail?: string): void {
  const reply = rawReply(status) + (detail === undefined ? '' : `: ${detail}`)
  if (socket.writable) socket.end(reply, () => socket.destroy())
  // The last response may still be on its way. Only a timeout gives up on it.
  else if (status === 408 || !socket.writableEnded) socket.destroy()
}
