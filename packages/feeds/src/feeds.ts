import { setTimeout as sleep } from 'node:timers/promises'

import {
  ConnectionMemory,
  HttpServer,
  type Logger,
  readTextFile,
  silentLogger,
  StartupError,
  withDefaults,
} from '@tsq/daemon'

import type { Job } from './commands/command.ts'
import { Cleaner } from './timelines/cleaner.ts'
import { FanOut } from './timelines/fan-out.ts'
import { Groups } from './groups.ts'
import { parseSecrets } from './http/access.ts'
import { feedsRoutes } from './http/routes.ts'
import { type FeedsOptions, feedsOptions } from './options.ts'
import { Figures, metricsOf } from './figures.ts'
import { Claim } from './queue/claim.ts'
import { isOwnTopic, Queue } from './queue/queue.ts'
import { Visits } from './queue/visits.ts'
import { RankedFeeds } from './rank/ranked-feeds.ts'
import { KeptReads } from './store/kept.ts'
import { ObservedStore } from './store/observed.ts'
import { keptBytes, openStore } from './store/open.ts'
import type { Store } from './store/store.ts'
import { OldestRemover } from './timelines/oldest.ts'
import { PulledFeeds } from './timelines/pulled.ts'
import { VERSION_TEXT } from './version.ts'

const DEFAULT_NSQD = '127.0.0.1:4150'
/** Between two steps, and between the end of the store and its beginning. */
const CLEANING_PAUSE_MS = 1_000
const PAUSE_AFTER_ALL_MS = 3_600_000
/** How long the start waits for an nsqd that is away. Without one feeds can be read. */
const NSQD_WITHIN_MS = 1_000

/**
 * Feeds that are served over HTTP, and kept up to date through nsqd.
 *
 * ```ts
 * await using feeds = await Feeds.start({ httpAddress: '127.0.0.1:0', dataPath: 'data' })
 * ```
 */
export class Feeds implements AsyncDisposable {
  readonly #logger: Logger
  readonly #store: Store
  readonly #kept: KeptReads
  readonly #claim: Claim
  readonly #queue: Queue
  readonly #groups: Groups
  readonly #ranked: RankedFeeds
  readonly #pulled: PulledFeeds
  readonly #figures = new Figures()
  #warming: NodeJS.Timeout | undefined
  #http: HttpServer | undefined
  #cleaning: NodeJS.Timeout | undefined
  #closing: Promise<void> | undefined

