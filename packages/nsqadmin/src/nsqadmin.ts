import { ClusterInfo } from '@tsq/admin'
import {
  ConnectionMemory,
  HttpServer,
  isLoopback,
  type Logger,
  silentLogger,
  StartupError,
  type TlsReloader,
  withDefaults,
  versionText,
} from '@tsq/daemon'

import { Actions } from './actions/actions.ts'
import { Audit } from './actions/audit.ts'
import { departures } from './actions/cluster-admin.ts'
import { Notifier } from './actions/notifier.ts'
import { Gatekeeper } from './auth/gatekeeper.ts'
import { History } from './history/history.ts'
import { EventStreams } from './http/event-stream.ts'
import { finishReply } from './http/finish.ts'
import { Graphite } from './http/stats/graphite-routes.ts'
import { nsqadminRoutes } from './http/routes.ts'
import { type NsqadminOptions, nsqadminOptions, nsqadminRules } from './options.ts'
import { Sampler } from './sampler/sampler.ts'
import { prepare, type Settings, watchCertificates } from './startup.ts'

/** Maximum number of open event streams; each holds a connection. */
const MAX_VIEWERS = 256
const MAX_TAILS = 16

/**
 * A running nsqadmin.
 *
 * ```ts
 * await using admin = await Nsqadmin.start({ httpAddress: '127.0.0.1:0', lookupdHttpAddresses: ['127.0.0.1:4161'] })
 * ```
 */
export class Nsqadmin implements AsyncDisposable {
  readonly options: NsqadminOptions
  readonly settings: Settings
  readonly logger: Logger
  readonly cluster: ClusterInfo
  readonly gatekeeper: Gatekeeper
  readonly audit: Audit
  readonly notifier: Notifier
  readonly actions: Actions
  readonly history: History
  readonly sampler: Sampler
  readonly graphite: Graphite
  readonly streams = new EventStreams(MAX_VIEWERS)
  readonly tails = new EventStreams(MAX_TAILS)
  readonly #certificates: TlsReloader
  #http: HttpServer | undefined
  #closing: Promise<void> | undefined

  /**
   * Starts listening and sampling. The cluster need not be up. If the start fails, everything opened so far is
   * closed again.
   *
   * @throws {StartupError} with a sentence for the operator: options, certificates, addresses.
   */
  static async start(
    given: Partial<NsqadminOptions> = {},
    logger = silentLogger(),
  ): Promise<Nsqadmin> {
    const options = withDefaults(nsqadminOptions, given, nsqadminRules)
    const admin = new Nsqadmin(options, await prepare(options, logger), logger)
    try {
      await admin.#begin()
    } catch (error) {
      await admin.close()
      throw error
    }
    return admin
  }

  private constructor(options: NsqadminOptions, settings: Settings, logger: Logger) {
    this.options = options
    this.settings = settings
    this.logger = logger
    this.cluster = new ClusterInfo({
      lookupds: options.lookupdHttpAddresses,
      nsqds: options.nsqdHttpAddresses,
      connectTimeoutMs: options.httpClientConnectTimeoutMs,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
      skipsSilent: true,
      unlistedNodes: (topic) => this.sampler.unlistedNodes(topic),
      ...(settings.nsqdTls !== false && { tls: settings.upstreamTls }),
      nsqdSecret: settings.nsqdSecret,
    })
    this.gatekeeper = new Gatekeeper(options, settings.users)
    this.audit = new Audit(options.auditLog, logger)
    this.notifier = new Notifier(options.notificationHttpEndpoint, logger)
    this.history = new History(options.sampleIntervalMs, options.maxHistorySeries)
    this.sampler = new Sampler({
      cluster: this.cluster,
      history: this.history,
      intervalMs: options.sampleIntervalMs,
      departures: () => departures(this.cluster, this.sampler),
      logger,
    })
    this.actions = new Actions(this.audit, this.notifier, () => this.sampler.refreshSoon())
    this.graphite = new Graphite({
      url: settings.graphite,
      isProxy: options.proxyGraphite,
      intervalSeconds: Math.floor(options.statsdIntervalMs / 1_000),
      gatekeeper: this.gatekeeper,
    })
    this.#certificates = watchCertificates(options, settings, logger)
    logger.info(versionText('nsqadmin'))
  }

  async #begin(): Promise<void> {
    const { options, settings, logger } = this
    await this.audit.open().catch((cause: unknown) => {
      const reason = cause instanceof Error ? cause.message : String(cause)
      throw new StartupError(`failed to open --audit-log - ${reason}`, { cause })
    })
    const { serverTls } = settings
    this.#http = await HttpServer.start({
      address: options.httpAddress,
      hasLogins: this.gatekeeper.mode !== 'open',
      allowedHosts: options.allowedHosts,
      routes: nsqadminRoutes(this),
      logger,
      memory: new ConnectionMemory(options.connectionBytes),
      finish: (request, reply) => finishReply(request, reply, serverTls !== undefined),
      ...(serverTls === undefined ? {} : { tls: serverTls }),
    })
    this.sampler.start()
    logger.info(`${serverTls === undefined ? 'HTTP' : 'HTTPS'}: listening on ${this.httpAddress}`)
    const { mode } = this.gatekeeper
    if (mode === 'open' && !options.readOnly && !isLocalAddress(this.httpAddress)) {
      logger.warn(
        'no access control is configured, so every visitor is an admin: see --user and --admin-user',
      )
    }
  }

  /** `host:port` or a path, as bound. */
  get httpAddress(): string {
    return this.#http?.address ?? ''
  }

  /** Ends all streams and waits for requests in progress. Idempotent. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    this.#certificates.close()
    // 1. Open streams would keep the listener from closing.
    this.streams.close()
    this.tails.close()
    // 2. Requests in progress finish while the connections to the cluster are still open.
    if (this.#http !== undefined) {
      this.logger.info(`HTTP: closing ${this.httpAddress}`)
      await this.#http.close()
    }
    // 3. Closing the connections to the cluster also aborts a sample in progress.
    const sampled = this.sampler.close()
    this.cluster.close()
    this.graphite.close()
    await sampled
    // 4. Notifications not yet sent are dropped, and the audit log is written to the end.
    await this.notifier.close()
    await this.audit.close()
  }
}

/** Whether only this machine can connect to an address. */
function isLocalAddress(address: string): boolean {
  return isLoopback(address) || address.startsWith('/')
}
