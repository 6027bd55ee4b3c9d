import { addAbortListener, setMaxListeners } from 'node:events'

import {
  HttpClient,
  type Logger,
  lookUpHost,
  maskSecrets,
  StartupError,
  withTimeout,
} from '@tsq/daemon'
import { type Clock, PrefixedLogger } from '@tsq/broker'
import { jetstreamManager, type StreamAPI } from '@nats-io/jetstream'
import {
  headers as createHeaders,
  type NatsConnection,
  RequestError,
} from '@nats-io/transport-node'

import { pause } from '../retry.ts'
import type { NatsAccess } from './access.ts'
import type { ClusterTransport, LocalDisks } from '../transport.ts'
import { type DirectQuery, type NatsResponse, type NatsRequests, reasonOf } from './api.ts'
import { NatsBus } from './bus.ts'
import { CatalogBucket } from './catalog-bucket.ts'
import { DirectReads } from './direct-reads.ts'
import { monitorUrl, readIsCurrent, readMetaCluster, readMonitor } from './health/monitor.ts'
import { NatsHealth } from './health/nats-health.ts'
import { ServerChecks } from './health/server-checks.ts'
import type { SyncRecord } from './health/sync-record.ts'
import { JetStreamReplicas } from './jetstream.ts'
import { Names } from './names.ts'
import { MIN_PAYLOAD_BYTES, type NatsAddress, parseNatsAddress } from './nats-server.ts'
import { StreamPadding } from './padding.ts'
import { NatsPresence } from './presence.ts'
import { REAL_TIME } from './real-time.ts'
import { Reserve } from './reserve.ts'
import { BEACON_SUBJECT } from './servers/beacons.ts'
import { dial, type Dialed, type DialOptions, greet } from './servers/dial.ts'
import { OpenServer } from './servers/open-server.ts'
import { ServerChoice } from './servers/server-choice.ts'
import { SpaceWatch } from './space/space-watch.ts'
import { listStreams } from './stream-list.ts'

const MAX_RECORD_BYTES = 1024 * 1024
/** Room for headers. */
const SPARE_BYTES = 1024

const API_PREFIX = '$JS.API.'

const MONITOR_MS = 5_000
/** A shutdown waits this long for its padding to be deleted. */
const RELEASE_MS = 1_000
const VERIFY_RETRY_MS = 1_000
/** Listing streams takes 4 s while one of them has no leader. */
const REQUEST_MS = 6_000

export interface NatsOptions extends DialOptions {
  /** `nats://host:port`, or `tls://host:port`. */
  readonly servers: readonly string[]
  /** `max_bytes` of new replica streams; 0 for unlimited. */
  readonly maxBytes?: number
  /** The monitoring addresses of the same servers, to check that they sync. */
  readonly monitor: readonly string[]
  /** If given, the connection resolves only once the servers are known to sync. */
  readonly syncRecord?: SyncRecord | undefined
  /** `--cluster-name`; empty by default. */
  readonly clusterName?: string
  readonly logger: Logger
  /** Aborts the first connection attempt. After that, only `close` stops reconnecting. */
  readonly signal?: AbortSignal
  /** Called with the reason for each failed connection attempt. */
  readonly onFailure?: (reason: string) => void
}

/**
 * Resolves once a NATS server has accepted a connection. {@link ServerChoice} decides which one is used from then on.
 *
 * @throws {StartupError} if a server is unsuitable for replica streams.
 */
export async function connectNats(options: NatsOptions): Promise<NatsLink> {
  return NatsLink.connect(options)
}

