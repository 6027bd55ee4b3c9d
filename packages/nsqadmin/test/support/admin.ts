import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'

import { createLogger } from '@tsq/daemon'
import { findFreePort, TempFolder } from '@tsq/testing'

import { Nsqadmin, type NsqadminOptions } from '../../src/index.ts'
import { FakeCluster, type FakeClusterOptions } from './fake-cluster.ts'

/** A reserved address on which nothing listens. */
export const NOBODY = `127.0.0.1:${await findFreePort()}`

export interface TestResponse {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  /** The parsed body of a JSON response; empty for any other. */
  readonly json: Readonly<Record<string, unknown>>
}

/** An nsqadmin on a free port. It stops when the test is over. */
export class TestAdmin {
  readonly admin: Nsqadmin
  readonly lines: readonly string[]

  private constructor(admin: Nsqadmin, lines: readonly string[]) {
    this.admin = admin
    this.lines = lines
  }

  static async start(t: TestContext, options: Partial<NsqadminOptions>): Promise<TestAdmin> {
    const lines: string[] = []
    const logger = createLogger({ destination: { write: (line) => void lines.push(line) } })
    const admin = await Nsqadmin.start(
      { httpAddress: '127.0.0.1:0', httpClientRequestTimeoutMs: 20_000, ...options },
      logger,
    )
    t.after(() => admin.close())
    return new TestAdmin(admin, lines)
  }

  get url(): string {
    return `http://${this.admin.httpAddress}`
  }

  /** @param line the method and target, such as `GET /api/topics`. */
  async request(
    line: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<TestResponse> {
    const [method = 'GET', target = '/'] = line.split(' ')
    const response = await fetch(this.url + target, {
      method,
      headers,
      redirect: 'manual',
      ...(body === undefined
        ? {}
        : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    })
    const text = await response.text()
    const isJson = response.headers.get('content-type')?.includes('json') === true
    const json: TestResponse['json'] = isJson ? (JSON.parse(text) as TestResponse['json']) : {}
    return { status: response.status, headers: response.headers, text, json }
  }

  /** The status and message of a response. */
  async outcome(
    line: string,
    body?: unknown,
    headers?: Readonly<Record<string, string>>,
  ): Promise<readonly [number, unknown]> {
    const { status, json } = await this.request(line, body, headers)
    return [status, json['message']]
  }
}

/** A fake cluster and an nsqadmin that watches it. */
export async function startWithCluster(
  t: TestContext,
  options: Partial<NsqadminOptions> = {},
  size?: FakeClusterOptions,
): Promise<{ readonly cluster: FakeCluster; readonly admin: TestAdmin }> {
  const cluster = await FakeCluster.start(size)
  t.after(() => cluster.close())
  const admin = await TestAdmin.start(t, {
    lookupdHttpAddresses: [cluster.lookupdAddress],
    ...options,
  })
  return { cluster, admin }
}

/** Starts an HTTP server that stops when the test is over. Returns its URL. */
export async function startServer(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

export function tempFolder(t: TestContext): string {
  const folder = new TempFolder('nsqadmin')
  t.after(() => folder[Symbol.dispose]())
  return folder.path
}
