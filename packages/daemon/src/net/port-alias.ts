// A port that forwards to another until a daemon of this machine claims it. See docs/dev/deployment.md#port-4180.

import { connect, createServer, type Socket } from 'node:net'

import { listen, parseListenAddress } from './listen-address.ts'

/** The default port of `tsq feeds`, on which programs also expect the first NATS server of `tsq up`. */
export const SHARED_PORT = 4180

const CLAIM = 'TSQ RELEASE PORT\r\n'
const CLAIM_TIMEOUT_MS = 5_000
const MAX_CONNECTIONS = 1_000

/** Connections that are open when the port is claimed continue. @throws if the address is in use. */
export async function openPortAlias(
  address: string,
  target: { readonly host: string; readonly port: number },
): Promise<Disposable> {
  const clients = new Set<Socket>()
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ ...target, noDelay: true })
    clients.add(client)
    upstream.on('error', () => client.destroy()).pipe(client)
    client
      .on('error', () => upstream.destroy())
      .on('close', () => {
        clients.delete(client)
        upstream.destroySoon()
      })
    client.once('data', (first: Buffer) => {
      if (first.toString() === CLAIM && client.remoteAddress === client.localAddress) {
        server.close()
        client.destroy()
      } else {
        upstream.write(first)
        client.pipe(upstream)
      }
    })
  })
  server.maxConnections = MAX_CONNECTIONS
  await listen(server, address)
  return {
    [Symbol.dispose]() {
      server.close()
      for (const client of clients) client.destroy()
    },
  }
}

/** Asks an alias at this address to stop listening. Whether the port is then free shows when it is bound. */
export async function claimPort(address: string, sharedPort = SHARED_PORT): Promise<void> {
  if (!address.endsWith(`:${sharedPort}`)) return
  const parsed = parseListenAddress(address)
  if (parsed.kind !== 'tcp') return
  const signal = AbortSignal.timeout(CLAIM_TIMEOUT_MS)
  const socket = connect({ host: parsed.host || '127.0.0.1', port: sharedPort, signal })
  socket
    .on('error', () => {})
    .resume()
    .write(CLAIM)
  await new Promise((resolve) => socket.on('close', resolve))
}
