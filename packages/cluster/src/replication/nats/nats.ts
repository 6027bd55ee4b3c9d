import { addAbortListener, setMaxListeners } from 'node:events'
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConnectionOptions, SecureContextOptions } from 'node:tls'

import { hostPort, HttpClient, type Logger, maskSecrets, StartupError } from '@tsq/daemon'
import { type Clock, PrefixedLogger } from '@tsq/broker'
import { jetstreamManager, type StreamAPI } from '@nats-io/jetstream'
import {
  connect,
  headers as createHeaders,
  type NatsConnection,
  type NodeConnectionOptions,
  RequestError,
} from '@nats-io/transport-node'
import { withTrust } from '@tsq/protocol/tls'

import type { ClusterTransport, LocalDisks } from '../transport.ts'
import { type DirectQuery, type NatsResponse, type NatsRequests, reasonOf } from './api.ts'
import { NatsBus } from './bus.ts'
import { CatalogBucket } from './catalog-bucket.ts'
import { DirectReads } from './direct-reads.ts'
import { monitorUrl, readMonitor } from './health/monitor.ts'
import { NatsHealth } from './health/nats-health.ts'
import { ServerChecks } from './health/server-checks.ts'
import { JetStreamReplicas } from './jetstream.ts'
import { authenticatorsFor, type LoginOptions } from './login.ts'
import { Names } from './names.ts'
import {
  checkServer,
  type Greeting,
  MIN_PAYLOAD_BYTES,
  type NatsAddress,
  parseNatsAddress,
  readGreeting,
} from './nats-server.ts'
import { StreamPadding } from './padding.ts'
import { NatsPresence } from './presence.ts'
import { Reserve } from './reserve.ts'
import { watchSilence } from './silence.ts'
import { SpaceWatch } from './space/space-watch.ts'

/** The library passes these options to Node's `tls.connect`. */
type NatsTls = NonNullable<NodeConnectionOptions['tls']>

const MAX_RECORD_BYTES = 1024 * 1024
/** Room for headers. */
const SPARE_BYTES = 1024

const API_PREFIX = '$JS.API.'

const CONNECT_MS = 2_000
const MONITOR_MS = 5_000
const RETRY_MS = 500
const PING_MS = 3_000
const MAX_UNANSWERED_PINGS = 2
const UNKNOWN_SYNCING =
  'OK means that two of three NATS servers have a message, and that it is lost if both lose power at once. ' +
  'If they have sync_interval: always it is not; name them in --replicate-monitor to make sure, and to keep their disks from filling'
/** Listing streams takes 4 s while one of them has no leader. */
const REQUEST_MS = 6_000

export interface NatsOptions extends LoginOptions {
  /** `nats://host:port`, or `tls://host:port`. */
  readonly servers: readonly string[]
  /** The authorities and the client certificate. Read for each connection. */
  readonly tls: SecureContextOptions
  /** Whether `nats://` servers must use TLS too. */
  readonly isTlsRequired?: boolean
  /** Whether the servers have `handshake_first`. */
  readonly isTlsFirst?: boolean
  /** The JetStream domain; empty for the server's own. */
  readonly domain?: string
  /** `max_bytes` of new replica streams; 0 for unlimited. */
  readonly maxBytes?: number
  /** The monitoring addresses of the same servers, to check that they sync. */
  readonly monitor: readonly string[]
  /** `--cluster-name`; empty by default. */
  readonly clusterName?: string
  /** The connection name that NATS displays. */
  readonly name: string
  readonly logger: Logger
  /** Aborts the first connection attempt. After that, only `close` stops reconnecting. */
  readonly signal?: AbortSignal
  /** Called with the reason for each failed connection attempt. */
  readonly onFailure?: (reason: string) => void
}

/**
 * Connects to the first NATS server that responds, and to the next one whenever the connection is lost.
 *
 * @throws {StartupError} if a server is unsuitable for replica streams.
 */
export async function connectNats(options: NatsOptions): Promise<NatsLink> {
  return NatsLink.connect(options)
}

