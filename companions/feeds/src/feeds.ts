import { setTimeout as sleep } from 'node:timers/promises'

import type { ProducerOptions } from '@tsq/client'
import {
  ConnectionMemory,
  HttpServer,
  type Logger,
  nsqdTlsOf,
  readNsqdSecret,
  silentLogger,
  StartupError,
  withDefaults,
} from '@tsq/daemon'

import { Stamps } from './activity/ids.ts'
import { OlderMembers } from './aggregate/older-members.ts'
import type { Coordinator, Term } from './cluster/coordinator.ts'
import { HEAD_KEY } from './cluster/head.ts'
import type { Owner } from './commands/command.ts'
import { Enricher } from './enrich/enricher.ts'
import { Stats, metricsOf } from './stats.ts'
import { Groups } from './groups.ts'
import { loadSecrets, type Secrets } from './http/access.ts'
import { Cors } from './http/cors.ts'
import { inStreamShape } from './http/errors.ts'
import { type Context, MAX_BODY_BYTES } from './http/route.ts'
import { feedsRoutes, type Readiness } from './http/routes.ts'
import { type FeedsOptions, feedsOptions, feedsRules, feedsWarnings } from './options.ts'
import { PrefixClaim } from './queue/prefix-claim.ts'
import { Outage } from './queue/outage.ts'
import { Ownership } from './queue/ownership.ts'
import { isOwnTopic, Queue } from './queue/queue.ts'
import { ActiveFeedTracker } from './queue/active-feeds.ts'
import { Recovery } from './queue/recovery.ts'
import { Writer } from './queue/writer.ts'
import { RankedFeeds } from './rank/ranked-feeds.ts'
import { Realtime } from './realtime/realtime.ts'
import { ReadCache } from './store/read-cache.ts'
import { readCacheBytes, type OpenedStore, openCoordinator } from './store/open.ts'
import { PulledFeeds } from './timelines/pulled.ts'
import { VERSION_TEXT } from './version.ts'

const DEFAULT_NSQD = '127.0.0.1:4150'
/** How long the start waits for nsqd. Without it, feeds can still be read. */
const NSQD_TIMEOUT_MS = 1_000

/**
 * The feeds service: serves the HTTP API, and updates timelines through nsqd.
 *
 * ```ts
 * await using feeds = await Feeds.start({ httpAddress: '127.0.0.1:0', dataPath: 'data' })
 * ```
 */
export class Feeds implements AsyncDisposable {
  readonly #options: FeedsOptions
  readonly #nsqd: readonly string[]
  readonly #logger: Logger
  readonly #coordinator: Coordinator
  readonly #login: Pick<ProducerOptions, 'authSecret' | 'tls'>
  readonly #claim: PrefixClaim
  readonly #ownership: Ownership
  readonly #queue: Queue
  readonly #outage: Outage
  readonly #recovery: Recovery
  readonly #context: Context
  /** The writer of the current term, and those of earlier terms that are still closing. */
  readonly #writers = new Set<Writer>()
  #warming: NodeJS.Timeout | undefined
  #http: HttpServer | undefined
  #realtime: Realtime | undefined
  #closing: Promise<void> | undefined

