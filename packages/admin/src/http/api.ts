// HTTP requests to a single nsqd or nsqlookupd.

import { STATUS_CODES } from 'node:http'
import type { ConnectionOptions } from 'node:tls'

import { formatGoDuration, HttpClient, NoAnswerError } from '@tsq/daemon'
import {
  CALLS_PATH,
  errorCodeIn,
  type FoundPort,
  type Port,
  portOfHttpError,
  portOfInfo,
  secretHint,
  urlHint,
  WATCH_PATH,
  wrongPortText,
} from '@tsq/protocol'

import type { AdminRequest, Params } from '../api/transport.ts'
import { codeIn, needsExplanation, reasonIn } from './codes.ts'
import { type Json, objectIn, ShapeError } from '../shapes.ts'
import { CircuitBreaker } from './circuit-breaker.ts'
import { LoneNodes } from './lone-nodes.ts'
import { SourceError } from './upstream-error.ts'

/** Large enough for the statistics of about 100,000 clients. */
const MAX_RESPONSE_BYTES = 256 * 1024 * 1024
const KEEP_ALIVE_MS = 90_000

const METHODS = { Get: 'GET', Post: 'POST', Put: 'PUT' } as const
/** Responses that contain users' JSON. The lossless parser is too slow for the others, such as `/stats`. */
const WITH_USER_JSON = new Set(['/peek', '/dead/list', '/channel/messages'])
/** A proxy that responds with one of these objects to the request itself. Any other status stands for an outage. */
const REFUSALS: ReadonlySet<number> = new Set([400, 401, 403, 407, 413, 414, 431])
/** The routes that callers ask first, and the port that has each. If one is missing, the address is a wrong one. */
const PORT_WITH: Readonly<Record<string, Port>> = {
  '/info': 'nsqd HTTP',
  '/stats': 'nsqd HTTP',
  '/lookup': 'nsqlookupd HTTP',
  '/nodes': 'nsqlookupd HTTP',
  '/topics': 'nsqlookupd HTTP',
}
/** Their requests keep their connections. They may be repeated, since a call has a token and a watch a key. */
const JOB_PATHS: ReadonlySet<string> = new Set([CALLS_PATH, WATCH_PATH])
const BYTES = { 'Content-Type': 'application/octet-stream' }

export interface ApiOptions {
  readonly connectTimeoutMs?: number
  /** From the call to the last byte of the response. */
  readonly requestTimeoutMs?: number
  /** Whether that timeout also holds for a request that names a `workMs`. */
  readonly isTimeoutFixed?: boolean
  /** For servers that require TLS. */
  readonly tls?: ConnectionOptions
  /** If any of them is an `https://` URL, every request needs TLS. */
  readonly lookupds?: readonly string[] | undefined
  readonly maxResponseBytes?: number
  /** Sent to nsqds that ask for a secret; empty for none. */
  readonly nsqdSecret?: string
  /** Whether errors quote the server's full error text. For users who could query that server themselves. */
  readonly quotesErrors?: boolean
  /** Whether reads skip a server whose last request timed out, until it responds to a ping. */
  readonly skipsSilent?: boolean
}

/**
 * Sends requests to nsqlookupds or nsqds, and converts every failure to a {@link SourceError}. Anyone can register as
 * an nsqd, so by default errors quote nothing from the response except NSQ's error codes and the explanations that
 * some of them need.
 */
export class Api {
  readonly #requestTimeoutMs: number
  readonly #isTimeoutFixed: boolean
  readonly #quotesErrors: boolean
  readonly #skipsSilent: boolean
  readonly #secretHint: string
  readonly #breaker = new CircuitBreaker((address) => this.#ping(address))
  readonly #loneNodes = new LoneNodes()
  readonly #reads: HttpClient
  readonly #writes: HttpClient

  constructor(options: ApiOptions = {}) {
    this.#requestTimeoutMs = options.requestTimeoutMs ?? 5_000
    this.#isTimeoutFixed = options.isTimeoutFixed ?? false
    this.#quotesErrors = options.quotesErrors ?? false
    this.#skipsSilent = options.skipsSilent ?? false
    this.#secretHint = secretHint(options.nsqdSecret ?? '')
    const client = {
      connectTimeoutMs: options.connectTimeoutMs ?? 2_000,
      requestTimeoutMs: this.#requestTimeoutMs,
      maxResponseBytes: options.maxResponseBytes ?? MAX_RESPONSE_BYTES,
      ...(options.tls === undefined ? {} : { tls: options.tls }),
      nsqdSecret: options.nsqdSecret || undefined,
      requiresTls: options.lookupds?.some(isHttps),
    }
    this.#reads = new HttpClient({ ...client, keepAliveMs: KEEP_ALIVE_MS })
    // Each write gets a new connection. The server may close a keep-alive connection just as it is reused, and a write
    // cannot be retried. Job calls can, because they have tokens, so they keep their connections.
    this.#writes = new HttpClient(client)
  }

