import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'

/** A stubbed response: JSON, JSON with a status, or a handler function. */
export type Stub =
  | object
  | { readonly status: number; readonly json: unknown }
  | ((request: IncomingMessage, response: ServerResponse) => void)

/** A stub server that responds by path, ignoring the query, and records its requests. */
export interface Upstream {
  readonly address: string
  /** Method and target of every request. */
  readonly requests: string[]
}

export async function upstream(
  t: TestContext,
  stubs: Readonly<Record<string, Stub>>,
): Promise<Upstream> {
  const requests: string[] = []
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`)
    const stub = stubs[(request.url ?? '').split('?')[0] ?? '']
    if (typeof stub === 'function') {
      stub(request, response)
      return
    }
    const isStatus = stub !== undefined && 'status' in stub && 'json' in stub
    const { status, json } = isStatus
      ? stub
      : { status: stub === undefined ? 404 : 200, json: stub ?? { message: 'NOT_FOUND' } }
    response.writeHead(status).end(JSON.stringify(json))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, requests }
}

/** An address on which nothing listens. */
export async function unusedAddress(): Promise<string> {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return `127.0.0.1:${port}`
}

/** A node as nsqlookupd lists it. */
export function producer(address: string, more: object = {}): object {
  const port = Number(address.split(':')[1])
  return {
    remote_address: '127.0.0.1:1000',
    hostname: 'h1',
    broadcast_address: '127.0.0.1',
    tcp_port: port - 1,
    http_port: port,
    version: '1.3.0',
    ...more,
  }
}
