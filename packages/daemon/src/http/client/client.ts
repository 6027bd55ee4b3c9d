// HTTP client for nsqlookupd, nsqd, auth servers and notification endpoints.

import { Agent as HttpAgent, type IncomingMessage } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import type { LookupFunction } from 'node:net'
import type { ConnectionOptions } from 'node:tls'

import { CappedMap, CappedSet } from '../../capped.ts'
import { exchange } from './exchange.ts'
import { LeanConnections } from './lean-connections.ts'
import type { RawResponse } from './response-reader.ts'

/** Large enough for any response from an nsqlookupd or an auth server. */
const MAX_RESPONSE_BYTES = 1024 * 1024
/** Further requests to the same host are queued. */
const MAX_SOCKETS_PER_HOST = 64
/** Shorter than the usual idle timeouts of proxies and firewalls, since a change is not sent twice. */
const FREQUENT_KEEP_ALIVE_MS = 15_000
const ACCEPT = 'application/vnd.nsq; version=1.0'
/** The `WWW-Authenticate` challenge of an nsqd that requires a secret. Over plain HTTP, `, https_port=4152` may follow. */
export const NSQD_CHALLENGE = 'Basic realm="nsqd"'
/** How many servers that asked for the secret are remembered. */
const MAX_CHALLENGERS = 10_000

const NOT_REQUIRED = 'it was discovered over HTTPS, but does not run with --tls-required'
const NO_HTTPS =
  'it asks for the secret over plain HTTP and names no HTTPS port, but TLS is configured here. Run it with --tls-cert and --tls-required, or give its https:// address'

interface HttpClientOptions {
  readonly connectTimeoutMs: number
  /** From the call to the last byte of the response. */
  readonly requestTimeoutMs: number
  /** Verifies HTTPS servers; the system trust store by default. */
  readonly tls?: ConnectionOptions | undefined
  /** Maximum response size; 1 MiB by default. */
  readonly maxResponseBytes?: number
  /** How long an idle connection is kept for the next request; by default each request has a new one. */
  readonly keepAliveMs?: number
  /** Resolves host names; `dns.lookup` by default. */
  readonly lookup?: LookupFunction
  /** Sent only to an nsqd that asks for it. With `tls`, it is sent only over HTTPS. */
  readonly nsqdSecret?: string | undefined
  /** Instead of `nsqdSecret`: the whole `Authorization` header, as another client sent it. */
  readonly nsqdAuthorization?: string | undefined
  /** Plain HTTP is used only to ask for the HTTPS port, so that no secret or message travels over it. */
  readonly requiresTls?: boolean | undefined
}

interface HttpQuery {
  readonly method: 'GET' | 'POST' | 'PUT'
  /** Sent as JSON. */
  readonly body?: string | Uint8Array
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal | undefined
  /** Replaces the client's `requestTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** Whether it is sent again if a kept connection turns out to be closed. A GET always is. */
  readonly isRepeatable?: boolean
  /**
   * Uses a kept connection whatever `keepAliveMs` says, and a client that costs less than Node's. Not for
   * the first request to an address, since that client does not tell which other protocol has answered.
   */
  readonly isFrequent?: boolean
}

export interface HttpResponse {
  readonly status: number
  readonly text: string
}

/** A response with a binary body. */
interface HttpBytes {
  readonly status: number
  /** Empty if the header is absent. */
  readonly contentType: string
  /** The `WWW-Authenticate` header; empty if absent. */
  readonly challenge: string
  readonly bytes: Buffer
}

/** Limits the connect time, the total time and the response size of each request. Ignores proxy environment variables. */
export class HttpClient {
  readonly #options: HttpClientOptions
  readonly #http: HttpAgent
  readonly #https: HttpsAgent
  readonly #lean: LeanConnections
  /** Servers that asked for the secret. They get it with every request from then on. */
  readonly #challengers = new CappedSet<string>(MAX_CHALLENGERS)
  /** By the plain origins of servers that asked for a secret which needs TLS. */
  readonly #httpsPorts = new CappedMap<string, number>(MAX_CHALLENGERS)

  constructor(options: HttpClientOptions) {
    this.#options = options
    const { keepAliveMs, lookup } = options
    const agent = {
      maxSockets: MAX_SOCKETS_PER_HOST,
      ...(lookup && { lookup }),
      ...(keepAliveMs === undefined
        ? {}
        : { keepAlive: true, timeout: keepAliveMs, maxFreeSockets: MAX_SOCKETS_PER_HOST }),
    }
    this.#http = new HttpAgent(agent)
    this.#https = new HttpsAgent(agent)
    const { connectTimeoutMs, tls, maxResponseBytes = MAX_RESPONSE_BYTES } = options
    const limits = { connectTimeoutMs, maxResponseBytes, keepAliveMs: FREQUENT_KEEP_ALIVE_MS }
    this.#lean = new LeanConnections({ ...limits, tls, lookup })
  }

  /** Sends a request. If the server requires HTTPS on another port (403 with `https_port`), repeats it there. */
  async request(url: URL, query: HttpQuery): Promise<HttpResponse> {
    const { status, bytes } = await this.requestBytes(url, query)
    return { status, text: bytes.toString() }
  }

