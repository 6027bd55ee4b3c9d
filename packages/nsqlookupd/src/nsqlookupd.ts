import os from 'node:os'

import { gossipFor, type GossipMember } from '@tsq/gossip'
import {
  backgroundTimers,
  clientCertificateGate,
  ConnectionMemory,
  HttpServer,
  loadTls,
  type Logger,
  plainHttpGate,
  RecordingLogger,
  silentLogger,
  type Timers,
  TlsAcceptor,
  TlsReloader,
  tlsRequiredBy,
  type TlsSettings,
  withDefaults,
} from '@tsq/daemon'

import { SharedDirectory } from './gossip/shared-directory.ts'
import { nsqlookupdRoutes } from './http/routes.ts'
import { type NsqlookupdOptions, nsqlookupdOptions, nsqlookupdRules } from './options.ts'
import { type Clock, Registry } from './registry/registry.ts'
import { Counters } from './stats/counters.ts'
import { DEFAULT_LIMITS, type SessionLimits } from './tcp/limits.ts'
import type { Self } from './tcp/commands/context.ts'
import { TcpServer } from './tcp/tcp-server.ts'
import { NSQ_VERSION, VERSION_TEXT } from './version.ts'

/** Parts that tests replace. */
export interface NsqlookupdParts {
  readonly clock?: Clock
  /** For the timeouts of TCP connections. */
  readonly timers?: Timers
  readonly limits?: Partial<SessionLimits>
}

/**
 * A running nsqlookupd.
 *
 * ```ts
 * await using lookupd = await Nsqlookupd.start({ tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' })
 * ```
 */
export class Nsqlookupd implements AsyncDisposable, Self {
  readonly options: NsqlookupdOptions
  readonly logger: RecordingLogger
  readonly registry: Registry
  /** Undefined without `--gossip-address`. */
  readonly gossip: GossipMember | undefined
  readonly counters = new Counters()
  readonly #limits: SessionLimits
  readonly #timers: Timers
  readonly #memory: ConnectionMemory
  readonly #tls: TlsSettings | undefined
  readonly #certificates: TlsReloader
  readonly #shared: SharedDirectory | undefined
  #tcp: TcpServer | undefined
  #http: HttpServer | undefined
  #https: HttpServer | undefined
  #closing: Promise<void> | undefined

  /**
   * Starts listening. If it fails, everything opened so far is closed again.
   *
   * @throws {StartupError} with a sentence for the operator: options, certificate or address.
   */
  static async start(
    given: Partial<NsqlookupdOptions> = {},
    output: Logger = silentLogger(),
    parts: NsqlookupdParts = {},
  ): Promise<Nsqlookupd> {
    const logger = RecordingLogger.of(output)
    const options = withDefaults(nsqlookupdOptions, given, nsqlookupdRules)
    const gossip = await gossipFor(options, logger)
    const lookupd = new Nsqlookupd(options, logger, parts, gossip)
    try {
      await lookupd.#listen()
    } catch (error) {
      await lookupd.close()
      throw error
    }
    return lookupd
  }

  private constructor(
    options: NsqlookupdOptions,
    logger: RecordingLogger,
    parts: NsqlookupdParts,
    gossip: GossipMember | undefined,
  ) {
    this.options = options
    this.gossip = gossip
    this.logger = logger
    this.#limits = { ...DEFAULT_LIMITS, ...parts.limits }
    this.#timers = parts.timers ?? backgroundTimers
    this.#memory = new ConnectionMemory(options.connectionBytes)
    this.#tls = loadTls(options)
    this.#certificates = new TlsReloader(logger)
    const files = [options.tlsCert, options.tlsKey, options.tlsRootCaFile]
    this.#certificates.watch(this.#tls?.server, files, () => loadTls(options)?.server)
    this.registry = new Registry(options, parts.clock ?? performance, (topic, channel) =>
      this.#shared?.add(topic, channel),
    )
    this.#shared = gossip && new SharedDirectory(this.registry, gossip)
    logger.info(VERSION_TEXT)
  }

