// Sends an HTTP request, discards the body of the answer, and returns its status.

import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { finished } from 'node:stream/promises'
import type { SecureContextOptions } from 'node:tls'

import { exchange, MAX_TIMER_MS } from '@tsq/daemon'

const MOST_REDIRECTS = 10
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])
/** Headers that are not passed on to another host. */
const SECRETS: ReadonlySet<string> = new Set(['authorization', 'cookie', 'www-authenticate'])

export interface HttpClientSettings {
  /** Most connections to one host. */
  readonly maxSockets: number
  readonly connectTimeoutMs: number
  /** For the whole exchange, redirects included. */
  readonly requestTimeoutMs: number
  readonly tls: SecureContextOptions & { readonly rejectUnauthorized?: boolean }
}

interface Request {
  readonly method: 'GET' | 'POST'
  readonly url: URL
  /** The path in the request line, if it differs from the URL's. */
  readonly path?: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: Uint8Array
}

/** The status, and the address of a redirect. */
interface Answer {
  readonly status: number
  readonly location: string | undefined
}

/** Keeps connections alive, so use one for each endpoint. */
export class HttpClient {
  readonly #settings: HttpClientSettings
  readonly #http: HttpAgent
  readonly #https: HttpsAgent

  constructor(settings: HttpClientSettings) {
    const { maxSockets } = settings
    const common = { keepAlive: true, maxSockets, maxFreeSockets: maxSockets }
    this.#settings = settings
    this.#http = new HttpAgent(common)
    this.#https = new HttpsAgent(common)
  }

  /**
   * Sends a request and follows up to 10 redirects.
   *
   * @returns the status of the last answer, once its body has been read.
   * @throws {Error} when there is no complete answer in time.
   */
  async send(request: Request): Promise<number> {
    const { requestTimeoutMs } = this.#settings
    const aborter = new AbortController()
    const timer = setTimeout(
      () => aborter.abort(new Error(`no response within ${requestTimeoutMs} ms`)),
      Math.min(requestTimeoutMs, MAX_TIMER_MS),
    )
    try {
      let current = request
      for (let redirects = 0; ; redirects++) {
        const { status, location } = await this.#exchange(current, aborter.signal)
        if (!REDIRECTS.has(status) || location === undefined) return status
        if (redirects === MOST_REDIRECTS) {
          throw new Error(`stopped after ${MOST_REDIRECTS} redirects`)
        }
        current = redirected(current, status, location)
      }
    } finally {
      clearTimeout(timer)
    }
  }

  /** Closes idle connections. */
  close(): void {
    this.#http.destroy()
    this.#https.destroy()
  }

  #exchange(request: Request, signal: AbortSignal): Promise<Answer> {
    const { method, url, path, headers, body } = request
    const { tls, connectTimeoutMs } = this.#settings
    const agents = { http: this.#http, https: this.#https }
    // A message may arrive twice, but must not be lost.
    const isRepeatable = true
    const options = {
      method,
      headers,
      path,
      body,
      signal,
      agents,
      tls,
      connectTimeoutMs,
      isRepeatable,
    }
    return exchange(url, options, async (answer) => {
      answer.resume()
      await finished(answer)
      return { status: answer.statusCode ?? 0, location: answer.headers.location }
    })
  }
}

/**
 * The request that follows a redirect. It repeats the body, because a server that redirects a POST has not taken
 * it. Only with 303 has it been taken, and the answer is fetched from the new address.
 */
function redirected(request: Request, status: number, location: string): Request {
  const url = new URL(location, request.url)
  const isSameHost = url.host === request.url.host && url.protocol === request.url.protocol
  const kept = Object.entries(request.headers).filter(
    ([name]) => isSameHost || !SECRETS.has(name.toLowerCase()),
  )
  if (status !== 303 || request.body === undefined) {
    const { method, body } = request
    return { method, url, headers: Object.fromEntries(kept), ...(body && { body }) }
  }
  const headers = kept.filter(([name]) => !/^content-(?:type|encoding|length)$/i.test(name))
  return { method: 'GET', url, headers: Object.fromEntries(headers) }
}
