// Chooses the TCP address of an nsqd that is the whole cluster, and has itself answered the lookup.
//
// The name that it advertises may mean nothing here, as outside its container or at the near end of a tunnel, so the
// client keeps the host at which it has reached the node. That host can also be a proxy for HTTP alone, or be missing
// from the node's certificate. Where either is possible, the advertised address is tried first.

import { once } from 'node:events'
import { connect } from 'node:net'

import { onAbort } from '../abort.ts'
import { addressKey } from '../connection/address.ts'

const CONNECT_LIMIT_MS = 1_000

interface Request {
  readonly nsqdTls?: object | undefined
  readonly signal?: AbortSignal | undefined
}

/**
 * @param url where the node has answered.
 * @param advertised its TCP address in the response, and `httpPort` its HTTP port there.
 * @returns the first address that accepts a connection, or else the one on the host of `url`.
 */
export async function loneNodeAddress(
  url: URL,
  advertised: string,
  httpPort: unknown,
  { nsqdTls, signal }: Request,
): Promise<string> {
  const reached = addressKey(url.hostname, portOf(advertised))
  if (reached === advertised) return advertised
  const isDirect = Number(url.port) === httpPort && nsqdTls === undefined
  if (isDirect && (await accepts(reached, signal))) return reached
  return (await accepts(advertised, signal)) ? advertised : reached
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1))
}

async function accepts(address: string, signal: AbortSignal | undefined): Promise<boolean> {
  signal?.throwIfAborted()
  const port = portOf(address)
  // An nsqd that listens on a Unix socket advertises -1.
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return false
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '')
  const socket = connect({ host, port, timeout: CONNECT_LIMIT_MS })
  const giveUp = (): void => void socket.destroy(new Error('no answer'))
  const stopListening = onAbort(signal, giveUp)
  try {
    await once(socket.on('timeout', giveUp), 'connect')
    return true
  } catch {
    return false
  } finally {
    stopListening()
    socket.destroy()
  }
}
