// NSQ's HTTP conventions on top of Node's server. Clients depend on the exact form of paths, bodies and errors.

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Server as TlsServer, ServerOptions as TlsOptions } from 'node:https'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { ConnectionMemory } from '../../net/connection-memory.ts'
import { formatGoDuration } from '../../go/duration.ts'
import {
  formatListenAddress,
  isLoopback,
  listen,
  parseListenAddress,
} from '../../net/listen-address.ts'
import type { ListenAddress } from '../../net/listen-address.ts'
import type { Logger } from '../../log/logger.ts'
import { openFilesLimit } from '../../process/open-files-limit.ts'
import { maxBodyBytesOf } from './body.ts'
import { Connections } from './connections.ts'
import { HttpError } from '../http-error.ts'
import { FastPath } from './fast-path/fast-path.ts'
import { backgroundTimers, systemTimers, type Timers } from '../../timers.ts'
import { createServer, detachParser, refuseGarbage, timeoutsOf } from './node-server.ts'
import type { HttpTimeouts } from './node-server.ts'
import { errorReply, HttpReply, HttpStream, redirectReply, replyOf } from '../reply.ts'
import { NodeResponder, type Responder } from './responder.ts'
import { HttpRequest } from '../request.ts'
import type { PathParams, RequestHead } from '../request.ts'
import { KnownHosts } from '../routes/known-hosts.ts'
import { pathOf, RouteTable } from '../routes/routes.ts'
import type { Route } from '../routes/routes.ts'
import { crossSiteError } from '../routes/same-site.ts'
import { ServerConnection } from './server-connection.ts'
import { FairScheduler } from './fair-scheduler.ts'

export interface HttpServerOptions extends HttpTimeouts {
  /** `host:port`, or the path of a Unix socket. */
  readonly address: string
  readonly routes: readonly Route[]
  readonly logger: Logger
  /** Makes it HTTPS. */
  readonly tls?: TlsOptions
  /**
   * Runs for every request except probes, including unknown paths. If it returns a response, that is sent instead. nsqd
   * uses it to refuse plain HTTP when TLS is required.
   */
  readonly gate?: (request: HttpRequest) => HttpReply | undefined
  /** Exempts a request from the refusal of writes that come from other sites' pages. */
  readonly allowsCrossSite?: (request: HttpRequest) => boolean
  /** Whether requests need a login. If not, a server on loopback refuses a browser that uses an unknown host name. */
  readonly hasLogins?: boolean
  /** The value of `--allowed-host`. With a name, host names are checked on any address, and also with logins. */
  readonly allowedHosts?: readonly string[]
  /** The name that the daemon advertises, which browsers may use too. */
  readonly ownHost?: string
  /** Post-processes every non-streaming response, including errors, for example to add headers or compress it. */
  readonly finish?: (request: HttpRequest, reply: HttpReply) => HttpReply | Promise<HttpReply>
  /**
   * Above this number, connections are evicted. The default is 8,192 or a quarter of the open-files limit, whichever is
   * less.
   */
  readonly maxConnections?: number
  /** Whether it may keep the connections that it has above `maxConnections`; absent for no. */
  readonly mayExceed?: () => boolean
  /** The limit on a request's URL and headers together. Node's by default, which is 16 KiB. */
  readonly maxHeadBytes?: number
  /** Limits the total size of long request heads, request bodies and unread responses; unlimited if absent. */
  readonly memory?: ConnectionMemory
  /** How long `close` waits for requests in progress. */
  readonly closeTimeoutMs?: number
  /** For `close` and the fast path; real time by default. Node's parser keeps its own time. */
  readonly timers?: Timers
  /** Serves requests without Node's parser where possible. No route may then stream its response. Off if absent. */
  readonly fastPath?: { readonly writesDirectly: boolean } | undefined
}

/** Requests to the routes with `isCounted`, by what read them. */
export interface FastPathCounts {
  fast: number
  standard: number
}

const NO_PARAMS: PathParams = {}
const MAX_CONNECTIONS = 8_192
/** Minimum interval between log lines about evicted connections. */
const EVICTION_LOG_INTERVAL_MS = 60_000

export class HttpServer implements AsyncDisposable {
  readonly fastPathCounts: FastPathCounts = { fast: 0, standard: 0 }
  readonly #server: Server | TlsServer
  readonly #logger: Logger
  readonly #gate: HttpServerOptions['gate']
  readonly #allowsCrossSite: HttpServerOptions['allowsCrossSite']
  readonly #postProcess: HttpServerOptions['finish']
  readonly #memory: ConnectionMemory | undefined
  readonly #closeTimeoutMs: number
  readonly #closeTimers: Timers
  readonly #connections: Connections
  readonly #serverConnections = new WeakMap<Duplex, ServerConnection>()
  readonly #fastPath: FastPath | undefined
  #bound: ListenAddress | undefined
  #knownHosts: KnownHosts | undefined
  #closing: Promise<void> | undefined