  /**
   * @param read converts the JSON; it may throw a {@link ShapeError}.
   * @throws {SourceError}
   */
  async get<T>(
    address: string,
    path: string,
    params: Params,
    read: (json: Json) => T,
    skipsSilent = this.#skipsSilent,
  ): Promise<T> {
    const url = this.#urlOf(address, path, params)
    const silentMs = skipsSilent ? this.#breaker.of(address) : undefined
    if (silentMs !== undefined) {
      const silence = formatGoDuration(Math.ceil(silentMs / 1_000) * 1_000)
      const cause = new NoAnswerError(`no answer for ${silence}`)
      throw new SourceError(`Get "${url}": ${cause.message}`, address, 0, cause)
    }
    try {
      const text = await this.#request('Get', this.#reads, address, url, {})
      this.#breaker.delete(address)
      const parse = WITH_USER_JSON.has(path)
        ? (await import('@tsq/daemon/json')).parseJson
        : JSON.parse
      const noteAndRead = (json: Json): T => {
        if (path === '/nodes' || path === '/lookup') this.#loneNodes.note(address, json)
        return read(json)
      }
      return this.#readJson(`Get "${url}"`, address, text, noteAndRead, parse)
    } catch (error) {
      if (this.#skipsSilent && isTimeout(error)) this.#breaker.add(address)
      const wanted = PORT_WITH[path]
      throw wanted && error instanceof SourceError ? await this.explain(error, [wanted]) : error
    }
  }

  /** If a request has failed for lack of its route, asks what the server is, and says so in the error. */
  async explain(error: SourceError, wanted: readonly Port[]): Promise<SourceError> {
    let found = portOfHttpError(error.cause)
    // The web UI has pages at some of these paths.
    if (error.serverCode === 'NOT_FOUND' || error.foreignStatus === 200)
      found = await this.#identify(error.address)
    if (found === undefined || wanted.some((port) => port === found.port)) return error
    const advice = wrongPortText(error.address, found, wanted)
    error.message = error.foreignStatus === 200 ? `${error.message}; ${advice}` : advice
    error.isWrongPort = true
    return error
  }

  /** Which of tsq's HTTP ports this is. Undefined if it does not tell. */
  #identify(address: string): Promise<FoundPort | undefined> {
    return this.#reads.request(new URL(this.#urlOf(address, '/info', {})), { method: 'GET' }).then(
      ({ status, text }) => portOfInfo(status, text),
      () => undefined,
    )
  }

  /** Like {@link get}, for a caller that does not know yet what the server is. @throws {SourceError} */
  async probe(address: string, path: string): Promise<Json> {
    const text = await this.getText(address, path)
    return this.#readJson(`Get "${this.#urlOf(address, path, {})}"`, address, text, (json) => json)
  }

  /** @throws {SourceError} */
  getText(address: string, path: string): Promise<string> {
    return this.#request('Get', this.#reads, address, this.#urlOf(address, path, {}), {})
  }

  /** Any request with a JSON response. A write without content gives `{}`. @throws {SourceError} */
  async request(address: string, request: AdminRequest): Promise<Json> {
    const { method, path, params, body, workMs = 0 } = request
    if (method === 'GET') return this.get(address, path, params, (json) => json)
    const verb = method === 'PUT' ? 'Put' : 'Post'
    const url = this.#urlOf(address, path, params)
    // Every call that changes a job has a token.
    const isRepeatable =
      JOB_PATHS.has(path) || params['dry_run'] === 'true' || Boolean(params['token'])
    const timeoutMs =
      this.#requestTimeoutMs + (this.#isTimeoutFixed && path !== WATCH_PATH ? 0 : workMs)
    const query = { body, isRepeatable, timeoutMs }
    const text = await this.#request(verb, this.#writes, address, url, query)
    return this.#readJson(`${verb} "${url}"`, address, text || '{}', (json) => json)
  }

  #readJson<T>(
    description: string,
    address: string,
    text: string,
    read: (json: Json) => T,
    parse: (text: string) => unknown = JSON.parse,
  ): T {
    try {
      return read(objectIn(parse(text), 'the answer'))
    } catch (error) {
      if (!(error instanceof ShapeError || error instanceof SyntaxError)) throw error
      // The message of a SyntaxError would quote the response.
      const invalid = `${description}: invalid response`
      if (error instanceof SyntaxError) throw foreign(`${invalid}: it is not JSON`, address, 200)
      throw new SourceError(`${invalid}: ${error.message}`, address, 200, error)
    }
  }

  /** @throws {SourceError} */
  async post(
    address: string,
    path: string,
    params: Params,
    body?: Uint8Array,
    headers?: Params,
  ): Promise<void> {
    const url = this.#urlOf(address, path, params)
    const text = await this.#request('Post', this.#writes, address, url, { body, headers })
    // A proxy may serve its maintenance page with the status 200.
    if (!/^(?:$|OK|\{)/.test(text)) throw foreign(`Post "${url}": ${NOT_OURS}`, address, 200)
  }

  close(): void {
    this.#reads.close()
    this.#writes.close()
  }

  #urlOf(address: string, path: string, params: Params): string {
    return urlOf(this.#loneNodes.reachedAt(address), path, params)
  }

  /** Whether the server responds at all, even with an error. */
  async #ping(address: string): Promise<boolean> {
    try {
      await this.#request('Get', this.#reads, address, this.#urlOf(address, '/ping', {}), {})
      return true
    } catch (error) {
      return !isTimeout(error)
    }
  }

  async #request(
    verb: 'Get' | 'Post' | 'Put',
    client: HttpClient,
    address: string,
    url: string,
    {
      body,
      headers,
      isRepeatable = false,
      timeoutMs = this.#requestTimeoutMs,
    }: {
      readonly body?: Uint8Array | string | undefined
      readonly headers?: Params | undefined
      readonly isRepeatable?: boolean
      readonly timeoutMs?: number
    },
  ): Promise<string> {
    const fail = (message: string, status: number, cause?: unknown): never => {
      throw new SourceError(message, address, status, cause)
    }
    const target = URL.parse(url) ?? fail(`${verb} "${url}": not a URL`, 0)
    const response = await client
      .request(target, {
        method: METHODS[verb],
        isFrequent: JOB_PATHS.has(target.pathname),
        isRepeatable,
        timeoutMs,
        ...(body === undefined ? {} : { body }),
        ...(body instanceof Uint8Array ? { headers: { ...BYTES, ...headers } } : {}),
      })
      .catch((error: unknown) =>
        fail(
          `${verb} "${url}": ${this.#reason(error, timeoutMs)}${urlHint(target, error)}`,
          0,
          error,
        ),
      )
    if (response.status === 200) return response.text
    const code = codeIn(response.text)
    const isQuoted = this.#quotesErrors || needsExplanation(code, target.pathname)
    const reason = isQuoted ? reasonIn(response.text) : undefined
    const status = `${response.status} ${STATUS_CODES[response.status] ?? ''}`.trimEnd()
    const shown = code === undefined ? '' : ` ${JSON.stringify(JSON.stringify({ message: code }))}`
    const got = `got response ${status}${shown} from ${url}`
    if (errorCodeIn(response.text) === undefined && !REFUSALS.has(response.status))
      throw foreign(`${got}; ${NOT_OURS}`, address, response.status)
    const message = (reason ?? got) + urlHint(target, response.text)
    const hint = response.status === 401 || response.status === 403 ? this.#secretHint : ''
    throw new SourceError(message + hint, address, response.status, undefined, code)
  }

  #reason(error: unknown, timeoutMs: number): string {
    if (!(error instanceof Error)) return String(error)
    if (error.name === 'TimeoutError') {
      return `no answer within ${formatGoDuration(timeoutMs)}`
    }
    if (!('code' in error)) return error.message
    const code = String(error.code)
    const reason = REASONS[code]
    // Only system call errors are sure to contain no text from the peer, such as the names in its certificate.
    if (!('syscall' in error)) return reason ?? code
    return reason === undefined ? error.message : `${error.message} (${reason})`
  }
}

const NOT_OURS = 'the response is not from nsqd or nsqlookupd'

/** Whatever its status, such a response means that the server was not reached. */
function foreign(message: string, address: string, foreignStatus: number): SourceError {
  return Object.assign(new SourceError(message, address, 0), { foreignStatus })
}

function isTimeout(error: unknown): boolean {
  return error instanceof SourceError && error.isTimeout
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ENOTFOUND: 'no such host',
  ECONNRESET: 'connection reset by peer',
  EHOSTUNREACH: 'no route to host',
  HPE_INVALID_CONSTANT: 'the response is not HTTP; is this a TCP port?',
  ERR_TLS_CERT_ALTNAME_INVALID: 'the certificate does not match the host name',
}

function isHttps(address: string): boolean {
  return address.startsWith('https://')
}

function urlOf(address: string, path: string, params: Params): string {
  let query = ''
  for (const name in params)
    query += `${query === '' ? '?' : '&'}${name}=${encodeURIComponent(params[name]!)}`
  const base = /^https?:\/\//.test(address) ? address.replace(/\/$/, '') : `http://${address}`
  return `${base}${path}${query}`
}
