// When a connection attempt times out, the NATS library leaves its socket open, whether it is waiting for TCP, the greeting or the
// TLS handshake. It offers no access to that socket either, so this module gets it from Node.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { connect, type NatsConnection, type NodeConnectionOptions } from '@nats-io/transport-node'

const NEW_SOCKETS = 'net.client.socket'

/** Like the library's `connect`, but a failure leaves no socket open. The options must name one server, and set `resolve: false`. */
export async function connectOrClose(options: NodeConnectionOptions): Promise<NatsConnection> {
  // The library opens its socket after a few microtasks. In a callback of its own, no other code runs between them.
  await nextTurn()
  let socket: Socket | undefined
  const onSocket = (message: unknown): void => {
    socket ??= (message as { socket: Socket }).socket
  }
  subscribe(NEW_SOCKETS, onSocket)
  process.nextTick(() => unsubscribe(NEW_SOCKETS, onSocket))
  // Node 20 does not report a socket that begins with TLS.
  const failed = new AbortController()
  const tls = options.tls ? { ...options.tls, signal: failed.signal } : null
  try {
    return await connect({ ...options, tls })
  } catch (error) {
    failed.abort()
    socket?.destroy()
    throw error
  }
}
