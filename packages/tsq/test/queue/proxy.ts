// An HTTP proxy before an nsqd, which records the requests of a queue.

import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'

import type { Nsqd } from '@tsq/nsqd'
import type { CallsRequest } from '@tsq/protocol'

export async function watch(t: TestContext, nsqd: Nsqd) {
  const sockets = new Set<Socket>()
  const proxy = {
    connection: { address: '', tcpAddress: nsqd.tcpAddress },
    /** How many connections it has accepted. */
    connections: 0,
    /** For each request its path or, for `/calls`, the operations of its calls. */
    requests: [] as string[],
    /** How many of the next responses are lost, after nsqd has acted. */
    losses: 0,
    /** Closes the connections, as a proxy does with idle ones. */
    closeConnections(): void {
      for (const socket of sockets) socket.destroy()
    },
  }
  const forward = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method = 'GET', url = '' } = request
    const body = await text(request)
    const calls = url === '/calls' ? (JSON.parse(body) as CallsRequest).calls : undefined
    proxy.requests.push(calls?.map(({ op }) => op).join('+') ?? url.split('?')[0]!)
    const reply = await fetch(`http://${nsqd.httpAddress}${url}`, { method, body: body || null })
    const answer = await reply.text()
    if (proxy.losses > 0) {
      proxy.losses--
      response.destroy()
    } else response.writeHead(reply.status).end(answer)
  }
  const server = createServer((request, response) => {
    forward(request, response).catch(() => response.destroy())
  })
  server.on('connection', (socket) => {
    proxy.connections++
    sockets.add(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  proxy.connection.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return proxy
}