/** The streams on a NATS cluster, and the connections to its servers. */
export class NatsLink implements NatsRequests, AsyncDisposable {
  readonly presence = new NatsPresence()
  maxResponseBytes = Infinity
  readonly replicaStreams: JetStreamReplicas
  readonly transport: ClusterTransport & { shards: JetStreamReplicas; bus: NatsBus }
  readonly health: NatsHealth
  readonly servers: readonly NatsAddress[]
  readonly #checks: ServerChecks
  readonly #options: NatsOptions
  readonly #names: Names
  readonly #closing = new AbortController()
  readonly #choice: ServerChoice<OpenServer>
  #reads: DirectReads | undefined
  #maxPayload = 0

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
    this.servers = options.servers.map((text) => {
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
    this.#names = names
    this.#choice = new ServerChoice({
      urls: this.servers.map(({ url }) => url),
      clock: REAL_TIME,
      logger: this.#logger,
      random: Math.random,
      trust: this.replicaStreams.trust,
      connect: (index) => this.#open(this.servers[index]!),
      use: (server) => this.#use(server),
      onFailure: options.onFailure,
    })
    const client = new HttpClient({
      connectTimeoutMs: MONITOR_MS,
      requestTimeoutMs: MONITOR_MS,
      tls: options.tls,
      lookup: lookUpHost,
    })
    this.#checks = new ServerChecks({
      addresses: this.servers,
      monitors: options.monitor.map(monitorUrl),
      domain: options.domain ?? '',
      logger: this.#logger,
      syncRecord: options.syncRecord,
      now: () => performance.now(),
      readGreeting: (address) => this.#untilClosed((signal) => greet(address, options, signal)),
      readIsCurrent: (url) => this.#untilClosed((signal) => readIsCurrent(client, url, signal)),
      readMetaCluster: (url) => this.#untilClosed((signal) => readMetaCluster(client, url, signal)),
      readMonitor: (url) => this.#untilClosed((signal) => readMonitor(client, url, signal)),
    })
    this.replicaStreams.checks = this.#checks
    this.transport.shards.checks = this.#checks
    this.health = new NatsHealth({
      nats: this,
      names,
      servers: this.#checks,
      nodes: this.replicaStreams.health,
      shards: this.transport.shards.health,
      refusalWithout: (server) => this.replicaStreams.space?.refusalWithout(server),
    })
    setMaxListeners(0, this.#closing.signal)
  }

  static async connect(options: NatsOptions): Promise<NatsLink> {
    const nats = new NatsLink(options)
    const { signal, syncRecord } = options
    const giveUp = (): void => nats.#closing.abort()
    signal?.throwIfAborted()
    signal?.addEventListener('abort', giveUp)
    try {
      await nats.#checks.checkAtStartup()
      await nats.#choice.start(nats.#closing.signal)
      if (syncRecord?.isVerified === false) await nats.#awaitVerification()
      return nats
    } finally {
      signal?.removeEventListener('abort', giveUp)
    }
  }

  /** Disconnects if it throws. @throws {StartupError} if a server does not sync, or the abort reason. */
  async #awaitVerification(): Promise<void> {
    try {
      for (;;) {
        const doubt = await this.#checks.verifySyncing()
        if (doubt === undefined) return
        this.#options.onFailure?.(doubt)
        await pause(REAL_TIME, VERIFY_RETRY_MS, this.#closing.signal)
      }
    } catch (error) {
      await this.close()
      throw error
    }
  }

  get access(): NatsAccess {
    return {
      servers: this.servers,
      dial: (address, signal) => this.dial(address, signal),
      subjectOf: (name) => this.#names.busSubject(name),
      infoOf: async (shard) => this.streams.info(this.#names.ofShards.stream(shard)),
      listStreams: () =>
        Promise.all(this.#names.streamSubjects.map((subject) => listStreams(this, subject))),
      unreadyServers: () => this.#checks.unreadyServers(),
      members: () => this.#checks.members(),
      probations: () => this.replicaStreams.trust.probations(REAL_TIME.now()),
      lastLeaderOf: (shard) => this.transport.shards.lastLeaderOf(shard),
    }
  }

  /** The current server, or the last one while disconnected. */
  get server(): string {
    return this.#choice.url
  }

  get isConnected(): boolean {
    return this.#choice.connection !== undefined
  }

  /** Whether every server syncs before it acknowledges; undefined unless all of them responded. */
  get isSynced(): boolean | undefined {
    return this.#checks.isSynced
  }

  /** NATS's reason for rejecting the last record; empty if it was accepted. */
  get error(): string {
    return this.transport.shards.error || this.replicaStreams.error
  }

  get maxRecordBytes(): number {
    return Math.min(this.#maxPayload, MAX_RECORD_BYTES) - SPARE_BYTES
  }

  get streams(): StreamAPI {
    return this.#connected().streams
  }

  enableReserve(clock: Clock, nodeId: number, disks?: LocalDisks, makeRoom?: () => void): void {
    const padding = new StreamPadding(this, this.maxRecordBytes, Boolean(this.#options.maxBytes))
    this.replicaStreams.reserve = new Reserve(padding, clock, this.#logger)
    this.transport.shards.reserve = this.replicaStreams.reserve
    this.replicaStreams.reserve.hold(this.#names.padding(nodeId))
    const space = new SpaceWatch({
      node: String(nodeId),
      bus: this.transport.bus,
      clock,
      logger: this.#logger,
      disks,
      makeRoom,
      monitored: () => this.#checks.monitored,
      refresh: (onRead) => this.#checks.refresh(onRead),
      unavailableServers: () => this.health.unavailableServers,
    })
    this.replicaStreams.space = space
    this.transport.shards.space = space
    space.start()
  }

  async releaseReserve(): Promise<void> {
    const removed = this.replicaStreams.reserve?.remove().catch(() => undefined)
    if (removed !== undefined) await withTimeout(REAL_TIME, RELEASE_MS, removed, () => undefined)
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
      return bufferOf((await this.#connected().nats.request(routed, body, options)).data)
    } catch (error) {
      if (routed === subject || !(error instanceof RequestError && error.isNoResponders()))
        throw error
      throw new Error(`${error.message}; check --replicate-domain`, { cause: error })
    }
  }

  requestThroughAll(subject: string, body: string): void {
    for (const { nats } of this.#choice.connections) {
      nats.request(this.#routed(subject), body, { timeout: REQUEST_MS }).catch(() => undefined)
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

  reconnect(leader?: string): void {
    this.#choice.leave(leader)
  }

  /** Opens a further connection, which the caller must close. */
  async dial(address: NatsAddress, signal: AbortSignal): Promise<NatsConnection> {
    return (await this.#dial(address, signal)).connection
  }

  #dial(address: NatsAddress, signal: AbortSignal): Promise<Dialed> {
    return dial(address, this.#options, this.#maxPayload || MIN_PAYLOAD_BYTES, signal)
  }

  /** Gives a request its own signal, so that no listener of the request stays on the one that lives long. */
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
    const used = this.#choice.connection
    this.#choice.close()
    await used?.closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #connected(): OpenServer {
    const { connection, failure } = this.#choice
    if (connection === undefined) throw new Error(`no NATS server is connected - ${failure}`)
    return connection
  }

  async #open(address: NatsAddress): Promise<OpenServer> {
    const { domain = '' } = this.#options
    const { connection, greeting, maxPayload } = await this.#untilClosed((signal) =>
      this.#dial(address, signal),
    ).catch((cause: unknown) => {
      throw cause instanceof StartupError ? cause : new Error(reasonOf(cause), { cause })
    })
    const api = { checkAPI: false, timeout: REQUEST_MS, ...(domain === '' ? {} : { domain }) }
    const { streams } = await jetstreamManager(connection, api)
    this.#maxPayload ||= Math.min(maxPayload, MAX_RECORD_BYTES)
    const isBehindLeaf = domain !== '' && greeting.domain !== domain
    const beacons = this.#names.busSubject(BEACON_SUBJECT)
    const server = new OpenServer(
      connection,
      streams,
      isBehindLeaf ? maxPayload : Infinity,
      beacons,
    )
    server.onRetiring = () => this.#choice.retire(server)
    return server
  }

  #use({ nats, maxResponseBytes }: OpenServer): void {
    this.maxResponseBytes = maxResponseBytes
    this.#reads = new DirectReads(nats)
    // Several connections may be lost at once. The next one is chosen when this loss is reported too.
    if (nats.isClosed()) return
    this.presence.attach(nats)
    this.transport.bus.attach(nats)
  }
}

function bufferOf(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.length)
}
