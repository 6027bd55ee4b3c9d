import os from 'node:os'
import type { SecureContextOptions } from 'node:tls'

import { allParts, Broker, runningHandlers, TimeSlicer, waitOutGrace } from '@tsq/broker'
import { type Replication, warnOfMissingPartitions } from '@tsq/cluster'
import { gossipFor, type GossipMember } from '@tsq/gossip'
import {
  clientCertificateGate,
  ConnectionMemory,
  type DataPathLock,
  type FastPathCounts,
  hostPort,
  HttpClient,
  HttpServer,
  lockDataPath,
  type Logger,
  openFilesLimit,
  plainHttpGate,
  type Route,
  silentLogger,
  StartupError,
  TlsAcceptor,
  type TlsReloader,
  tlsRequiredBy,
  type TlsSettings,
  withDefaults,
} from '@tsq/daemon'

import { Access, type LoadedUsers, loadUsers } from './auth/access.ts'
import { HttpAuth } from './auth/http-auth.ts'
import { stayAlive, SystemClock } from './system/system-clock.ts'
import { type DescriptorShares, shareDescriptors } from './system/descriptors.ts'
import { Drain } from './drain.ts'
import { warnOfLostOptions } from './embedded/saved-options.ts'
import { gossipIdentity } from './gossip/identity.ts'
import { withLookupDeletes, lookupRoutes } from './gossip/routes.ts'
import { GossipTopicWatcher } from './gossip/topic-watcher.ts'
import { reportUnfinishedRestore } from './offline/backup/staging.ts'
import { importAtStart } from './offline/import/at-start.ts'
import { awaitReplication } from './http/middleware/await-replication.ts'
import { requireAuth } from './http/middleware/require-auth.ts'
import type { HttpHost } from './http/host.ts'
import { nsqdRoutes } from './http/routes.ts'
import { memoryBytes } from './system/memory.ts'
import { NodeFiles } from './system/node-files.ts'
import { Lookupds } from './lookup/lookupds.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from './options/options.ts'
import { type NodeAddresses, replicationFor } from './load-replication.ts'
import { type Configured, readConfigured, ScheduleService } from './schedules/service.ts'
import { DiskSpace } from './stats/disk-space.ts'
import { Lags } from './stats/lag.ts'
import { observeCollections } from './stats/memory.ts'
import { type StatsSource, statsSnapshot } from './stats/snapshot.ts'
import { Statsd } from './stats/statsd.ts'
import { expandPrefix } from './stats/statsd-lines.ts'
import { type Sessions, sessionsFor } from './session/sessions.ts'
import { StreamTransport } from './tcp/stream-transport.ts'
import { TcpServer } from './tcp/tcp-server.ts'
import { type Certificates, loadCertificates, watchCertificates } from './tls/certificates.ts'
import { openKeyLog } from './tls/key-log.ts'
import { prefersNear } from './topology.ts'
import { NSQ_VERSION, VERSION_TEXT } from './version.ts'

/** Connections may always hold this many bodies of the largest size, even if `--connection-bytes` is less. */
const MIN_BUFFERED_BODIES = 4

/**
 * A running nsqd.
 *
 * ```ts
 * await using nsqd = await Nsqd.start({ dataPath: 'data', tcpAddress: '127.0.0.1:0' })
 * ```
 */
export class Nsqd implements HttpHost, AsyncDisposable {
  readonly options: NsqdOptions
  readonly logger: Logger
  readonly broker: Broker
  /** Runs long work, such as statistics, in time slices so that it does not delay messages. */
  readonly slicer = new TimeSlicer(new SystemClock())
  readonly lookupds: Lookupds
  readonly lags: Lags
  readonly disk: DiskSpace
  /** Undefined without `--replicate-to`. */
  readonly replication: Replication | undefined
  /** Undefined without `--gossip-address`. */
  readonly gossip: GossipMember | undefined
  readonly access: Access
  readonly schedules: ScheduleService
  readonly startedAt = new Date()
  readonly #startMs = performance.now()
  readonly versionText = VERSION_TEXT
  readonly #lock: DataPathLock
  readonly #lookupClient: HttpClient
  readonly #authClient: HttpClient
  readonly #drain: Drain
  readonly #descriptors: DescriptorShares
  readonly #memory: ConnectionMemory
  readonly #sessions: Sessions
  #tcp: TcpServer | undefined
  #http: HttpServer | undefined
  #statsd: Statsd | undefined
  #https: HttpServer | undefined
  readonly #tls: TlsSettings | undefined
  readonly #certificates: TlsReloader
  #closing: Promise<void> | undefined

