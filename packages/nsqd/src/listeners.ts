import { createServer, type Server } from 'node:net'

import type { Clock } from '@tsq/broker'
import type { ConnectionMemory } from '@tsq/daemon'
import { MAX_HEADERS_BYTES } from '@tsq/protocol'
import {
  clientCertificateGate,
  type FastPathCounts,
  HttpServer,
  listen,
  type Logger,
  plainHttpGate,
  type Route,
  TlsAcceptor,
  tlsRequiredBy,
  type TlsSettings,
} from '@tsq/daemon'

import type { Access } from './auth/access.ts'
import { HttpAuth } from './auth/http-auth.ts'
import { type DescriptorShares, lendableToHttp, segmentLimit } from './system/descriptors.ts'
import type { Refusals } from './flow/refusals.ts'
import { isLone } from './http/lone.ts'
import { withLookupDeletes, lookupRoutes } from './gossip/routes.ts'
import { awaitOpening } from './http/middleware/await-opening.ts'
import { requireAuth } from './http/middleware/require-auth.ts'
import { withClusterScope } from './http/cluster/cluster-routes.ts'
import type { HttpHost } from './http/host.ts'
import { nsqdRoutes } from './http/routes.ts'
import type { NsqdOptions } from './options/options.ts'
import type { Sessions } from './session/sessions.ts'
import { TcpServer } from './tcp/tcp-server.ts'
import { openKeyLog } from './tls/key-log.ts'
import { awaitSwitchover } from './http/middleware/await-switchover.ts'

/**
 * `headers_json` carries a message's headers in the URL, where one byte can take eight: Go writes
 * `<` as `%5Cu003c`. The rest of the request gets what Node allows by default.
 */
const MAX_HEAD_BYTES = 8 * MAX_HEADERS_BYTES + 16 * 1024

export interface ListenersContext {
  readonly options: NsqdOptions
  readonly logger: Logger
  readonly clock: Clock
  readonly tls: TlsSettings | undefined
  readonly descriptors: DescriptorShares
  readonly openFiles: { setLimit(limit: number): void }
  readonly memory: ConnectionMemory
  readonly sessions: Sessions
  readonly refusals: Pick<Refusals, 'turnedAway'>
  readonly httpConsumers: { readonly size: number }
}

/** The TCP, HTTP and HTTPS ports of an nsqd. Each is undefined until it listens, or if it is off. */
export class Listeners {
  tcp: TcpServer | undefined
  http: HttpServer | undefined
  https: HttpServer | undefined
  readonly #context: ListenersContext

  constructor(context: ListenersContext) {
    this.#context = context
  }