  async #listen(): Promise<void> {
    const { options, logger } = this
    const tls = this.#tls
    const tlsRequired = tlsRequiredBy(options)
    // HTTP first, because the IDENTIFY response contains its ports.
    await this.#listenForHttp(tls, tlsRequired === 'true')
    await this.#startGossip()
    this.#tcp = await TcpServer.start(options.tcpAddress, {
      registry: this.registry,
      counters: this.counters,
      logger,
      limits: this.#limits,
      timers: this.#timers,
      memory: this.#memory,
      self: this,
      maxPeers: options.maxPeers,
      tls: tls === undefined ? undefined : new TlsAcceptor(tls, this.#timers),
      isTlsRequired: tlsRequired !== 'false',
    })
    logger.info(`TCP: listening on ${this.tcpAddress}`)
    if (this.#https !== undefined) logger.info(`HTTPS: listening on ${this.httpsAddress}`)
    if (this.#http !== undefined) logger.info(`HTTP: listening on ${this.httpAddress}`)
  }

  async #startGossip(): Promise<void> {
    const about = {
      startedAt: Date.now(),
      broadcastAddress: this.broadcastAddress,
      hostname: os.hostname(),
      // Port 0 keeps it out of lookup results.
      tcpPort: 0,
      httpPort: Math.max(this.httpPort, 0),
      version: NSQ_VERSION,
      topologyZone: '',
      topologyRegion: '',
    }
    await this.gossip?.start(about, () => new Map())
  }

  async #listenForHttp(tls: TlsSettings | undefined, isTlsRequired: boolean): Promise<void> {
    const { options, logger } = this
    const shared = {
      routes: nsqlookupdRoutes(this, logger, this.#shared),
      logger,
      memory: this.#memory,
    }
    const hasHttps = tls !== undefined && options.httpsAddress !== ''
    if (hasHttps) {
      this.#https = await HttpServer.start({
        ...shared,
        address: options.httpsAddress,
        tls: tls.server,
        gate: clientCertificateGate(tls),
      })
    }
    if (hasHttps && options.httpAddress === '') return
    this.#http = await HttpServer.start({
      ...shared,
      address: options.httpAddress,
      allowedHosts: options.allowedHosts,
      ownHost: options.broadcastAddress,
      ...(isTlsRequired ? { gate: plainHttpGate(() => this.httpsPort) } : {}),
    })
  }

  get broadcastAddress(): string {
    return this.options.broadcastAddress
  }

  /** `host:port` or a path, as bound. */
  get tcpAddress(): string {
    return this.#tcp?.address ?? ''
  }

  /** `host:port` or a path, as bound. */
  get httpAddress(): string {
    return this.#http?.address ?? ''
  }

  /** -1 for a Unix socket. */
  get tcpPort(): number {
    return this.#tcp?.port ?? 0
  }

  /** -1 for a Unix socket. */
  get httpPort(): number {
    return this.#http?.port ?? 0
  }

  /** `host:port` or a path, as bound; empty where there is no HTTPS. */
  get httpsAddress(): string {
    return this.#https?.address ?? ''
  }

  /** 0 where there is no HTTPS. */
  get httpsPort(): number {
    return this.#https?.port ?? 0
  }

  /** Open TCP connections, identified or not. */
  get peerCount(): number {
    return this.#tcp?.peerCount ?? 0
  }

  /** Stops accepting, closes every connection and waits for HTTP requests in progress. Idempotent. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    this.#certificates.close()
    const left = this.gossip?.close()
    // 1. The connections of all nsqds close, and none can come back to this listener.
    if (this.#tcp !== undefined) {
      this.logger.info(`TCP: closing ${this.tcpAddress}`)
      await this.#tcp.close()
    }
    // 2. HTTP responses no longer list them.
    if (this.#http !== undefined) this.logger.info(`HTTP: closing ${this.httpAddress}`)
    if (this.#https !== undefined) this.logger.info(`HTTPS: closing ${this.httpsAddress}`)
    await Promise.all([this.#http?.close(), this.#https?.close(), left])
  }
}