  /**
   * Opens the data path and listens. If that fails, closes what was opened so far.
   *
   * @param stopping ends the wait for NATS, as `--quorum-timeout` does.
   * @param configFile where `users` came from, to reload them.
   * @throws {StartupError} with a message that names the option, data path or address at fault.
   */
  static async start(
    given: Partial<NsqdOptions> = {},
    logger = silentLogger(),
    stopping?: AbortSignal,
    configFile = '',
  ): Promise<Nsqd> {
    const options = withDefaults(nsqdOptions, given, nsqdRules)
    const tls = loadCertificates(options)
    const users = loadUsers(options, configFile)
    const configured = await readConfigured(options, logger)
    const gossip = await gossipFor(options, logger)
    const dataPath = options.dataPath === '' ? process.cwd() : options.dataPath
    const lock = await lockDataPath(dataPath)
    let nsqd: Nsqd
    try {
      reportUnfinishedRestore(lock.path, logger)
      await importAtStart(lock, options, logger)
      const resolved = { ...options, dataPath }
      const identity = (): NodeAddresses => nsqd.addresses
      const replication = await replicationFor(resolved, tls.nats, identity, logger)
      nsqd = new Nsqd(resolved, logger, lock, tls, users, { replication, gossip, configured })
    } catch (error) {
      await lock.release()
      throw new StartupError(`failed to open data-path: ${(error as Error).message}`, {
        cause: error,
      })
    }
    try {
      await nsqd.replication?.start(nsqd.broker, stopping)
      warnOfMissingPartitions(nsqd.broker)
      warnOfLostOptions(nsqd.options, logger)
      await nsqd.#listen()
      nsqd.replication?.announce()
      await nsqd.schedules.start()
    } catch (error) {
      await nsqd.close()
      throw error
    }
    return nsqd
  }

