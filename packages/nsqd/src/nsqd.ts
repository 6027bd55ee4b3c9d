import { allParts, Broker, runningHandlers, TimeSlicer, waitOutGrace } from '@tsq/broker'
import { type Replication, warnOfMissingPartitions, whySyncingIsUnknown } from '@tsq/cluster'
import { gossipFor, type GossipMember } from '@tsq/gossip'
import {
  ConnectionMemory,
  type DataPathLock,
  type FastPathCounts,
  hostPort,
  HttpClient,
  ListenError,
  type Logger,
  memoryBytes,
  openFilesLimit,
  RecordingLogger,
  silentLogger,
  StartupError,
  type TlsReloader,
  tlsRequiredBy,
  withDefaults,
} from '@tsq/daemon'

import { Access, type LoadedUsers, loadUsers } from './auth/access.ts'
import { jobSettingsOn } from './declare/job-settings.ts'
import { Discovery } from './discovery.ts'
import { checkAddresses, Listeners, routesOf } from './listeners.ts'
import { pushStatistics } from './stats/push.ts'
import { stayAlive, SystemClock } from './system/system-clock.ts'
import { maxWaitingRequests, segmentLimit, shareDescriptors } from './system/descriptors.ts'
import { Drain, EXIT_NOT_DRAINED } from './drain.ts'
import { checkSavedTables, warnOfLostOptions } from './embedded/saved-options.ts'
import { FlowMonitor } from './flow/monitor.ts'
import { WarningsFile } from './flow/warnings-file.ts'
import { reportUnfinishedRestore, unfinishedRestoreIn } from './offline/backup/staging.ts'
import { importAtStart } from './offline/import/at-start.ts'
import { isReplicated } from './offline/import/earlier-import.ts'
import { NsqFileSpace } from './offline/nsq-file-space.ts'
import { hasNsqFiles } from './offline/import/nsq/queue-files.ts'
import { lockForWriting, ownershipAdvice } from './offline/owned-data-path.ts'
import type { HttpHost } from './http/host.ts'
import { Cluster } from './jobs/cluster/nodes.ts'
import { askOwnSchedules } from './jobs/cluster/own-schedule-calls.ts'
import { migrateChannel } from './migrations/index.ts'
import { markDrained, unmarkDrained } from './system/drained-mark.ts'
import { NodeFiles } from './system/node-files.ts'
import { PinnedVolume } from './system/pinned-volume.ts'
import { explainFailedStart } from './system/read-advice.ts'
import type { Lookupds } from './lookup/lookupds.ts'
import { levelNotice } from './options/level-notice.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from './options/options.ts'
import { type NodeAddresses, replicationFor } from './load-replication.ts'
import { StaleCalls } from './jobs/stale-calls.ts'
import { Watchers } from './jobs/watching/watchers.ts'
import { HttpConsumers } from './receive/consumers.ts'
import { type Configured, readConfigured, ScheduleService } from './schedules/service.ts'
import type { SharedNames } from './shared-topics/shared-names.ts'
import { DiskSpace } from './stats/disk-space.ts'
import { Lags } from './stats/lag.ts'
import { observeCollections } from './stats/memory.ts'
import type { StatsSource } from './stats/snapshot.ts'
import type { Statsd } from './stats/statsd.ts'
import { expandPrefix } from './stats/statsd-lines.ts'
import { finishPublishes, hasPendingPublishes } from './session/pending-publishes.ts'
import { type Sessions, sessionsFor } from './session/sessions.ts'
import { whyKeyIsUnused } from './session/unused-keys.ts'
import { StreamTransport } from './tcp/stream-transport.ts'
import { type Certificates, loadCertificates, watchCertificates } from './tls/certificates.ts'
import { certificateExpiries } from './tls/expiry.ts'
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
  readonly logger: RecordingLogger
  readonly broker: Broker
  /** Runs long work, such as statistics, in time slices so that it does not delay messages. */
  readonly slicer = new TimeSlicer(new SystemClock())
  readonly lookupds: Lookupds
  readonly sharedNames: SharedNames
  readonly flow: FlowMonitor
  readonly lags: Lags
  readonly disk: DiskSpace
  /** Undefined without `--replicate-to`. */
  readonly replication: Replication | undefined
  /** Undefined without `--gossip-address`. */
  readonly gossip: GossipMember | undefined
  readonly access: Access
  readonly schedules: ScheduleService
  readonly httpConsumers: HttpConsumers
  readonly watchers: Watchers
  readonly staleCalls: StaleCalls
  readonly startedAt = new Date()
  readonly #startMs = performance.now()
  readonly versionText = VERSION_TEXT
  readonly #lock: DataPathLock
  readonly #authClient: HttpClient
  readonly #drain: Drain
  readonly #warningsFile: WarningsFile
  readonly #sessions: Sessions
  readonly #listeners: Listeners
  readonly #discovery: Discovery
  readonly #certificates: TlsReloader
  readonly #tls: Certificates
  /** At the start. Otherwise `/stats` need not ask the disk. */
  readonly #nsqFiles: NsqFileSpace
  #hadUnfinishedRestore = false
  #statsd: Statsd | undefined
  #closing: Promise<void> | undefined

  /**
   * Opens the data path and listens. If that fails, closes what was opened so far. With replication it then
   * waits for the replicated topics, while the local ones are already served.
   *
   * @param stopping ends the wait for NATS, as `--quorum-timeout` does.
   * @param configFile where `users` came from, to reload them.
   * @throws {StartupError} with a message that names the option, data path or address at fault.
   */
  static async start(
    given: Partial<NsqdOptions> = {},
    output: Logger = silentLogger(),
    stopping?: AbortSignal,
    configFile = '',
  ): Promise<Nsqd> {
    const logger = RecordingLogger.of(output)
    // 1. Read and check the configuration, before anything is changed.
    const options = withDefaults(nsqdOptions, given, nsqdRules)
    const unknownSyncing = whySyncingIsUnknown(options)
    if (unknownSyncing !== undefined) throw new StartupError(unknownSyncing)
    const tls = loadCertificates(options)
    const users = loadUsers(options, configFile)
    const configured = await readConfigured(options, logger)
    const gossip = await gossipFor(options, logger)
    // 2. Lock the data path, import NSQ's files, and recover the topics.
    const dataPath = options.dataPath === '' ? process.cwd() : options.dataPath
    const lock = await lockForWriting(dataPath)
    let nsqd: Nsqd
    try {
      checkSavedTables({ ...options, dataPath })
      unmarkDrained(lock.path)
      const hadUnfinishedRestore = reportUnfinishedRestore(lock.path, logger)
      // If this start fails, NSQ may run here again. It should fail before a long import, and before
      // the backlog is copied to NATS, from where other nodes would deliver it too.
      if (hasNsqFiles(lock.path)) await checkAddresses(options, tls.server !== undefined)
      await importAtStart(lock, options, logger)
      const resolved = { ...options, dataPath }
      const identity = (): NodeAddresses => nsqd.addresses
      const replication = await replicationFor(resolved, tls.nats, identity, logger)
      nsqd = new Nsqd(resolved, logger, lock, tls, users, { replication, gossip, configured })
      nsqd.#hadUnfinishedRestore = hadUnfinishedRestore
      lock.ignoreInGit()
    } catch (error) {
      await lock.release()
      if (error instanceof ListenError) throw error
      const reason = explainFailedStart(error as Error) + ownershipAdvice(error, lock.path)
      throw new StartupError(`failed to open data-path: ${reason}`, { cause: error })
    }
    try {
      await nsqd.#serve(stopping)
    } catch (error) {
      await nsqd.close()
      throw error
    }
    return nsqd
  }

  async #serve(stopping: AbortSignal | undefined): Promise<void> {
    const { options, logger, broker, replication } = this
    broker.setReachable(false)
    warnOfLostOptions(options, logger)
    await this.#warningsFile.load()
    // 3. Begin to reach NATS, and to reconcile the replicated topics with their stream. Requests for them wait.
    const opening = replication?.start(broker, stopping)
    // 4. Accept clients.
    await this.#listeners.open(routesOf(this, this.access))
    broker.setReachable(true)
    this.#warningsFile.open()
    this.#statsd = pushStatistics(this, this.statsdPrefix, logger)
    // 5. Announce this node to consumers and to the other nodes.
    await this.#discovery.join()
    await opening
    warnOfMissingPartitions(broker)
    replication?.announce()
    // 6. Run the schedules.
    await this.schedules.start()
  }

  /** Stops accepting connections, answers pending commands, flushes every topic and channel, and releases the data path. */
  close(): Promise<void> {
    this.#closing ??= stayAlive(this.#shutDown())
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** After {@link close}: set if the next start will lack a channel or settings. */
  get closeFailure(): Error | undefined {
    const lost = this.broker.lostChanges
    if (lost.length === 0) return undefined
    return new Error(`could not save ${lost.join(', ')}: repair the disk, and repeat those changes`)
  }

  /** After {@link close}: the exit code of the process, unless there is a {@link closeFailure}. */
  get exitCode(): number {
    return this.#drain.isIncomplete ? EXIT_NOT_DRAINED : 0
  }

  async #shutDown(): Promise<void> {
    // Waiting requests end first, so that their clients turn to other nodes.
    this.httpConsumers.close()
    this.watchers.close()
    // 1. Other nodes take over the shards and plain connections finish their messages, while clients are still served.
    const coordinator = this.replication?.coordinator
    const graceEndMs = this.broker.clock.now() + this.options.shutdownGraceMs
    await waitOutGrace(this.broker, this.options.shutdownGraceMs, coordinator?.shards)
    if (coordinator !== undefined) await coordinator.handOver()
    await this.schedules.close()
    await coordinator?.departure.stop((topics) => this.lookupds.tombstonesOf(topics))
    await this.replication?.awaitQuorumToStop()
    // 2. Stop advertising this node. Messages in flight on the connections closed below do not count as failed.
    this.broker.isStopping = true
    this.#drain.close()
    const isDrained = this.isDraining && !this.#drain.isIncomplete
    this.flow.close()
    if (isDrained) await this.#discovery.announceDrained()
    const left = this.#discovery.leave()
    this.replication?.beginStop()
    // 3. No new connections. Commands that were read are committed and answered.
    this.broker.turn.run()
    const answered = finishPublishes(this.broker, this.#sessions, graceEndMs)
    await Promise.all([this.#listeners.close(answered), this.#statsd?.close(), left])
    this.#discovery.close()
    this.staleCalls.close()
    this.#authClient.close()
    this.access.close()
    this.#certificates.close()
    this.disk.close()
    // 4. Consumers are gone, and their messages in flight are back on their channels: write logs and checkpoints.
    await this.broker.close()
    // 5. Flush the replica stream, and record the graceful shutdown for other nodes.
    await this.replication?.stop(isDrained)
    if (isDrained && coordinator !== undefined) this.#markDrained()
    await this.#warningsFile.close()
    // 6. Another nsqd may use the data path.
    await this.#lock.release()
    this.logger.info('bye')
  }

  #markDrained(): void {
    try {
      markDrained(this.#lock.path)
    } catch (error) {
      this.logger.warn(
        `DRAIN: cannot record its end, so "tsq check --drained" will fail - ${(error as Error).message}`,
      )
    }
  }

  /** Opens the broker and connects the components. Nothing listens yet. */
  private constructor(
    options: NsqdOptions,
    logger: RecordingLogger,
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
    this.logger = logger
    this.#lock = lock
    observeCollections()
    logger.info(VERSION_TEXT)
    logger.info(`ID: ${options.nodeId}`)
    logger.info(levelNotice(options))
    const descriptors = shareDescriptors(
      openFilesLimit(),
      options.maxOpenFiles,
      gossip !== undefined,
    )
    const volume = new PinnedVolume(options.dataPath)
    const files = new NodeFiles(volume)
    const systemClock = new SystemClock()
    this.broker = new Broker(
      {
        ...options,
        maxOpenFiles: segmentLimit(descriptors, 0),
        prefersNear: prefersNear(options),
        migrateChannel,
      },
      {
        files,
        clock: replication?.clockFrom(systemClock) ?? systemClock,
        random: Math.random,
        logger,
        replicator: replication?.replicator,
        memoryBytes: memoryBytes(),
        avoidsEarlierIds: true,
      },
    )
    const cluster = new Cluster(this)
    this.schedules = new ScheduleService({
      options,
      broker: this.broker,
      files,
      configured,
      address: () => this.addresses.http,
      replication,
      ask: (call) => askOwnSchedules(this, cluster, call),
    })
    this.#drain = new Drain({
      broker: this.broker,
      replication,
      hasUnusedStream: replication === undefined && isReplicated(options.dataPath),
      schedules: this.schedules,
      logger,
    })
    const memory = new ConnectionMemory(
      Math.max(options.connectionBytes, MIN_BUFFERED_BODIES * options.maxBodySize),
    )
    this.flow = new FlowMonitor(this.broker)
    this.#warningsFile = new WarningsFile(options.dataPath, logger, this.broker)
    this.lags = new Lags(this.broker.clock)
    this.disk = new DiskSpace(options.dataPath)
    this.#nsqFiles = new NsqFileSpace(options.dataPath)
    const timeouts = {
      connectTimeoutMs: options.httpClientConnectTimeoutMs,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
    }
    this.#authClient = new HttpClient({ ...timeouts, tls: tls.httpClient })
    this.#discovery = new Discovery(this, tls)
    this.lookupds = this.#discovery.lookupds
    this.sharedNames = this.#discovery.shared.names
    this.access = new Access(options, users, {
      client: this.#authClient,
      clock: this.broker.clock,
      logger,
      sessions: () => this.#sessions,
    })
    this.#sessions = sessionsFor(this.broker, {
      options,
      logger,
      memory,
      refusals: this.flow.refusals,
      holdOf: replication && ((topic) => replication.holdOf(topic)),
      prepareForJob: jobSettingsOn(this),
      whyKeyIsUnused: (topic) => whyKeyIsUnused(this, topic),
      auth: this.access.authenticator,
      acceptNode: (transport) =>
        transport instanceof StreamTransport && replication?.acceptNode(transport.stream) === true,
      isTlsRequired: tlsRequiredBy(options) !== 'false',
    })
    this.watchers = new Watchers(this.broker.clock)
    this.staleCalls = new StaleCalls(this.broker.clock)
    this.httpConsumers = new HttpConsumers({
      broker: this.broker,
      options,
      replication,
      address: () => this.addresses.http,
      nextSubscriberId: () => this.#sessions.nextId(),
      maxWaiting: () => maxWaitingRequests(descriptors, this.#sessions.size),
    })
    this.#listeners = new Listeners({
      options,
      logger,
      clock: this.broker.clock,
      tls: tls.server,
      descriptors,
      openFiles: this.broker.logContext.openFiles,
      memory,
      sessions: this.#sessions,
      refusals: this.flow.refusals,
      httpConsumers: this.httpConsumers,
    })
    this.#certificates = watchCertificates(options, tls, logger)
    this.#tls = tls
    this.disk.watch(volume, this.broker)
  }

  /** The prefix of statsd names, with this node's address filled in. */
  get statsdPrefix(): string {
    const { statsdPrefix, broadcastAddress } = this.options
    return expandPrefix(statsdPrefix, `${broadcastAddress}:${this.broadcastHttpPort}`)
  }

  /** `host:port` or a path, as bound. */
  get tcpAddress(): string {
    return this.#listeners.tcp?.address ?? ''
  }

  /** Empty where HTTP is off. */
  get httpAddress(): string {
    return this.#listeners.http?.address ?? ''
  }

  /** Empty where there is no HTTPS. */
  get httpsAddress(): string {
    return this.#listeners.https?.address ?? ''
  }

  get tcpPort(): number {
    return this.#listeners.tcp?.port ?? 0
  }

  get httpPort(): number {
    return this.#listeners.http?.port ?? 0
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
    return this.#listeners.httpsPort
  }

  get httpPublishes(): FastPathCounts {
    return this.#listeners.httpPublishes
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

  /** What a drain does not deliver, and what is therefore lost with the data path. */
  get leftBehind(): string[] {
    return this.#drain.leftBehind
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
      httpConsumers: this.httpConsumers,
      flow: this.flow,
      warnings: this.logger.recent,
      lags: this.lags,
      disk: this.disk,
      nsqFileBytes: () => this.#nsqFiles.measure(),
      unfinishedRestore: () =>
        this.#hadUnfinishedRestore ? unfinishedRestoreIn(this.#lock.path) : undefined,
      isAuthUnavailable: this.access.servers?.isUnavailable,
      certificates: certificateExpiries(this.#tls, this.broker.clock.wallMs()),
      replication: this.replication,
      gossip: this.gossip,
      sharedNames: this.sharedNames,
      lookupds: this.lookupds,
    }
  }

  get isStopping(): boolean {
    return this.#closing !== undefined
  }

  /** How long {@link close} would now wait for consumers and publishes at most. */
  get closeGraceMs(): number {
    // Shards deliver until they have moved.
    const leads = (this.replication?.coordinator?.shards.led.size ?? 0) > 0
    const waits =
      leads ||
      runningHandlers(allParts(this.broker)) > 0 ||
      hasPendingPublishes(this.broker, this.#sessions)
    return waits ? this.options.shutdownGraceMs : 0
  }
}
