// One HTTP request and response, with a connect timeout, a deadline and an abort signal.

import {
  type Agent as HttpAgent,
  type IncomingMessage,
  request as requestHttp,
  type RequestOptions,
} from 'node:http'
import { type Agent as HttpsAgent, request as requestHttps } from 'node:https'
import type { Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'

import { asError } from '@tsq/protocol'
import { withTrust } from '@tsq/protocol/tls'
import { MAX_TIMER_MS } from '../../timers.ts'

/** As `AbortSignal.timeout` words it. */
export const TIMED_OUT = 'The operation was aborted due to timeout'

interface ExchangeOptions {
  readonly method: string
  readonly headers: Readonly<Record<string, string | number>>
  readonly body?: string | Uint8Array | undefined
  /** The path in the request line, if it differs from the URL's. */
  readonly path?: string | undefined
  readonly agents: { readonly http: HttpAgent; readonly https: HttpsAgent }
  readonly tls: ConnectionOptions | undefined
  readonly connectTimeoutMs: number
  /** Aborts at any point; the signal's reason is thrown, or a {@link NoAnswerError}. */
  readonly signal?: AbortSignal | undefined
  /** When it fails with a `TimeoutError`, by `performance.now()`. This costs much less than a signal. */
  readonly endMs?: number | undefined
  /**
   * Whether the request may be sent twice. If the server closes a keep-alive connection just as it is reused, the
   * client cannot know whether the request arrived.
   */
  readonly isRepeatable: boolean
}

/**
 * Sends a request and reads the response.
 *
 * @param read must consume the whole body.
 */
export async function exchange<T>(
  url: URL,
  options: ExchangeOptions,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  try {
    return await exchangeOnce(url, options, read)
  } catch (error) {
    if (!(error instanceof StaleConnectionError) || !options.isRepeatable) throw error
    return exchangeOnce(url, options, read)
  }
}

/** The server accepted a new connection, but the request timed out. Named like any other timeout. */
export class NoAnswerError extends DOMException {
  constructor(message: string) {
    super(message, 'TimeoutError')
  }
}

class StaleConnectionError extends Error {
  override readonly name = 'StaleConnectionError'
}

export function msUntil(endMs: number): number {
  return Math.min(Math.max(Math.ceil(endMs - performance.now()), 1), MAX_TIMER_MS)
}

function exchangeOnce<T>(
  url: URL,
  options: ExchangeOptions,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  const { method, headers, path, signal, endMs, agents, connectTimeoutMs } = options
  return new Promise((resolve, reject) => {
    let isAccepted = false
    let timeout: Error | undefined
    const fail = (error: unknown): void => {
      clearTimeout(deadline)
      const cause = timeout ?? asError(signal?.aborted === true ? signal.reason : error)
      const isUnanswered = isAccepted && !hasResponse && cause.name === 'TimeoutError'
      reject(isUnanswered ? new NoAnswerError(cause.message) : cause)
    }
    const succeed = (value: T): void => {
      clearTimeout(deadline)
      resolve(value)
    }
    let hasResponse = false
    const onResponse = (response: IncomingMessage): void => {
      hasResponse = true
      read(response).then(succeed, fail)
    }
    const isTls = url.protocol === 'https:'
    const settings: RequestOptions = { method, headers, agent: isTls ? agents.https : agents.http }
    if (signal !== undefined) settings.signal = signal
    if (path !== undefined) settings.path = path
    const request = isTls
      ? requestHttps(url, { ...withTrust(options.tls), ...settings }, onResponse)
      : requestHttp(url, settings, onResponse)
    const expire = (): void => {
      timeout = new DOMException(TIMED_OUT, 'TimeoutError')
      // A request that waits for a free connection reports its end only when it gets one.
      fail(timeout)
      request.destroy(timeout)
    }
    const deadline = endMs === undefined ? undefined : setTimeout(expire, msUntil(endMs)).unref()
    request.on('error', (error: NodeJS.ErrnoException) => {
      const isStale = request.reusedSocket && !hasResponse && error.code === 'ECONNRESET'
      fail(isStale ? new StaleConnectionError(error.message, { cause: error }) : error)
    })
    request.on('socket', (socket: Socket) => {
      if (!socket.connecting) return
      const giveUp = (): void => {
        if (!isAccepted) request.destroy(new Error(`no connection within ${connectTimeoutMs} ms`))
      }
      // After a blocked event loop, Node runs this timer before it notices that the socket has connected.
      const timer = setTimeout(() => setImmediate(giveUp), Math.min(connectTimeoutMs, MAX_TIMER_MS))
      socket.once('connect', () => (isAccepted = true))
      socket.once('connect', () => clearTimeout(timer)).once('close', () => clearTimeout(timer))
    })
    request.end(options.body)
  })
}