  /** @throws {ListenError} */
  static async start(options: HttpServerOptions): Promise<HttpServer> {
    const server = new HttpServer(options)
    server.#bound = await listen(server.#server, options.address)
    server.#knownHosts = knownHostsOf(options, server.address)
    return server
  }

  private constructor(options: HttpServerOptions) {
    this.#logger = options.logger
    this.#gate = options.gate
    this.#allowsCrossSite = options.allowsCrossSite
    this.#postProcess = options.finish
    this.#memory = options.memory
    this.#closeTimeoutMs = options.closeTimeoutMs ?? 5_000
    this.#closeTimers = options.timers ?? systemTimers
    const table = new RouteTable(options.routes)
    this.#server = createServer(options, (request, response) =>
      this.#inOrder(request, response, () => {
        const lacksHost = request.httpVersion === '1.1' && request.headers.host === undefined
        if (lacksHost) this.#refuseHead(400, request, response)
        else this.#route(table, request, response)
      }),
    )
    this.#server.on('checkExpectation', (request, response) =>
      this.#inOrder(request, response, () => this.#refuseHead(417, request, response)),
    )
    const scheduler = new FairScheduler()
    const accepted = options.tls === undefined ? 'connection' : 'secureConnection'
    const attachParser = detachParser(this.#server, accepted)
    const parse = (socket: Socket): void => {
      attachParser(socket)
      const connection = new ServerConnection(socket, scheduler, options.memory)
      connection.begin()
      this.#serverConnections.set(socket, connection)
      socket.resume()
    }
    this.#fastPath = this.#makeFastPath(options, parse)
    this.#server.on(accepted, (socket: Socket) => {
      if (this.#fastPath === undefined) parse(socket)
      else this.#fastPath.accept(socket)
    })
    this.#server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
      // Balancers and pools open connections ahead of their first request.
      if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && (socket as Socket).bytesRead === 0) return
      const connection = this.#serverConnections.get(socket)
      const refuse = (): void => refuseGarbage(error, socket, options.maxHeadBytes)
      if (error.code === 'ECONNRESET') socket.destroy()
      else if (connection === undefined) refuse()
      else connection.endWith(refuse)
    })
    this.#connections = this.#limitConnections(
      options.maxConnections ?? Math.min(MAX_CONNECTIONS, Math.floor(openFilesLimit() / 4)),
      options.mayExceed ?? (() => false),
    )
  }

  /** Where it really listens: `127.0.0.1:4151`, or the path of a Unix socket. */
  get address(): string {
    return this.#bound === undefined ? '' : formatListenAddress(this.#bound)
  }

  /** The port it is bound to; -1 for a Unix socket. */
  get port(): number {
    return this.#bound?.kind === 'tcp' ? this.#bound.port : -1
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** Gives back the places above `maxConnections` that long unused connections take. */
  closeStaleExcess(): void {
    this.#connections.closeStaleExcess()
  }

  /** Serves a connection that was made elsewhere, such as a stream within the process. */
  accept(stream: Duplex): void {
    this.#server.emit('connection', stream)
  }

  /**
   * Stops accepting, closes idle connections, and waits a limited time for requests in progress. Idempotent.
   *
   * @param after that time begins when this resolves.
   */
  close(after?: Promise<void>): Promise<void> {
    this.#fastPath?.close()
    return (this.#closing ??= this.#connections.close(
      this.#closeTimers,
      this.#closeTimeoutMs,
      after,
    ))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #makeFastPath(
    options: HttpServerOptions,
    handOver: (socket: Socket) => void,
  ): FastPath | undefined {
    if (options.fastPath === undefined) return undefined
    const routes = new Map<string, Map<string, Route>>()
    for (const route of options.routes)
      routes.getOrInsertComputed(route.method, () => new Map()).set(route.path, route)
    return new FastPath(
      {
        routes,
        timeouts: timeoutsOf(options),
        memory: options.memory,
        writesDirectly: options.fastPath.writesDirectly,
        serve: (route, request, responder) => {
          if (route.isCounted === true) this.fastPathCounts.fast += 1
          this.#serve(route, NO_PARAMS, request, responder)
        },
        handOver,
      },
      options.timers ?? backgroundTimers,
    )
  }

  #limitConnections(limit: number, mayExceed: () => boolean): Connections {
    let loggedAt = Number.NEGATIVE_INFINITY
    return new Connections(this.#server, limit, mayExceed, () => {
      if (performance.now() - loggedAt < EVICTION_LOG_INTERVAL_MS) return
      loggedAt = performance.now()
      this.#logger.warn(`HTTP: closing connections at the limit of ${limit}`)
    })
  }

  #inOrder(request: IncomingMessage, response: ServerResponse, handle: () => void): void {
    const connection = this.#serverConnections.get(request.socket)
    if (connection === undefined) handle()
    else connection.requestStarted(request, response, handle)
  }

  /** Node would send these responses by itself, but invalid input later in a pipeline could then overtake them. */
  #refuseHead(status: 400 | 417, request: IncomingMessage, response: ServerResponse): void {
    if (status === 400) response.shouldKeepAlive = false
    response.writeHead(status).end()
    this.#responded(request)
  }

  #route(table: RouteTable, request: IncomingMessage, response: ServerResponse): void {
    const responder = new NodeResponder(request, response, this.#memory)
    try {
      const found = table.find(request.method ?? '', request.url ?? '')
      if (found?.route.isCounted === true) this.fastPathCounts.standard += 1
      if (found === undefined) this.#respondUnrouted(table, request, responder)
      else this.#serve(found.route, found.params, request, responder)
    } catch (error) {
      this.#fail(this.#begin(request, responder), error)
    }
  }

  /** From here on, both paths run the same code. */
  #serve(route: Route, params: PathParams, raw: RequestHead, responder: Responder): void {
    const exchange = this.#begin(raw, responder, route)
    try {
      if (route.isProbe !== true && this.#refuses(exchange, params)) return
      const guarding = route.guard?.(new HttpRequest(raw, params))
      if (guarding instanceof Promise) {
        guarding
          .then(() => this.#receive(exchange, route, params))
          .catch((error: unknown) => this.#fail(exchange, error))
        return
      }
    } catch (error) {
      this.#fail(exchange, error)
      return
    }
    this.#receive(exchange, route, params)
  }

  #receive(exchange: Exchange, route: Route, params: PathParams): void {
    const { request: raw } = exchange
    if (route.method === 'GET') {
      this.#handle(exchange, route, new HttpRequest(raw, params))
      return
    }
    exchange.responder.readBody(maxBodyBytesOf(route), (outcome) => {
      if (outcome.kind === 'body') {
        this.#handle(exchange, route, new HttpRequest(raw, params, outcome.body))
      } else if (outcome.kind === 'tooBig') {
        const { status, message } = route.bodyTooBig ?? { status: 413, message: 'BODY_TOO_BIG' }
        this.#fail(exchange, new HttpError(status, message))
      }
    })
  }

  #handle(exchange: Exchange, route: Route, request: HttpRequest): void {
    try {
      const result = route.handle(request)
      if (!(result instanceof Promise)) {
        this.#finish(exchange, replyOf(result))
        return
      }
      // A result that can't be sent, such as cyclic JSON, is also the handler's failure.
      result
        .then((value) => this.#finish(exchange, replyOf(value)))
        .catch((error: unknown) => this.#fail(exchange, error))
    } catch (error) {
      this.#fail(exchange, error)
    }
  }

  #fail(exchange: Exchange, error: unknown): void {
    if (error instanceof HttpError) {
      const { status, message, headers, detail } = error
      exchange.route?.onError?.(new HttpRequest(exchange.request), status, message, detail)
      this.#finish(
        exchange,
        errorReply(status, message, { isPlain: exchange.isPlain, headers, detail }),
      )
      return
    }
    const { method, url } = exchange.request
    this.#logger.error(`HTTP: handler of ${method} ${url} failed`, {
      err: error,
      stack: error instanceof Error ? error.stack : String(error),
    })
    this.#finish({ ...exchange, isPlain: false }, errorReply(500, 'INTERNAL_ERROR'))
  }

  // Responds to a request for a path or method that no route has.
  #respondUnrouted(table: RouteTable, raw: RequestHead, responder: Responder): void {
    const exchange = this.#begin(raw, responder)
    const { method = '', url = '' } = raw
    const silent = { ...exchange, isPlain: true, logged: undefined }
    const { path, query } = splitTarget(url)
    if (path === undefined) {
      this.#finish(silent, errorReply(400, '400 Bad Request', { isPlain: true }))
      return
    }
    if (this.#refuses(exchange)) return
    if (method === 'OPTIONS' && url === '*') {
      this.#finish(silent, new HttpReply({}))
      return
    }
    const real = table.canonical(method, path)
    if (real !== undefined) {
      this.#finish(
        silent,
        redirectReply(method, `${encodeURI(real).replaceAll('#', '%23')}${query}`),
      )
      return
    }
    const allowed = table.allowed(path)
    if (allowed === undefined) {
      this.#finish(exchange, errorReply(404, 'NOT_FOUND'))
    } else if (method === 'OPTIONS') {
      this.#finish(silent, new HttpReply({ headers: { Allow: allowed } }))
    } else {
      const headers = { Allow: allowed }
      this.#finish(exchange, errorReply(405, 'METHOD_NOT_ALLOWED', { headers }))
    }
  }

  #refuses(exchange: Exchange, params?: PathParams): boolean {
    const request = new HttpRequest(exchange.request, params)
    const unknownHost = this.#knownHosts?.errorFor(exchange.request)
    if (unknownHost !== undefined) {
      const { status, message, detail } = unknownHost
      this.#finish(exchange, errorReply(status, message, { detail }))
      return true
    }
    // GET is allowed: another site cannot read the response, and links must keep working.
    const crossSite = request.method === 'GET' ? undefined : crossSiteError(request)
    if (crossSite !== undefined && this.#allowsCrossSite?.(request) !== true) {
      this.#finish(
        exchange,
        errorReply(crossSite.status, crossSite.message, { detail: crossSite.detail }),
      )
      return true
    }
    const refusal = this.#gate?.(request)
    if (refusal === undefined) return false
    this.#finish({ ...exchange, isPlain: false, logged: undefined }, refusal)
    return true
  }

  #begin(request: RequestHead, responder: Responder, route?: Route): Exchange {
    this.#connections.requestStarted(request)
    const isPlain = route?.plain === true
    if (route?.quiet === true || !this.#logger.isEnabled('info')) {
      return { request, responder, route, isPlain, logged: undefined }
    }
    // Read now, because a closed connection no longer knows its peer.
    const { peer } = new HttpRequest(request)
    return { request, responder, route, isPlain, logged: { peer, startedMs: performance.now() } }
  }

  #finish(exchange: Exchange, reply: HttpReply | HttpStream): void {
    if (reply instanceof HttpStream) {
      exchange.responder.stream(reply, () => this.#responded(exchange.request))
      this.#log(exchange, 200)
      return
    }
    const last = this.#postProcess?.(new HttpRequest(exchange.request), reply) ?? reply
    if (last instanceof HttpReply) {
      this.#send(exchange, last)
      return
    }
    last.then(
      (finished) => this.#send(exchange, finished),
      () => this.#send(exchange, reply),
    )
  }

  #send(exchange: Exchange, reply: HttpReply): void {
    const { request, responder, isPlain } = exchange
    responder.send(reply, { isNsq: !isPlain, isLast: this.#closing !== undefined })
    this.#responded(request)
    this.#log(exchange, reply.status)
  }

  #responded(request: RequestHead): void {
    this.#connections.responded(request)
    this.#serverConnections.get(request.socket)?.responded(request)
  }

  #log({ request, logged }: Exchange, status: number): void {
    if (logged === undefined) return
    const elapsed = formatGoDuration(performance.now() - logged.startedMs)
    const { method, url } = request
    this.#logger.info(`${status} ${method} ${url} (${logged.peer}) ${elapsed}`)
  }
}

