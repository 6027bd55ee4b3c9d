// Sends an HTTP request, discards the response body, and returns the status.

import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { finished } from 'node:stream/promises'
import type { SecureContextOptions } from 'node:tls'

import { exchange, MAX_TIMER_MS } from '@tsq/daemon'

import { type ResponseHead, Redirects, type Request } from './redirects.ts'

export interface EndpointClientSettings {
  /** Maximum number of connections per host. */
  readonly maxSockets: number
  readonly connectTimeoutMs: number
  /** For the whole exchange, redirects included. */
  readonly requestTimeoutMs: number
  readonly tls: SecureContextOptions & { readonly rejectUnauthorized?: boolean }
}

/** Keeps connections alive, so use one for each endpoint. */
export class EndpointClient {
  readonly #settings: EndpointClientSettings
  readonly #http: HttpAgent
  readonly #https: HttpsAgent

  constructor(settings: EndpointClientSettings) {
    const { maxSockets } = settings
    const common = { keepAlive: true, maxSockets, maxFreeSockets: maxSockets }
    this.#settings = settings
    this.#http = new HttpAgent(common)
    this.#https = new HttpsAgent(common)
  }

  /**
   * Sends a request and follows up to 10 redirects.
   *
   * @returns the status of the last response, once its body has ended or failed.
   * @throws {Error} if there is no response in time.
   */
  async send(request: Request): Promise<number> {
    const { requestTimeoutMs } = this.#settings
    const aborter = new AbortController()
    const timer = setTimeout(
      () => aborter.abort(new Error(`no response within ${requestTimeoutMs} ms`)),
      Math.min(requestTimeoutMs, MAX_TIMER_MS),
    )
    try {
      const redirects = new Redirects()
      for (let current = request; ;) {
        const response = await this.#exchange(current, aborter.signal)
        const next = redirects.follow(current, response)
        if (next === undefined) return response.status
        current = next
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

  async #exchange(request: Request, signal: AbortSignal): Promise<ResponseHead> {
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
    let received: ResponseHead | undefined
    try {
      return await exchange(url, options, async (response) => {
        received = { status: response.statusCode ?? 0, location: response.headers.location }
        response.resume()
        await finished(response)
        return received
      })
    } catch (error) {
      // The status decides the outcome, even if the body is then truncated.
      if (received === undefined) throw error
      return received
    }
  }
}
