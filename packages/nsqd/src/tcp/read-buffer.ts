// Hot: every byte that comes in is read into the one buffer here.
//
// By default Node allocates 64 KiB for each read of a socket. A broker that reads a gigabyte a second then spends more
// time on touching fresh memory and collecting it than on parsing. Sessions copy what they keep, so all of them can share
// one buffer that stays in the processor's cache, and a read brings up to four times as much.
//
// Node offers this (`onread`) for the sockets that it makes, not for those that a server accepts, so the connection is moved to a
// socket made here. That needs parts of Node that have no public name. Where they are missing, or --shared-read-buffer=false
// forbids it, connections are read in the ordinary way.

import { Socket, type Server } from 'node:net'
import type { Duplex } from 'node:stream'

const READ_BUFFER_BYTES = 256 * 1024

const readBuffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES)

/** The internal fields of an accepted socket that are needed to take over its connection. */
interface SocketParts {
  _handle?: { useUserBuffer?: unknown } | null
  _server?: Server | null
  server?: Server | null
}

interface AdoptingOptions {
  readonly handle: object
  readonly allowHalfOpen: boolean
  readonly onread: { readonly buffer: Buffer; callback(bytes: number): boolean }
}

const AdoptingSocket = Socket as unknown as new (options: AdoptingOptions) => Socket

/**
 * Starts reading a connection, which must be paused if it is a socket. `onBytes` is as in `TransportEvents`.
 * Returns the stream to use from now on.
 *
 * @param isShared whether to use the shared buffer where possible.
 */
export function startReading(
  accepted: Duplex,
  onBytes: (bytes: Buffer, isWhole?: boolean) => void,
  isShared: boolean,
): Duplex {
  const parts = accepted as unknown as SocketParts
  const handle = parts._handle
  if (!isShared || typeof handle?.useUserBuffer !== 'function') {
    accepted.on('data', onBytes)
    accepted.resume()
    return accepted
  }
  const server = parts._server ?? null
  parts._handle = null
  parts._server = null
  const socket = new AdoptingSocket({
    handle,
    allowHalfOpen: true,
    onread: {
      buffer: readBuffer,
      callback: (bytes) => {
        onBytes(readBuffer.subarray(0, bytes), bytes < READ_BUFFER_BYTES)
        return true
      },
    },
  })
  // The server uses this to count its open connections.
  const adopted = socket as unknown as SocketParts
  adopted._server = server
  adopted.server = server
  return socket
}