/** The streams on a NATS cluster, and the connection to one of its servers. */
export class NatsLink implements NatsRequests, AsyncDisposable {
  readonly presence = new NatsPresence()
  maxResponseBytes = Infinity
  readonly replicaStreams: JetStreamReplicas
  readonly transport: ClusterTransport & { shards: JetStreamReplicas; bus: NatsBus }
  readonly health: NatsHealth
  readonly #checks: ServerChecks
  readonly #options: NatsOptions
  readonly #servers: readonly NatsAddress[]
  readonly #closing = new AbortController()
  /** The index of the server to try next. Each node starts at a random one. */
  #next: number
  #connection: NatsConnection | undefined
  #streams: StreamAPI | undefined
  #reads: DirectReads | undefined
  #server = ''
  #maxPayload = 0
  #staying: Promise<void> = Promise.resolve()
  #isLeaving = false
  /** Why there is no connection. */
  #failure = ''

  readonly #logger: PrefixedLogger

  private constructor(options: NatsOptions) {
    this.#options = options
    this.#logger = new PrefixedLogger(options.logger, 'REPLICATION: ')
    this.replicaStreams = new JetStreamReplicas(
      this,
      undefined,
      options.clusterName,
      options.maxBytes,
      this.#logger,
    )
    this.#servers = options.servers.map((text) => {
      const address = parseNatsAddress(text)
      if (address !== undefined) return address
      throw new StartupError(
        `${JSON.stringify(maskSecrets(text))} is not a NATS server: write nats://host:4222`,
      )
    })
    const names = new Names(options.clusterName ?? '')
    this.transport = {
      shards: this.replicaStreams.ofShards(),
      catalog: new CatalogBucket(this, names, Boolean(options.maxBytes)),
      schedules: new CatalogBucket(this, names, Boolean(options.maxBytes), 'schedules'),
      bus: new NatsBus(names, this),
    }
    this.#next = Math.floor(Math.random() * this.#servers.length)
    const client = new HttpClient({
      connectTimeoutMs: MONITOR_MS,
      requestTimeoutMs: MONITOR_MS,
      tls: options.tls,
    })
    this.#checks = new ServerChecks({
      addresses: this.#servers,
      monitors: options.monitor.map(monitorUrl),
      domain: options.domain ?? '',
      logger: this.#logger,
      now: () => performance.now(),
      readGreeting: (address) => this.#greetingOf(address),
      readMonitor: (url) => this.#untilClosed((signal) => readMonitor(client, url, signal)),
    })
    this.health = new NatsHealth({
      nats: this,
      names,
      servers: this.#checks,
      nodes: this.replicaStreams.health,
      shards: this.transport.shards.health,
    })
    setMaxListeners(0, this.#closing.signal)
  }

  static async connect(options: NatsOptions): Promise<NatsLink> {
    const nats = new NatsLink(options)
    const { monitor, logger, signal } = options
    const giveUp = (): void => nats.#closing.abort()
    signal?.throwIfAborted()
    signal?.addEventListener('abort', giveUp)
    try {
      if (monitor.length === 0) logger.warn(`REPLICATION: ${UNKNOWN_SYNCING}`)
      await nats.#checks.checkAtStartup()
      nats.#staying = nats.#stayConnected(await nats.#connect())
      return nats
    } finally {
      signal?.removeEventListener('abort', giveUp)
    }
  }

  /** The current server, or the last one while disconnected. */
  get server(): string {
    return this.#server
  }

  get isConnected(): boolean {
    return this.#connection !== undefined
  }

  /** Whether every server syncs before it acknowledges; undefined unless all of them responded. */
  get isSynced(): boolean | undefined {
    return this.#checks.isSynced
  }

  /** NATS's reason for rejecting the last record; empty if it was accepted. */
  get error(): string {
    return this.replicaStreams.error
  }

  get maxRecordBytes(): number {
    return Math.min(this.#maxPayload, MAX_RECORD_BYTES) - SPARE_BYTES
  }

  get streams(): StreamAPI {
    this.#connected()
    return this.#streams!
  }

  enableReserve(clock: Clock, nodeId: number, disks?: LocalDisks): void {
    const padding = new StreamPadding(this, this.maxRecordBytes, Boolean(this.#options.maxBytes))
    this.replicaStreams.reserve = new Reserve(padding, clock, this.#logger)
    this.transport.shards.reserve = this.replicaStreams.reserve
    const space = new SpaceWatch({
      node: String(nodeId),
      bus: this.transport.bus,
      clock,
      logger: this.#logger,
      disks,
      monitored: () => this.#checks.monitored,
      refresh: (onRead) => this.#checks.refresh(onRead),
      unavailableServers: () => this.replicaStreams.health.unavailableServers,
    })
    this.replicaStreams.space = space
    this.transport.shards.space = space
    space.start()
  }

  async request(
    subject: string,
    body: Uint8Array | string,
    headers: Readonly<Record<string, string>> = {},
    timeoutMs = REQUEST_MS,
  ): Promise<Buffer> {
    const sent = createHeaders()
    for (const [name, value] of Object.entries(headers)) sent.set(name, value)
    const options = { timeout: timeoutMs, headers: sent }
    const routed = this.#routed(subject)
    try {
      return bufferOf((await this.#connected().request(routed, body, options)).data)
    } catch (error) {
      if (routed === subject || !(error instanceof RequestError && error.isNoResponders()))
        throw error
      throw new Error(`${error.message}; check --replicate-domain`, { cause: error })
    }
  }

  /** Sends requests to the JetStream API to the configured domain. */
  #routed(subject: string): string {
    const { domain } = this.#options
    if (!domain || !subject.startsWith(API_PREFIX)) return subject
    return `$JS.${domain}.API.${subject.slice(API_PREFIX.length)}`
  }

  async readDirect(subject: string, query: DirectQuery): Promise<NatsResponse[]> {
    this.#connected()
    return this.#reads!.read(this.#routed(subject), query)
  }

  /** Moves to the next server that responds. */
  reconnect(): void {
    if (!this.#isLeaving) void this.#leave()
  }

  async #leave(): Promise<void> {
    this.#isLeaving = true
    const connection = this.#connection
    for (let tries = 0; tries < this.#servers.length; tries++) {
      // During an election another server may be dead or paused, and connecting to it would waste seconds.
      if (await this.#isNextThere()) {
        // `close` returns at once even if the server has stopped reading. The library's `reconnect` would wait for it.
        await connection?.close()
        break
      }
      this.#next = (this.#next + 1) % this.#servers.length
    }
    this.#isLeaving = false
  }

  async #isNextThere(): Promise<boolean> {
    try {
      await this.#greetingOf(this.#servers[this.#next]!)
      return true
    } catch {
      return false
    }
  }

  #greetingOf(address: NatsAddress): Promise<Greeting> {
    const { isTlsFirst, tls } = this.#options
    return this.#untilClosed((signal) =>
      readGreeting(address, signal, isTlsFirst ? tlsFor(address.host, tls) : undefined),
    )
  }

  /** Gives a request its own signal, since on Node 20 `AbortSignal.any` leaks memory on one that lives long. */
  async #untilClosed<T>(request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController()
    using _ = addAbortListener(this.#closing.signal, () => controller.abort())
    return await request(controller.signal)
  }

  /** Disconnects and stops reconnecting. */
  async close(): Promise<void> {
    this.replicaStreams.reserve?.stop()
    this.replicaStreams.space?.stop()
    this.health.stop()
    this.#closing.abort()
    await this.#connection?.close()
    await this.#staying
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #connected(): NatsConnection {
    if (this.#connection === undefined)
      throw new Error(`no NATS server is connected - ${this.#failure}`)
    return this.#connection
  }

  async #stayConnected(first: NatsConnection): Promise<void> {
    const { logger } = this.#options
    for (let connection = first; ;) {
      const error = await connection.closed()
      this.#connection = undefined
      if (this.#closing.signal.aborted) return
      this.#failure = `lost the connection to ${this.#server}${error ? `: ${reasonOf(error)}` : ''}`
      logger.warn(`REPLICATION: ${this.#failure}`)
      try {
        connection = await this.#connect()
      } catch {
        return
      }
      logger.info(`REPLICATION: connected to ${this.#server}`)
    }
  }

  /** Tries the servers in turn until one accepts the connection. @throws if closed meanwhile. */
  async #connect(): Promise<NatsConnection> {
    const { logger } = this.#options
    const { signal } = this.#closing
    const logged = new Map<string, string>()
    for (;;) {
      const address = this.#servers[this.#next]!
      this.#next = (this.#next + 1) % this.#servers.length
      try {
        return await this.#connectTo(address)
      } catch (error) {
        signal.throwIfAborted()
        const isFirst = this.#maxPayload === 0
        if (isFirst && error instanceof StartupError) throw error
        const failure = `${address.url} is not available: ${reasonOf(error)}`
        this.#failure = failure
        this.#options.onFailure?.(failure)
        if (logged.get(address.url) !== failure) logger.warn(`REPLICATION: ${failure}`)
        logged.set(address.url, failure)
      }
      await sleep(RETRY_MS, undefined, { signal })
    }
  }

  async #connectTo(address: NatsAddress): Promise<NatsConnection> {
    const { signal } = this.#closing
    const { domain = '', isTlsFirst = false, isTlsRequired, name, tls } = this.#options
    const authenticator = authenticatorsFor(address, this.#options)
    const greeting = await this.#greetingOf(address)
    const check = (maxPayload: number): void => {
      const wanted = this.#maxPayload || MIN_PAYLOAD_BYTES
      checkServer(address, { ...greeting, max_payload: maxPayload }, wanted, domain !== '')
    }
    check(greeting.max_payload)
    const wantsTls = address.wantsTls || isTlsFirst || isTlsRequired || greeting.tls_required
    const connection = await connect({
      servers: hostPort(address.host, address.port),
      authenticator,
      name,
      tls: wantsTls
        ? ({ ...tlsFor(address.host, tls), handshakeFirst: isTlsFirst } as NatsTls)
        : null,
      timeout: CONNECT_MS,
      pingInterval: PING_MS,
      maxPingOut: MAX_UNANSWERED_PINGS,
      reconnect: false,
      resolve: false,
      ignoreClusterUpdates: true,
      noAsyncTraces: true,
    }).catch((error: unknown) => {
      throw greeting.tls_verify === true ? withCertificateHint(error) : error
    })
    void this.#watch(connection)
    try {
      const maxPayload = await accountPayload(connection)
      check(maxPayload)
      const api = { checkAPI: false, timeout: REQUEST_MS, ...(domain === '' ? {} : { domain }) }
      this.#streams = (await jetstreamManager(connection, api)).streams
      signal.throwIfAborted()
      this.#maxPayload ||= Math.min(maxPayload, MAX_RECORD_BYTES)
      const isBehindLeaf = domain !== '' && greeting.domain !== domain
      this.maxResponseBytes = isBehindLeaf ? maxPayload : Infinity
    } catch (error) {
      await connection.close()
      throw error
    }
    watchSilence(connection, () => this.reconnect())
    this.presence.attach(connection)
    this.transport.bus.attach(connection)
    this.#reads = new DirectReads(connection)
    this.#connection = connection
    this.#server = address.url
    return connection
  }

  async #watch(connection: NatsConnection): Promise<void> {
    for await (const { type } of connection.status()) {
      // The library would flush before it disconnects, which never completes with a paused server.
      if (type === 'staleConnection') void connection.close()
      if (type !== 'ldm' || connection !== this.#connection) continue
      this.#logger.info(`${this.#server} is in lame duck mode: moving to another server`)
      this.reconnect()
    }
  }
}

/** A server that refuses a certificate hangs up at once, and the reset often overtakes its TLS alert. */
function withCertificateHint(cause: unknown): unknown {
  const reason = reasonOf(cause)
  if (!/^TLS: .*alert|ECONNRESET|EPIPE|closed/.test(reason)) return cause
  const hint = 'the server requires a valid client certificate: check --replicate-tls-cert'
  return new Error(`${reason}; ${hint}`, { cause })
}

/** The payload limit of the account and the user. A server sends it only after its first response to a ping. */
async function accountPayload(connection: NatsConnection): Promise<number> {
  const closed = connection
    .closed()
    .then((error) => Promise.reject(error ?? new Error('no answer')))
  await Promise.race([connection.flush(), closed])
  return connection.info!.max_payload
}

/** Node verifies a certificate for `host` where there is no server name, and an IP address cannot be one. */
function tlsFor(host: string, tls: SecureContextOptions): ConnectionOptions {
  return { ...withTrust(tls), host, servername: isIP(host) === 0 ? host : '' }
}

function bufferOf(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.length)
}
