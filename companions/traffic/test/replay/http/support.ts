// Recorded exchanges, and servers to replay them to.

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

import { TempFolder } from '@tsq/testing'

import { exchangeFromLine } from '../../../src/record/http/exchange-json.ts'
import { START } from '../support/recorded.ts'
import { runVerb } from '../../support/verbs.ts'

export const JSON_TYPE = [['Content-Type', 'application/json']]

interface Parts {
  readonly conn?: number
  readonly server?: string
  readonly request?: object
  /** Null for none. */
  readonly response?: object | null
}

const t = (ms: number) => `${START + ms * 1_000}000`

/** A line of `tsq recording cat`, answered after half a millisecond. @param start such as `GET /orders` */
export function line(start: string, atMs = 0, parts: Parts = {}) {
  const [method, target] = start.split(' ')
  const { conn = 1, server = '192.0.2.1:8080', request, response } = parts
  return {
    conn,
    client: `192.0.2.7:${40_000 + conn}`,
    server,
    request: { method, target, t: t(atMs), headers: [['Host', 'shop']], ...request },
    response: response === null ? undefined : { status: 200, t: t(atMs + 0.5), ...response },
  }
}

export const exchange = (...given: Parameters<typeof line>) => exchangeFromLine(line(...given))

export async function replay(lines: readonly object[], ...flags: string[]) {
  using folder = new TempFolder('replay')
  writeFileSync(folder.at('lines'), lines.map((one) => JSON.stringify(one)).join('\n'))
  const { status: code, stdout, stderr } = await runVerb(['replay', folder.at('lines'), ...flags])
  return { code, stdout, stderr, all: stdout + stderr }
}

type Handler = (request: IncomingMessage, response: ServerResponse) => unknown

export async function serve(
  handle: Handler = (_, response) => response.end(),
  { server = createServer(), port = 0 }: { server?: Server; port?: number } = {},
) {
  /** Each request as `POST /path body`, when it has arrived. */
  const seen: string[] = []
  const heads: string[][] = []
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    void buffer(request).then((body) => {
      seen.push(`${request.method} ${request.url} ${body.toString()}`.trim())
      heads.push(request.rawHeaders)
      return handle(request, response)
    })
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const close = () => server.close().closeAllConnections()
  return { address, to: `--to=http://${address}`, seen, heads, [Symbol.dispose]: close }
}