/** Undefined if any name will do. Under HTTPS, the browser refuses a name that the certificate lacks. */
function knownHostsOf(options: HttpServerOptions, bound: string): KnownHosts | undefined {
  const { allowedHosts = [], hasLogins = false, ownHost = '', tls } = options
  const isChecked = allowedHosts.length > 0 || (!hasLogins && isLoopback(bound))
  if (!isChecked || tls !== undefined) return undefined
  const written = parseListenAddress(options.address)
  return new KnownHosts([...allowedHosts, ownHost, written.kind === 'tcp' ? written.host : ''])
}

/** One request and everything needed to respond to it. */
interface Exchange {
  readonly request: RequestHead
  readonly responder: Responder
  readonly route: Route | undefined
  readonly isPlain: boolean
  /** Undefined if the request is not logged. */
  readonly logged: { readonly peer: string; readonly startedMs: number } | undefined
}

/** Splits a target into its decoded path, undefined when it doesn't decode, and its query with the `?`. */
function splitTarget(url: string): { path: string | undefined; query: string } {
  const start = url.indexOf('?')
  try {
    return {
      path: decodeURIComponent(pathOf(url)),
      query: start === -1 ? '' : url.slice(start),
    }
  } catch {
    return { path: undefined, query: '' }
  }
}
