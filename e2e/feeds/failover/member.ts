import path from 'node:path'

import { DaemonProcess, scriptOf } from '@tsq/testing'

import { Link } from './link.ts'

export const TSQ = [process.execPath, scriptOf('tsq')]
const REQUEST_TIMEOUT_MS = 7_000

export interface Reply {
  /** 0 without a response. */
  readonly status: number
  readonly body: Record<string, unknown>
}

/** A process as its clients see it. */
export interface Endpoint {
  /** As a load balancer would see it. */
  readonly isInService: boolean
  request(resource: string, body?: object): Promise<Reply>
}

/** One `tsq feeds` process, with its own links to PostgreSQL and nsqd. */
export class Member implements Endpoint, AsyncDisposable {
  readonly database: Link
  readonly nsqd: Link
  process!: DaemonProcess
  isInService = true

  static async start(postgresUrl: string, nsqd: DaemonProcess): Promise<Member> {
    const socket = path.join(new URL(postgresUrl).searchParams.get('host')!, '.s.PGSQL.5432')
    const member = new Member(
      await Link.to({ path: socket }),
      await Link.to({ host: '127.0.0.1', port: nsqd.tcpPort }),
    )
    await member.restart()
    return member
  }

  private constructor(database: Link, nsqd: Link) {
    this.database = database
    this.nsqd = nsqd
  }

  async restart(): Promise<void> {
    const url = `postgres://tsq@${this.database.address}/postgres`
    this.process = feedsProcess(url, this.nsqd.address)
    await this.process.listening()
  }

  request(resource: string, body?: object): Promise<Reply> {
    return request(this.process, resource, body)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.process.end('SIGKILL')
    this.database[Symbol.dispose]()
    this.nsqd[Symbol.dispose]()
  }
}

export function feedsProcess(postgresUrl: string, nsqd: string): DaemonProcess {
  const flags = [
    `--postgres-url=${postgresUrl}`,
    `--nsqd-tcp-address=${nsqd}`,
    '--http-address=127.0.0.1:0',
    '--timeline-size=1000000',
    '--max-page-size=1000',
  ]
  return new DaemonProcess([...TSQ, 'feeds', ...flags], ['HTTP'])
}

/** A POST if there is a body. A path without a leading slash is under the API's base. */
export async function request(
  feeds: DaemonProcess,
  resource: string,
  body?: object,
): Promise<Reply> {
  try {
    const response = await fetch(new URL(resource, `http://${feeds.httpAddress}/api/v1.0/`), {
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    return { status: response.status, body: (await response.json()) as Reply['body'] }
  } catch {
    return { status: 0, body: {} }
  }
}