  /** Sends a request and returns the response body as bytes. */
  async requestBytes(url: URL, query: HttpQuery): Promise<HttpBytes> {
    const endMs = performance.now() + (query.timeoutMs ?? this.#options.requestTimeoutMs)
    if (url.protocol !== 'http:') return this.#exchange(url, query, endMs)
    const knownPort = this.#httpsPorts.get(url.origin)
    if (knownPort !== undefined) {
      return this.#exchange(onHttps(url, knownPort), query, endMs).catch((error: unknown) => {
        // The server may have been restarted with another port.
        this.#httpsPorts.delete(url.origin)
        throw error
      })
    }
    const { requiresTls = false, tls, nsqdSecret } = this.#options
    const withholdsSecret = tls !== undefined && nsqdSecret !== undefined
    const response = await (requiresTls
      ? this.#send(new URL('/info', url), { method: 'GET', signal: query.signal }, endMs)
      : withholdsSecret
        ? this.#send(url, query, endMs)
        : this.#exchange(url, query, endMs))
    const requiredPort = response.status === 403 ? portIn(response) : undefined
    if (requiredPort !== undefined) return this.#exchange(onHttps(url, requiredPort), query, endMs)
    if (!requiresTls && !(withholdsSecret && isChallenge(response))) return response
    const offeredPort = isChallenge(response) ? portInChallenge(response) : undefined
    if (offeredPort === undefined) throw new Error(requiresTls ? NOT_REQUIRED : NO_HTTPS)
    this.#httpsPorts.set(url.origin, offeredPort)
    return this.#exchange(onHttps(url, offeredPort), query, endMs)
  }

  async #exchange(url: URL, query: HttpQuery, endMs: number): Promise<HttpBytes> {
    const { nsqdSecret: secret, nsqdAuthorization } = this.#options
    const authorization =
      secret === undefined
        ? nsqdAuthorization
        : `Basic ${Buffer.from(`:${secret}`).toString('base64')}`
    if (authorization === undefined) return this.#send(url, query, endMs)
    const isKnown = this.#challengers.has(url.origin)
    const response = await this.#send(url, query, endMs, isKnown ? authorization : undefined)
    if (isKnown || !isChallenge(response)) return response
    this.#challengers.add(url.origin)
    return this.#send(url, query, endMs, authorization)
  }

  #send(url: URL, query: HttpQuery, endMs: number, authorization?: string): Promise<HttpBytes> {
    const { method, body, signal } = query
    const { tls, connectTimeoutMs, maxResponseBytes = MAX_RESPONSE_BYTES } = this.#options
    const headers: Record<string, string | number> = { Accept: ACCEPT, ...query.headers }
    if (body !== undefined) {
      headers['Content-Type'] ??= 'application/json'
      headers['Content-Length'] = Buffer.byteLength(body)
    }
    if (authorization !== undefined) headers['Authorization'] = authorization
    const isRepeatable = method === 'GET' || query.isRepeatable === true
    const isPlain = signal === undefined && url.username === '' && url.password === ''
    if (query.isFrequent === true && isPlain && typeof body !== 'object' && this.#lean.hasRoom)
      return this.#lean.send(url, { method, headers, body, endMs, isRepeatable }).then(bytesOf)
    const agents = { http: this.#http, https: this.#https }
    const options = {
      method,
      headers,
      body,
      signal,
      endMs,
      agents,
      tls,
      connectTimeoutMs,
      isRepeatable,
    }
    return exchange(url, options, async (response) => {
      const { statusCode: status = 0, headers: responseHeaders } = response
      const bytes = await readAll(response, maxResponseBytes)
      const contentType = responseHeaders['content-type'] ?? ''
      return { status, contentType, challenge: responseHeaders['www-authenticate'] ?? '', bytes }
    })
  }

  /** Closes all connections. Requests in progress fail. */
  close(): void {
    this.#http.destroy()
    this.#https.destroy()
    this.#lean.close()
  }
}

function bytesOf({ status, headers, body: bytes }: RawResponse): HttpBytes {
  const contentType = headers.get('content-type') ?? ''
  return { status, contentType, challenge: headers.get('www-authenticate') ?? '', bytes }
}

/** With events, since an async iterator costs more than all the rest of a short response. */
function readAll(response: IncomingMessage, maxBytes: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let bytes = 0
    response.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes <= maxBytes) {
        chunks.push(chunk)
        return
      }
      reject(new Error(`response larger than ${maxBytes} bytes`))
      response.destroy()
    })
    // Node reports a response that breaks off as an error.
    response.on('error', reject).on('end', () => resolve(Buffer.concat(chunks, bytes)))
  })
}

function onHttps(url: URL, port: number): URL {
  const secure = new URL(url)
  secure.protocol = 'https:'
  secure.port = String(port)
  return secure
}

function isChallenge({ status, challenge }: HttpBytes): boolean {
  return status === 401 && challenge.startsWith(NSQD_CHALLENGE)
}

function portInChallenge({ challenge }: HttpBytes): number | undefined {
  return validPort(Number(/, https_port=(\d+)/.exec(challenge)?.[1]))
}

function portIn({ bytes }: HttpBytes): number | undefined {
  let parsed: unknown
  try {
    parsed = JSON.parse(bytes.toString())
  } catch {
    return undefined
  }
  if (typeof parsed !== 'object' || parsed === null || !('https_port' in parsed)) return undefined
  return validPort(parsed.https_port)
}

function validPort(port: unknown): number | undefined {
  return typeof port === 'number' && Number.isInteger(port) && port > 0 && port < 65_536
    ? port
    : undefined
}