  /**
   * Opens the store and starts listening. If it fails, everything opened so far is closed again.
   *
   * @param stop is called if another process turns out to have the same topics later on. By default they are closed.
   * @throws {StartupError} with a sentence for the operator: options, data path, address, or topics that another process has.
   */
  static async start(
    given: Partial<FeedsOptions> = {},
    logger: Logger = silentLogger(),
    stop?: () => void,
  ): Promise<Feeds> {
    const options = withDefaults(feedsOptions, given)
    const { groups, topicPrefix } = options
    const own = new Groups(groups).updates.find((topic) => isOwnTopic(topicPrefix, topic))
    if (own !== undefined) {
      throw new StartupError(`updates can't go to ${own}, which feeds use themselves`)
    }
    const store = await openStore(options)
    const feeds = new Feeds(options, store, logger)
    const { settled, lost } = feeds.#claim
    try {
      const error = await Promise.race([settled, lost, sleep(NSQD_WITHIN_MS)])
      if (error !== undefined) throw error
      await feeds.#listen(options)
    } catch (error) {
      await feeds.close()
      throw error
    }
    void settled.then(() => feeds.#work(options))
    void lost.then(({ message }) => feeds.#leave(message, stop))
    return feeds
  }

  private constructor(options: FeedsOptions, store: Store, logger: Logger) {
    const { nsqdTcpAddresses: named, topicPrefix } = options
    const nsqd = named.length === 0 ? [DEFAULT_NSQD] : named
    this.#logger = logger
    this.#groups = new Groups(options.groups)
    const { rankings } = this.#groups
    const observed = new ObservedStore(store)
    this.#store = observed
    this.#kept = new KeptReads(store, keptBytes(options))
    this.#pulled = new PulledFeeds(this.#store, options.timelineEntries)
    this.#ranked = new RankedFeeds({
      store: this.#store,
      pulled: this.#pulled,
      rankings,
      nowMs: Date.now,
      granularityMs: options.rankGranularityMs,
      sessionMs: options.rankSessionMs,
      mostSessions: options.maxRankSessions,
      mostActivities: options.rankedActivities,
    })
    observed.tell(this.#kept, this.#pulled)
    if (rankings.size > 0) observed.tell(this.#ranked)
    this.#claim = new Claim({ nsqd, topicPrefix, logger })
    this.#queue = new Queue({
      nsqd,
      topicPrefix,
      store: this.#store,
      fanOut: new FanOut(this.#store, options, this.#groups),
      figures: this.#figures,
      logger,
    })
    logger.info(VERSION_TEXT)
  }

  async #listen(options: FeedsOptions): Promise<void> {
    const { apiSecretFile: file, httpAddress: address, connectionBytes } = options
    const secrets = parseSecrets(file === '' ? '' : readTextFile(file))
    const logger = this.#logger
    const context = {
      store: this.#kept,
      pulled: this.#pulled,
      visits: new Visits((feed) => this.#queue.give([{ op: 'visit', feed }])),
      figures: this.#figures,
      queue: this.#queue,
      groups: this.#groups,
      ranked: this.#ranked,
      limits: options,
      secrets,
      logger,
    }
    const metrics = metricsOf({
      figures: this.#figures,
      missing: () => this.#ranked.missing,
      rankedActivities: () => this.#ranked.activities,
    })
    this.#http = await HttpServer.start({
      address,
      routes: [...feedsRoutes(context), metrics.route()],
      logger,
      memory: new ConnectionMemory(connectionBytes),
    })
    const { rankGranularityMs: granularityMs } = options
    if (granularityMs > 0 && this.#groups.rankings.size > 0) {
      this.#warming = setInterval(() => this.#ranked.warm(), granularityMs / 2).unref()
    }
    logger.info(`HTTP: listening on ${this.httpAddress}`)
  }

  #leave(reason: string, stop: (() => void) | undefined): void {
    this.#logger.fatal(reason)
    if (stop === undefined) void this.close()
    else stop()
  }

  /** Does what is in the topics, and cleans up. */
  #work({ activeDays, postedEntries }: FeedsOptions): void {
    if (this.#closing !== undefined) return
    this.#queue.start()
    const cleaner = new Cleaner(this.#store, { activeDays })
    this.#clean(cleaner, new OldestRemover(this.#store, postedEntries), CLEANING_PAUSE_MS)
  }

  #clean(cleaner: Cleaner, remover: OldestRemover, pauseMs: number): void {
    this.#cleaning = setTimeout(() => {
      let isEnd = true
      const step = async (): Promise<readonly Job[]> => {
        // What says that something is gone is needed as long as earlier commands may come.
        if (this.#queue.isCatchingUp) return []
        isEnd = await cleaner.step()
        return remover.step()
      }
      this.#queue
        .alone(step)
        .catch((error: unknown) => this.#logger.error('FEEDS: cleaning failed', { err: error }))
        .finally(() => {
          if (this.#closing !== undefined) return
          this.#clean(cleaner, remover, isEnd ? PAUSE_AFTER_ALL_MS : CLEANING_PAUSE_MS)
        })
    }, pauseMs).unref()
  }

  /** `host:port` or a path, as bound. */
  get httpAddress(): string {
    return this.#http?.address ?? ''
  }

  /** Answers requests under way, finishes messages in hand, and closes the store. One promise for every caller. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    clearInterval(this.#warming)
    clearTimeout(this.#cleaning)
    // 1. No more requests come. Those under way still need the queue.
    if (this.#http !== undefined) this.#logger.info(`HTTP: closing ${this.httpAddress}`)
    await this.#http?.close()
    // 2. No more messages come. Those in hand still need the store.
    await this.#queue.close()
    await this.#claim.close()
    // 3. Nobody uses the store any more.
    await this.#store.close()
  }
}