  private constructor(
    options: NsqdOptions,
    logger: Logger,
    lock: DataPathLock,
    tls: Certificates,
    users: LoadedUsers,
    {
      replication,
      gossip,
      configured,
    }: Pick<Nsqd, 'gossip' | 'replication'> & { configured: Configured },
  ) {
    this.options = options
    this.replication = replication
    this.gossip = gossip
    this.#tls = tls.server
    this.logger = logger
    this.#lock = lock
    observeCollections()
    logger.info(VERSION_TEXT)
    logger.info(`ID: ${options.nodeId}`)
    this.#descriptors = shareDescriptors(
      openFilesLimit(),
      options.maxOpenFiles,
      gossip !== undefined,
    )
    const { segmentFiles } = this.#descriptors
    this.broker = new Broker(
      {
        ...options,
        maxOpenFiles: segmentFiles,
        prefersNear: prefersNear(options),
      },
      {
        files: new NodeFiles(),
        clock: new SystemClock(),
        random: Math.random,
        logger,
        replicator: replication?.replicator,
        memoryBytes: memoryBytes(),
      },
    )
    this.schedules = new ScheduleService({
      options,
      broker: this.broker,
      files: new NodeFiles(),
      configured,
      address: () => this.addresses.http,
      replication,
    })
    this.#drain = new Drain(this.broker, logger)
    this.#memory = new ConnectionMemory(
      Math.max(options.connectionBytes, MIN_BUFFERED_BODIES * options.maxBodySize),
    )
    this.lags = new Lags(this.broker.clock)
    this.disk = new DiskSpace(options.dataPath)
    const timeouts = {
      connectTimeoutMs: options.httpClientConnectTimeoutMs,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
    }
    this.#lookupClient = new HttpClient({ ...timeouts, tls: tls.lookup ?? tls.httpClient })
    this.#authClient = new HttpClient({ ...timeouts, tls: tls.httpClient })
    this.lookupds = this.#makeLookupds(tls.lookup)
    this.broker.watcher = gossip ? new GossipTopicWatcher(gossip, this.lookupds) : this.lookupds
    if (gossip !== undefined)
      gossip.tombstones.onAdd = (topic) => replication?.coordinator?.departure.tombstoned(topic)
    this.access = new Access(options, users, {
      client: this.#authClient,
      clock: this.broker.clock,
      logger,
      sessions: () => this.#sessions,
    })
    this.#sessions = sessionsFor(this.broker, {
      options,
      logger,
      memory: this.#memory,
      auth: this.access.authenticator,
      acceptNode: (transport) =>
        transport instanceof StreamTransport && replication?.acceptNode(transport.stream) === true,
      isTlsRequired: tlsRequiredBy(options) !== 'false',
    })
    this.#certificates = watchCertificates(options, tls, logger)
  }

  #makeLookupds(tls: SecureContextOptions | undefined): Lookupds {
    const { options, logger, broker } = this
    return new Lookupds({
      addresses: options.nsqlookupdTcpAddresses,
      clock: broker.clock,
      logger,
      client: this.#lookupClient,
      tls,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
      gossip: this.gossip,
      topics: () => broker.list(),
      // Keys in nsqd's order.
      identity: () => ({
        broadcast_address: options.broadcastAddress,
        hostname: os.hostname(),
        http_port: this.broadcastHttpPort,
        tcp_port: this.broadcastTcpPort,
        topology_region: options.topologyRegion,
        topology_zone: options.topologyZone,
        version: NSQ_VERSION,
      }),
    })
  }

  async #listen(): Promise<void> {
    const { options } = this
    // Both at once: a client that finds one port open expects the other to be open too.
    const ports = await Promise.allSettled([
      this.#listenForClients(),
      this.#listenForHttp(this.#tls, tlsRequiredBy(options) === 'true'),
    ])
    for (const port of ports) if (port.status === 'rejected') throw port.reason
    if (options.statsdAddress !== '') this.#statsd = this.#pushStatistics()
    // The ports to announce are known only now.
    await this.#startGossip()
    this.lookupds.start()
  }

  async #startGossip(): Promise<void> {
    const { options, broker } = this
    await this.gossip?.start(
      {
        startedAt: this.startedAt.getTime(),
        broadcastAddress: options.broadcastAddress,
        hostname: os.hostname(),
        tcpPort: this.broadcastTcpPort,
        httpPort: this.broadcastHttpPort,
        version: NSQ_VERSION,
        topologyZone: options.topologyZone,
        topologyRegion: options.topologyRegion,
        identity: gossipIdentity(options.dataPath, this.logger),
      },
      () => new Map(broker.list().map(({ name, channels }) => [name, new Set(channels.keys())])),
    )
  }

  async #listenForClients(): Promise<void> {
    const { options, logger } = this
    const onSecret = openKeyLog(options.tlsKeyLog, this.#tls !== undefined, logger)
    this.#tcp = await TcpServer.start(this.#sessions, {
      address: options.tcpAddress,
      maxConnections: this.#descriptors.tcp,
      tls: this.#tls && new TlsAcceptor(this.#tls, this.broker.clock, onSecret),
      sharesReadBuffer: options.sharedReadBuffer,
      logger,
    })
    logger.info(`TCP: listening on ${this.#tcp.address}`)
  }

  async #listenForHttp(tls: TlsSettings | undefined, isTlsRequired: boolean): Promise<void> {
    const { options, logger } = this
    const routes = this.#routes()
    const maxConnections = this.#descriptors.http
    const fastPath = options.httpFastPath ? { writesDirectly: options.sharedReadBuffer } : undefined
    if (tls !== undefined && options.httpsAddress !== '') {
      this.#https = await HttpServer.start({
        address: options.httpsAddress,
        routes,
        logger,
        memory: this.#memory,
        maxConnections,
        fastPath,
        tls: tls.server,
        gate: clientCertificateGate(tls),
      })
      logger.info(`HTTPS: listening on ${this.#https.address}`)
    }
    if (options.httpAddress === '') return
    this.#http = await HttpServer.start({
      address: options.httpAddress,
      routes,
      logger,
      memory: this.#memory,
      maxConnections,
      fastPath,
      ...(isTlsRequired ? { gate: plainHttpGate(() => this.httpsPort) } : {}),
    })
    logger.info(`HTTP: listening on ${this.#http.address}`)
  }

  #routes(): Route[] {
    const { replication, gossip } = this
    let routes = nsqdRoutes(this)
    if (gossip !== undefined) routes = withLookupDeletes(routes, gossip)
    if (replication !== undefined) routes = awaitReplication(routes, replication)
    const { authenticator } = this.access
    if (this.options.httpAuth && authenticator !== undefined) {
      routes = requireAuth(routes, new HttpAuth(authenticator), this.logger)
    }
    return gossip === undefined ? routes : [...routes, ...lookupRoutes(gossip)]
  }

  #pushStatistics(): Statsd {
    const { options, logger } = this
    const filter = {
      topic: undefined,
      channel: undefined,
      includeClients: false,
      includeMemory: options.statsdMemStats,
    }
    return new Statsd(
      {
        address: options.statsdAddress,
        prefix: this.statsdPrefix,
        intervalMs: options.statsdIntervalMs,
        packetBytes: options.statsdUdpPacketSize,
        excludeEphemeral: options.statsdExcludeEphemeral,
      },
      () => statsSnapshot(this.statsSource(), filter),
      this.slicer,
      (error) => logger.warn(`STATSD: push to ${options.statsdAddress} failed - ${error.message}`),
    )
  }

  /** The prefix of statsd names, with this node's address filled in. */
  get statsdPrefix(): string {
    const { statsdPrefix, broadcastAddress } = this.options
    return expandPrefix(statsdPrefix, `${broadcastAddress}:${this.broadcastHttpPort}`)
  }

  /** `host:port` or a path, as bound. */
  get tcpAddress(): string {
    return this.#tcp?.address ?? ''
  }

  /** Empty where HTTP is off. */
  get httpAddress(): string {
    return this.#http?.address ?? ''
  }

  /** Empty where there is no HTTPS. */
  get httpsAddress(): string {
    return this.#https?.address ?? ''
  }

  get tcpPort(): number {
    return this.#tcp?.port ?? 0
  }

  get httpPort(): number {
    return this.#http?.port ?? 0
  }

  /** The port announced to others; 0 for a Unix socket. */
  get broadcastTcpPort(): number {
    return this.options.broadcastTcpPort || Math.max(this.tcpPort, 0)
  }

  get broadcastHttpPort(): number {
    return this.options.broadcastHttpPort || Math.max(this.httpPort, 0)
  }

  /** The addresses that this node advertises. */
  get addresses(): NodeAddresses {
    const { broadcastAddress } = this.options
    return {
      tcp: hostPort(broadcastAddress, this.broadcastTcpPort),
      http: hostPort(broadcastAddress, this.broadcastHttpPort),
    }
  }

  get httpsPort(): number {
    return this.#https?.port ?? 0
  }

  /** Requests to `/pub` and `/mpub`, over HTTP and HTTPS. */
  get httpPublishes(): FastPathCounts {
    const total = (path: keyof FastPathCounts): number =>
      (this.#http?.fastPathCounts[path] ?? 0) + (this.#https?.fastPathCounts[path] ?? 0)
    return { fast: total('fast'), standard: total('standard') }
  }

  /** Unix seconds. */
  get startTime(): number {
    return Math.floor(this.startedAt.getTime() / 1000)
  }

  /** `OK`, or `NOK - ` and the disk's error or why a shard cannot be restored. */
  get health(): string {
    const failure = this.broker.failure()?.message ?? this.replication?.coordinator?.shards.failure
    return failure === undefined ? 'OK' : `NOK - ${failure}`
  }

  /** Refuses publishes from now on but keeps delivering, until nothing is left: see {@link drained}. */
  drain(): void {
    this.#drain.begin()
  }

  get isDraining(): boolean {
    return this.broker.isDraining
  }

  /** Resolves once a drain has delivered everything. */
  get drained(): Promise<void> {
    return this.#drain.drained
  }

  /** Messages not finished yet, counted once per channel. */
  get messagesLeft(): number {
    return this.#drain.left
  }

  statsSource(): StatsSource {
    return {
      version: NSQ_VERSION,
      health: this.health,
      startTime: this.startTime,
      broker: this.broker,
      topics: this.broker.list(),
      upMs: performance.now() - this.#startMs,
      schedules: this.schedules,
      percentiles: this.options.e2eLatencyPercentiles,
      sessions: this.#sessions,
      lags: this.lags,
      disk: this.disk,
      replication: this.replication,
      gossip: this.gossip,
    }
  }

  get isStopping(): boolean {
    return this.#closing !== undefined
  }

  /** How long {@link close} would now wait for consumers at most. */
  get closeGraceMs(): number {
    return runningHandlers(allParts(this.broker)) > 0 ? this.options.shutdownGraceMs : 0
  }

  /** Stops accepting connections, answers pending commands, flushes every topic and channel, and releases the data path. */
  close(): Promise<void> {
    this.#closing ??= stayAlive(this.#shutDown())
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    // 0. Running handlers finish and other nodes take over the shards, while clients are still served.
    const coordinator = this.replication?.coordinator
    await waitOutGrace(this.broker, this.options.shutdownGraceMs, coordinator?.shards)
    if (coordinator !== undefined) await coordinator.handOver()
    await this.schedules.close()
    await coordinator?.departure.stop((topics) => this.lookupds.tombstonesOf(topics))
    // 1. Stop advertising this node. Messages in flight on the connections closed below do not count as failed.
    this.broker.isStopping = true
    const isDrained = this.isDraining && this.messagesLeft === 0
    this.#drain.close()
    this.lookupds.close()
    const left = this.gossip?.leave()
    this.replication?.beginStop()
    // 2. No new connections. Commands that were read are committed and answered.
    this.broker.turn.run()
    await Promise.all([
      this.#tcp?.close(),
      this.#http?.close(),
      this.#https?.close(),
      this.#statsd?.close(),
      left?.then(() => this.gossip?.close()),
    ])
    this.#lookupClient.close()
    this.#authClient.close()
    this.access.close()
    this.#certificates.close()
    // 3. Consumers are gone, and their messages in flight are back on their channels: write logs and checkpoints.
    await this.broker.close()
    // 4. Flush the replica stream, and record the graceful shutdown for other nodes.
    await this.replication?.stop(isDrained)
    // 5. Another nsqd may use the data path.
    await this.#lock.release()
    this.logger.info('bye')
  }
}
