// Sends the short requests that applications make while a user waits. Node's client spends more CPU
// time on each than nsqd does, on its streams and events. See docs/dev/delivery.md#the-http-client-for-single-jobs.

import { connect, isIP, type LookupFunction, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'

import { withTrust } from '@tsq/protocol/tls'

import { MAX_TIMER_MS } from '../../timers.ts'
import { msUntil, NoAnswerError, TIMED_OUT } from './exchange.ts'
import { type RawResponse, ResponseReader } from './response-reader.ts'

/** With more requests in progress, the caller uses Node's client, which queues them. */
const MAX_BUSY = 64
/** A server's `Keep-Alive: timeout` is shortened by this, so that it does not close a connection just as that is reused. */
const HINT_MARGIN_MS = 1_000

export interface LeanOptions {
  readonly connectTimeoutMs: number
  /** How long an idle connection is kept. */
  readonly keepAliveMs: number
  readonly maxResponseBytes: number
  readonly tls: ConnectionOptions | undefined
  readonly lookup: LookupFunction | undefined
}

export interface LeanRequest {
  readonly method: string
  /** They are sent as they are, so they must be printable ASCII. */
  readonly headers: Readonly<Record<string, string | number>>
  readonly body: string | undefined
  /** When it fails with a `TimeoutError`, by `performance.now()`. */
  readonly endMs: number
  /** Whether it is sent again if a kept connection turns out to be closed. */
  readonly isRepeatable: boolean
}

interface Connection {
  readonly socket: Socket
  readonly origin: string
  isConnected: boolean
  isReused: boolean
  call: Call | undefined
}

interface Call {
  readonly reader: ResponseReader
  hasResponse: boolean
  settle(outcome: RawResponse | Error): void
}

/** Kept connections, each with one request at a time. They fail as those of `exchange` do. */
export class LeanConnections {
  readonly #options: LeanOptions
  /** By origin, the most recently used last. */
  readonly #idle = new Map<string, Connection[]>()
  readonly #busy = new Set<Connection>()
  #isClosed = false

  constructor(options: LeanOptions) {
    this.#options = options
  }

  get hasRoom(): boolean {
    return this.#busy.size < MAX_BUSY
  }

  send(url: URL, request: LeanRequest, mayReuse = true): Promise<RawResponse> {
    const connection = (mayReuse ? this.#takeIdle(url.origin) : undefined) ?? this.#open(url)
    return new Promise((resolve, reject) => {
      const call: Call = {
        reader: new ResponseReader(this.#options.maxResponseBytes),
        hasResponse: false,
        settle: (outcome) => {
          clearTimeout(deadline)
          const hasFailed = outcome instanceof Error
          this.#release(connection, hasFailed ? 0 : this.#idleMsAfter(outcome))
          if (!hasFailed) resolve(outcome)
          else if (request.isRepeatable && isStale(connection, call, outcome) && !this.#isClosed)
            resolve(this.send(url, request, false))
          else reject(outcome)
        },
      }
      const deadline = setTimeout(expire, msUntil(request.endMs), connection, call)
      connection.call = call
      this.#busy.add(connection)
      connection.socket.ref().write(encode(url, request))
    })
  }

  /** Requests in progress fail. */
  close(): void {
    this.#isClosed = true
    for (const { socket } of [...this.#busy, ...[...this.#idle.values()].flat()]) socket.destroy()
  }

  #takeIdle(origin: string): Connection | undefined {
    const idle = this.#idle.get(origin)
    let connection = idle?.pop()
    // One that is closing is still listed.
    while (connection?.socket.destroyed === true) connection = idle!.pop()
    return connection
  }

  #open(url: URL): Connection {
    const { connectTimeoutMs, tls, lookup } = this.#options
    const isTls = url.protocol === 'https:'
    const host = url.hostname.replace(/^\[|\]$/g, '')
    const to = { host, port: Number(url.port) || (isTls ? 443 : 80), ...(lookup && { lookup }) }
    const socket = isTls
      ? connectTls({ ...(isIP(host) === 0 && { servername: host }), ...withTrust(tls), ...to })
      : connect(to)
    const { origin } = url
    const connection: Connection = {
      socket,
      origin,
      isConnected: false,
      isReused: false,
      call: undefined,
    }
    const giveUp = (): void => {
      if (!connection.isConnected)
        socket.destroy(new Error(`no connection within ${connectTimeoutMs} ms`))
    }
    // After a blocked event loop, Node runs this timer before it notices that the socket has connected.
    const timer = setTimeout(() => setImmediate(giveUp), Math.min(connectTimeoutMs, MAX_TIMER_MS))
    socket.setNoDelay(true)
    socket.once('connect', () => {
      connection.isConnected = true
      clearTimeout(timer)
    })
    socket.on('data', (bytes: Buffer) => receive(connection, bytes))
    socket.on('error', (error) => connection.call?.settle(error))
    socket.on('end', () => {
      const { call } = connection
      call?.settle(call.reader.end() ?? hangUp())
      socket.destroy()
    })
    socket.on('timeout', () => connection.call === undefined && socket.destroy())
    socket.once('close', () => {
      clearTimeout(timer)
      connection.call?.settle(hangUp())
      const others = this.#idle.get(origin)?.filter((one) => one !== connection) ?? []
      if (others.length > 0) this.#idle.set(origin, others)
      else this.#idle.delete(origin)
    })
    return connection
  }

  #idleMsAfter({ keepsAlive, headers }: RawResponse): number {
    if (!keepsAlive || this.#isClosed) return 0
    const seconds = /timeout=(\d+)/.exec(headers.get('keep-alive') ?? '')?.[1] ?? Infinity
    return Math.min(this.#options.keepAliveMs, Number(seconds) * 1_000 - HINT_MARGIN_MS)
  }

  #release(connection: Connection, idleMs: number): void {
    const { socket, origin } = connection
    connection.call = undefined
    this.#busy.delete(connection)
    // A server may refuse a request before it has read the body.
    if (idleMs <= 0 || socket.writableLength > 0) {
      socket.destroy()
      return
    }
    connection.isReused = true
    if (socket.timeout !== idleMs) socket.setTimeout(idleMs)
    socket.unref()
    const idle = this.#idle.get(origin)
    if (idle === undefined) this.#idle.set(origin, [connection])
    else idle.push(connection)
  }
}

function encode(url: URL, { method, headers, body }: LeanRequest): string {
  let head = `${method} ${url.pathname}${url.search} HTTP/1.1\r\nHost: ${url.host}\r\n`
  for (const name in headers) head += `${name}: ${headers[name]}\r\n`
  if (body === undefined && method !== 'GET') head += 'Content-Length: 0\r\n'
  return `${head}\r\n${body ?? ''}`
}

function receive({ socket, call }: Connection, bytes: Buffer): void {
  if (call === undefined) {
    socket.destroy()
    return
  }
  call.hasResponse = true
  let outcome: RawResponse | Error | undefined
  try {
    outcome = call.reader.read(bytes)
  } catch (error) {
    outcome = error as Error
  }
  if (outcome !== undefined) call.settle(outcome)
}

function expire({ isConnected, isReused }: Connection, call: Call): void {
  const isUnanswered = isConnected && !isReused && !call.hasResponse
  call.settle(
    isUnanswered ? new NoAnswerError(TIMED_OUT) : new DOMException(TIMED_OUT, 'TimeoutError'),
  )
}

function hangUp(): Error {
  return Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })
}

/** Whether the server may have closed the connection just as it was reused. */
function isStale({ isReused }: Connection, call: Call, { code }: NodeJS.ErrnoException): boolean {
  return isReused && !call.hasResponse && (code === 'ECONNRESET' || code === 'EPIPE')
}