  /** If one port fails, the others stay open until {@link close}. */
  async open(routes: Route[]): Promise<void> {
    // Both at once: a client that finds one port open expects the other to be open too.
    const ports = await Promise.allSettled([this.#openTcp(), this.#openHttp(routes)])
    for (const port of ports) if (port.status === 'rejected') throw port.reason
  }

  async #openTcp(): Promise<void> {
    const { options, logger, clock, tls, descriptors, openFiles, sessions, refusals } =
      this.#context
    const onSecret = openKeyLog(options.tlsKeyLog, tls !== undefined, logger)
    this.tcp = await TcpServer.start(sessions, {
      address: options.tcpAddress,
      maxConnections: () => this.#tcpLimit(),
      onAccepted: (count) =>
        openFiles.setLimit(segmentLimit(descriptors, count + this.#lentToHttp)),
      onRefused: (limit) =>
        refusals.turnedAway(
          'descriptors',
          `its limit on file descriptors allows only ${limit} TCP connections`,
        ),
      tls: tls && new TlsAcceptor(tls, clock, onSecret),
      sharesReadBuffer: options.sharedReadBuffer,
      logger,
    })
    logger.info(`TCP: listening on ${this.tcp.address}`)
  }

  async #openHttp(routes: Route[]): Promise<void> {
    const { options, logger, tls, descriptors, memory } = this.#context
    const fastPath = options.httpFastPath ? { writesDirectly: options.sharedReadBuffer } : undefined
    const limits = { maxConnections: descriptors.http, mayExceed: () => this.#mayLendToHttp }
    const shared = { routes, logger, memory, fastPath, maxHeadBytes: MAX_HEAD_BYTES, ...limits }
    if (tls !== undefined && options.httpsAddress !== '') {
      this.https = await HttpServer.start({
        ...shared,
        address: options.httpsAddress,
        tls: tls.server,
        gate: clientCertificateGate(tls),
      })
      logger.info(`HTTPS: listening on ${this.https.address}`)
    }
    if (options.httpAddress === '') return
    const isTlsRequired = tlsRequiredBy(options) === 'true'
    this.http = await HttpServer.start({
      ...shared,
      address: options.httpAddress,
      hasLogins: options.httpAuth,
      allowedHosts: options.allowedHosts,
      ownHost: options.broadcastAddress,
      ...(isTlsRequired ? { gate: plainHttpGate(() => this.httpsPort) } : {}),
    })
    logger.info(`HTTP: listening on ${this.http.address}`)
  }

  /** When TCP is about to need them, takes back the descriptors that unused HTTP connections have borrowed. */
  #tcpLimit(): number {
    const { descriptors, sessions } = this.#context
    if (this.#lentToHttp > lendableToHttp(descriptors, sessions.size))
      for (const server of [this.http, this.https]) server?.closeStaleExcess()
    return descriptors.tcp - this.#lentToHttp
  }

  /** The HTTP connections that use descriptors of TCP's share. */
  get #lentToHttp(): number {
    const excess = (server: HttpServer | undefined): number =>
      Math.max((server?.connectionCount ?? 0) - this.#context.descriptors.http, 0)
    return excess(this.http) + excess(this.https)
  }

  get #mayLendToHttp(): boolean {
    const { descriptors, sessions, httpConsumers } = this.#context
    return httpConsumers.size > 0 && this.#lentToHttp <= lendableToHttp(descriptors, sessions.size)
  }

  get httpsPort(): number {
    return this.https?.port ?? 0
  }

  /** Requests to `/pub` and `/mpub`, over HTTP and HTTPS. */
  get httpPublishes(): FastPathCounts {
    const total = (path: keyof FastPathCounts): number =>
      (this.http?.fastPathCounts[path] ?? 0) + (this.https?.fastPathCounts[path] ?? 0)
    return { fast: total('fast'), standard: total('standard') }
  }

  /** @param answered once this resolves, connections get a limited time to close. */
  async close(answered: Promise<void>): Promise<void> {
    await Promise.all([
      this.tcp?.close(answered),
      this.http?.close(answered),
      this.https?.close(answered),
    ])
  }
}

/** Binds the node's addresses and releases them, without serving anyone. @throws {ListenError} */
export async function checkAddresses(options: NsqdOptions, hasTls: boolean): Promise<void> {
  const optional = [options.httpAddress, hasTls ? options.httpsAddress : '']
  const servers: Server[] = []
  try {
    for (const address of [options.tcpAddress, ...optional.filter((one) => one !== '')]) {
      const server = createServer((socket) => socket.destroy())
      await listen(server, address)
      servers.push(server)
    }
  } finally {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  }
}

/** Every HTTP route, behind the middleware that the node's features need. */
export function routesOf(nsqd: HttpHost, { authenticator }: Access): Route[] {
  const { replication, gossip } = nsqd
  let routes = nsqdRoutes(nsqd)
  if (gossip !== undefined) routes = withLookupDeletes(routes, gossip)
  if (replication !== undefined) routes = awaitSwitchover(routes, nsqd.broker, replication)
  routes = withClusterScope(routes, nsqd)
  if (replication !== undefined) routes = awaitOpening(routes, replication)
  const lookups = gossip === undefined ? [] : lookupRoutes(gossip, () => isLone(nsqd))
  const { httpAuth, httpAuthLookups, httpAuthTombstones } = nsqd.options
  if (!httpAuth || authenticator === undefined) return [...routes, ...lookups]
  const auth = new HttpAuth(authenticator, () => nsqd.httpsPort)
  // Some of NSQ's clients and tools send no secret to an nsqlookupd.
  const isGuarded = ({ path }: Route): boolean =>
    path === '/topic/tombstone' ? httpAuthTombstones : httpAuthLookups
  return [
    ...requireAuth(routes, auth, nsqd.logger, nsqd.broker),
    ...requireAuth(lookups.filter(isGuarded), auth),
    ...lookups.filter((route) => !isGuarded(route)),
  ]
}