  /**
   * Opens the store and starts listening. If it fails, everything opened so far is closed again.
   *
   * @param stop is called if the topics turn out to belong to another store. By default this one closes.
   * @throws {StartupError} for invalid options, or a store, address or topic prefix that cannot be used.
   */
  static async start(
    given: Partial<FeedsOptions> = {},
    logger: Logger = silentLogger(),
    stop?: () => void,
  ): Promise<Feeds> {
    const options = withDefaults(feedsOptions, given, feedsRules)
    const { topicPrefix, corsOrigins, permissions } = options
    const mode = permissions === 'open' && corsOrigins.length > 0 ? 'stream' : permissions
    const groups = new Groups(options.groups, mode)
    const own = groups.updates.find((topic) => isOwnTopic(topicPrefix, topic))
    if (own !== undefined) {
      throw new StartupError(`the topic ${own} is reserved and cannot receive updates`)
    }
    logger.info(VERSION_TEXT)
    const secrets = loadSecrets(options.apiSecretFile, logger)
    for (const warning of [...feedsWarnings(options), ...groups.warnings]) {
      logger.warn(`CONFIG: ${warning}`)
    }
    const feeds = new Feeds(
      options,
      groups,
      secrets,
      await openCoordinator(options, logger),
      logger,
    )
    const lost = Promise.race([feeds.#claim.lost, feeds.#ownership.violated])
    const working = feeds.#claim.settled.then(() => feeds.#campaign())
    try {
      await feeds.#startRealtime()
      const error = await Promise.race([working, lost, sleep(NSQD_TIMEOUT_MS)])
      if (error !== undefined) throw error
      await feeds.#ownership.confirm()
      await feeds.#listen()
    } catch (error) {
      await feeds.close()
      throw error
    }
    void lost.then(({ message }) => feeds.#leave(message, stop))
    return feeds
  }

  private constructor(
    options: FeedsOptions,
    groups: Groups,
    secrets: Secrets,
    { coordinator, workId }: OpenedStore,
    logger: Logger,
  ) {
    const { nsqdTcpAddresses: addresses, topicPrefix } = options
    const { store, sharedId } = coordinator
    const nsqd = addresses.length === 0 ? [DEFAULT_NSQD] : addresses
    this.#options = options
    this.#nsqd = nsqd
    this.#logger = logger
    this.#coordinator = coordinator
    this.#outage = new Outage(logger)
    const stamps = new Stamps()
    const cache = new ReadCache(store, readCacheBytes(options))
    const pulled = new PulledFeeds(store, options.timelineEntries)
    const olderMembers = new OlderMembers(store, groups, options.timelineEntries)
    const enricher = new Enricher(cache, readCacheBytes(options))
    const ranked = new RankedFeeds({
      store,
      pulled,
      rankings: groups.rankings,
      nowMs: Date.now,
      granularityMs: options.rankGranularityMs,
      sessionMs: options.rankSessionMs,
      maxSessions: options.maxRankSessions,
      maxActivities: options.rankedActivities,
    })
    coordinator.addObservers(cache, pulled, olderMembers, enricher.cache)
    if (groups.rankings.size > 0) coordinator.addObservers(ranked)
    const login = (this.#login = {
      authSecret: readNsqdSecret(options.nsqdSecretFile),
      ...nsqdTlsOf(options.nsqdCaFile),
    })
    this.#claim = new PrefixClaim({ nsqd, login, topicPrefix, sharedId, logger })
    // With several processes, a client must be able to read its write through any of them.
    const acceptsQueued = (): boolean => sharedId === undefined && !this.#outage.isOngoing
    this.#ownership = new Ownership(store, workId, options)
    const owner = (): Promise<Owner> => this.#ownership.ofNewCommand()
    this.#queue = new Queue({ nsqd, login, topicPrefix, stamps, owner, acceptsQueued, logger })
    const stats = new Stats()
    this.#recovery = new Recovery({ nsqd, login, topicPrefix, stats, logger })
    this.#context = {
      store: cache,
      catchUp: () => coordinator.catchUp(),
      pulled,
      olderMembers,
      activeFeeds: new ActiveFeedTracker((feed) => this.#queue.enqueue([{ op: 'visit', feed }])),
      stats,
      queue: this.#queue,
      stamps,
      groups,
      ranked,
      enricher,
      limits: options,
      secrets,
      logger,
    }
  }

  /** `host:port` or a path, as bound. */
  get httpAddress(): string {
    return this.#http?.address ?? ''
  }

  /** As bound; empty if realtime is off. */
  get realtimeAddress(): string {
    return this.#realtime?.address ?? ''
  }

  /** Set if it has stopped at the work of another store. The exit code is then 1. */
  get closeFailure(): Error | undefined {
    return this.#ownership.violation
  }

  /** Completes current requests and in-flight messages, and closes the store. One promise for every caller. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #startRealtime(): Promise<void> {
    const { realtimeAddress: address, realtimeClients: maxClients, corsOrigins } = this.#options
    if (address === '') return
    this.#realtime = await Realtime.start(this.#context, {
      address,
      maxClients,
      cors: new Cors(corsOrigins),
      allowedHosts: this.#options.allowedHosts,
    })
    this.#logger.info(`REALTIME: listening on ${this.realtimeAddress}`)
  }

  async #listen(): Promise<void> {
    const { httpAddress, connectionBytes, corsOrigins, rankGranularityMs } = this.#options
    const { stats, ranked, groups, secrets } = this.#context
    const logger = this.#logger
    const cors = new Cors(corsOrigins)
    const metrics = metricsOf({
      stats,
      missing: () => ranked.missing,
      rankedActivities: () => ranked.activities,
      isWriter: () => this.#coordinator.isWriter,
      realtimeClients: () => this.#realtime?.clients ?? 0,
    })
    this.#http = await HttpServer.start({
      address: httpAddress,
      routes: [
        ...feedsRoutes(this.#context, (needsWrites) => this.#readiness(needsWrites)),
        metrics.route(),
      ],
      hasLogins: secrets.size > 0,
      allowedHosts: this.#options.allowedHosts,
      allowsCrossSite: ({ headers }) => cors.allows(headers.origin),
      gate: (request) => cors.preflight(request),
      finish: (request, reply) =>
        cors.withHeaders(request, inStreamShape(request, reply, MAX_BODY_BYTES)),
      logger,
      memory: new ConnectionMemory(connectionBytes),
    })
    if (rankGranularityMs > 0 && groups.rankings.size > 0) {
      this.#warming = setInterval(() => ranked.warm(), rankGranularityMs / 2).unref()
    }
    if (secrets.size === 0) {
      logger.warn('ACCESS: anyone can read and write all feeds; set --api-secret-file')
    }
    logger.info(`HTTP: listening on ${this.httpAddress}`)
  }

  async #readiness(needsWrites: boolean): Promise<Readiness> {
    const problems = needsWrites ? this.#writeProblems() : await this.#readProblems()
    return { problems, writer: this.#coordinator.isWriter, realtime_address: this.realtimeAddress }
  }

  /** Reads need only the store: neither nsqd nor a writer. */
  async #readProblems(): Promise<string[]> {
    try {
      await this.#coordinator.store.get([HEAD_KEY])
      return []
    } catch (error) {
      return [`the store cannot be read: ${(error as Error).message}`]
    }
  }

  #writeProblems(): string[] {
    return [
      !this.#claim.isConnected && 'not connected to nsqd',
      this.#coordinator.problem,
      this.#coordinator.isWriter &&
        this.#outage.isOngoing &&
        'writes to nsqd or the store are failing',
    ].filter((problem) => typeof problem === 'string')
  }

  async #campaign(): Promise<undefined> {
    if (this.#closing !== undefined) return undefined
    await this.#coordinator.campaign({
      stamps: this.#context.stamps,
      isEligible: () => this.#closing === undefined && this.#claim.isConnected,
      elected: (term) => this.#write(term),
      notified: ({ applied, changes }) => {
        this.#queue.applied(applied)
        this.#realtime?.deliver(changes)
      },
      awaitsNotices: () => this.#queue.isWaiting || (this.#realtime?.clients ?? 0) > 0,
      lost: (loss) => this.#recovery.start(loss),
    })
    // Waiting work is delivered before the probe, so a start on the wrong store fails before it listens.
    if (this.#coordinator.isWriter) await this.#queue.isCurrent().catch(() => {})
    return undefined
  }

  #write(term: Term): void {
    if (this.#closing !== undefined) return
    const { groups, stamps, stats } = this.#context
    const isShared = this.#coordinator.sharedId !== undefined
    const writer = new Writer(term, {
      nsqd: this.#nsqd,
      login: this.#login,
      options: this.#options,
      groups,
      queue: this.#queue,
      ownership: this.#ownership,
      stamps,
      outage: this.#outage,
      stats,
      // The subscribers of other processes are not known here.
      isSubscribed:
        this.#options.realtimeAddress === ''
          ? undefined
          : (feed) => isShared || this.#realtime?.hasSubscribers(feed) === true,
      isShared,
      logger: this.#logger,
    })
    this.#writers.add(writer)
    void term.ended.then(() => writer.close()).then(() => this.#writers.delete(writer))
  }

  #leave(reason: string, stop: (() => void) | undefined): void {
    this.#logger.fatal(reason)
    if (stop === undefined) void this.close()
    else stop()
  }

  async #shutDown(): Promise<void> {
    clearInterval(this.#warming)
    // 1. Stop accepting requests. Current ones still need the queue.
    if (this.#http !== undefined) this.#logger.info(`HTTP: closing ${this.httpAddress}`)
    await Promise.all([this.#http?.close(), this.#realtime?.close()])
    // 2. Stop consuming. In-flight messages still need the store, and publish their jobs.
    await Promise.all([...this.#writers].map((writer) => writer.close()))
    await Promise.all([this.#queue.close(), this.#claim.close(), this.#recovery.close()])
    this.#outage.close()
    // 3. Let another process take over, and close the store.
    await this.#coordinator.close()
  }
}
