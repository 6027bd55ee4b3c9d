// The relay's loop: select the oldest rows, publish them, delete them. See docs/dev/jobs.md#the-outbox.

import { setTimeout as sleep } from 'node:timers/promises'

import type { Logger, ProducerPool } from '@tsq/client'
import { formatDuration } from '@tsq/protocol'

import { type Access, accessTo } from '../sql/access.ts'
import { type BatchResult, publishBatch } from './batch.ts'
import { ineffective, OutboxDatabaseError } from '../sql/database-error.ts'
import { OutboxSession } from '../sql/session.ts'
import { type Backlog, BATCH_ROWS, type Filter, OutboxTable, type Row } from '../sql/table.ts'
import { Limits } from './limits.ts'
import type { TopicFacts } from './row-order.ts'
import { mayHaveLaterSuccessor, supersedes } from './superseding.ts'
import type { TopicCheck } from './topic-check.ts'

/** How often a standby tries the lock, the lag is measured, and a failed step or topic is retried. */
const TICK_MS = 1_000
/** The pause after a partial batch, in which the next one collects rows. */
const GATHER_MS = 5
/** nsqd closes the connection after each refusal, which is no reason to hand over. */
const RECONNECT_GRACE_MS = 2_000
const REPEAT_LOG_MS = 60_000
/** As long as a frozen relay keeps its lock. */
const ABANDONED_MS = 10_000
/** After this wait for PostgreSQL the relay is not ready, although its statement has not timed out yet. */
const UNRESPONSIVE_MS = 5_000
/** Each refusal costs the other topics a reconnect, so a batch retries only so many refused topics. */
const RETRIED_TOPICS = 4
/** How long close() waits for nsqd, and then for PostgreSQL. */
const CLOSE_STEP_MS = 5_000

const UNKNOWN: Backlog = { lagSeconds: NaN, failed: NaN }

export const PRODUCER_DEFAULTS = {
  // How long a batch waits for a connection before a standby gets its turn, and the longest pause between attempts.
  queueTimeoutMs: 5_000,
  reconnectMaxMs: 2_000,
  // Before its queue is declared, a topic would deliver a cancellation as a job.
  declaredOnly: 'jobs',
  // Until its topic has an order, consumers would get a key's rows in any order.
  checkKeys: true,
} as const
/**
 * A pool without nodes polls nsqlookupd faster only while a publish waits, but a relay without an nsqd publishes nothing. So this
 * interval limits how long it stands by after a node has registered.
 */
export const POOL_DEFAULTS = { lookupdPollIntervalMs: 5_000 } as const

export interface RelaySettings {
  readonly postgresUrl: string
  readonly table: string
  readonly pollIntervalMs: number
  readonly maxMessageBytes: number
}

export interface RelayContext {
  readonly options: RelaySettings
  readonly producer: Pick<ProducerPool, 'publish'> & Pick<TopicFacts, 'isPartitioned'>
  readonly isConnected: () => boolean
  readonly topicCheck: TopicCheck
  readonly logger: Logger
}

export class Relay {
  /** Whether this relay holds the lock. */
  isActive = false
  publishedCount = 0
  /** The topics whose last publish failed, and when. Their rows wait; those of other topics pass. */
  readonly refusedAt = new Map<string, number>()
  readonly #context: RelayContext
  readonly #stopping = new AbortController()
  readonly #abandoning = new AbortController()
  #backlog = UNKNOWN
  /** When the measurement began that is still running. */
  #measuringSince = Infinity
  #nsqdSeenAt = -Infinity
  #limits = new Limits()
  #topicTriedAt = -Infinity
  /** The last row at the time when superseded jobs were last deleted. */
  #prunedThrough = -1n
  #session!: OutboxSession
  #table!: OutboxTable
  /** Undefined until it has been checked. */
  #access: Access | undefined
  /** The oldest row while standing by, and when it became that. */
  #oldestSeen: { readonly seq: string; readonly at: number } | undefined
  #loops: Promise<unknown> = Promise.resolve()
  /** The last batch, until the tables reflect it. Publishing it again after an outage could outlast `dedupe_for`. */
  #unrecorded: BatchResult | undefined
  /** The loops whose last step failed. */
  readonly #failing = new Set<string>()
  readonly #loggedAt = new Map<string, number>()

  /** An unreachable database is retried. @throws {OutboxDatabaseError} for a wrong login, table or privilege. */
  static async start(context: RelayContext): Promise<Relay> {
    const relay = new Relay(context)
    const { postgresUrl: url, table } = context.options
    relay.#session = await OutboxSession.open({
      url,
      table,
      warn: (text) => context.logger.warn(`--postgres-url: ${text}`),
      onLock: (isLocked) => relay.#setActive(isLocked),
    })
    relay.#table = new OutboxTable(relay.#session, table)
    try {
      await relay.#table.oldest(relay.#filter([])).catch((error: OutboxDatabaseError) => {
        if (!error.isBadData) throw error
      })
      await relay.#measure()
    } catch (error) {
      // A relay that may read but not delete waits for its grant or policy, and is not ready.
      const mustWait = relay.#access?.keeps !== undefined
      if (error instanceof OutboxDatabaseError && error.isPermanent && !mustWait) {
        await relay.close()
        throw error
      }
      relay.#failing.add('measure')
    }
    relay.#loops = Promise.all([
      relay.#repeat('relay', () => relay.#step()),
      relay.#repeat('measure', () => relay.#measure()),
    ])
    return relay
  }

  private constructor(context: RelayContext) {
    this.#context = context
  }

  /** NaN while PostgreSQL cannot be read. */
  get backlog(): Backlog {
    return this.#isUnresponsive() ? UNKNOWN : this.#backlog
  }

  /** A standby is ready if it could take over. The reason is public, so it has no details. */
  whyNotReady(): string | undefined {
    if (this.#failing.size > 0) return 'PostgreSQL is failing'
    if (this.#isUnresponsive()) return 'PostgreSQL is not responding'
    if (this.#access?.hides !== undefined) return 'row-level security hides rows'
    if (!this.#hasNsqd()) return 'no nsqd is connected'
    return this.refusedAt.size > 0 ? 'nsqd refuses a topic' : undefined
  }

  /** Waits for the publishes in flight and deletes their rows, so that a restart repeats none. It takes at most 15 s. */
  async close(): Promise<void> {
    this.#stopping.abort()
    const forNsqd = setTimeout(() => {
      this.warn('closing takes too long; the next relay publishes the rows that are left again')
      this.#abandoning.abort()
    }, CLOSE_STEP_MS)
    const forPostgres = setTimeout(() => void this.#session.disconnect(), 2 * CLOSE_STEP_MS)
    try {
      await this.#loops
      await this.#session[Symbol.asyncDispose]()
    } finally {
      clearTimeout(forNsqd)
      clearTimeout(forPostgres)
    }
  }

  warn(text: string): void {
    const now = performance.now()
    for (const [old, at] of this.#loggedAt) {
      if (now - at < REPEAT_LOG_MS) break
      this.#loggedAt.delete(old)
    }
    if (this.#loggedAt.has(text)) return
    this.#loggedAt.set(text, now)
    this.#context.logger.warn(text)
  }

  /** @param step returns how long to pause. */
  async #repeat(name: string, step: () => Promise<number>): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      let pauseMs = TICK_MS
      try {
        pauseMs = await step()
        if (this.#failing.delete(name) && this.#failing.size === 0)
          this.#context.logger.info('PostgreSQL works again')
      } catch (error) {
        if (!(error instanceof OutboxDatabaseError)) throw error
        this.#failing.add(name)
        this.warn(`${error.message}; retrying`)
      }
      if (pauseMs > 0) await sleep(pauseMs, undefined, { signal }).catch(() => {})
    }
  }

  /** Runs beside the batches, so that the lag grows and the session stays alive while a publish waits. */
  async #measure(): Promise<number> {
    this.#context.topicCheck.expire()
    this.#hasNsqd()
    this.#measuringSince = performance.now()
    try {
      await this.#session.checkLock()
      await this.#table.expectWritable()
      const backlog = await this.#table.backlog()
      const { hides, keeps } = (this.#access = await accessTo(this.#session, this.#table.name))
      if (keeps !== undefined) throw ineffective(keeps, this.#table.name)
      // The rows that can be read are still published.
      if (hides !== undefined) this.warn(hides)
      this.#backlog = hides === undefined ? backlog : { ...backlog, lagSeconds: NaN }
    } catch (error) {
      this.#backlog = UNKNOWN
      throw error
    } finally {
      this.#measuringSince = Infinity
    }
    return TICK_MS
  }

  async #step(): Promise<number> {
    const { options, producer } = this.#context
    await this.#record()
    const canDelete = this.#access !== undefined && this.#access.keeps === undefined
    if (!this.#hasNsqd() || !canDelete) {
      // Another relay may be able to.
      if (this.isActive) await this.#session.unlock()
      return Math.min(options.pollIntervalMs, TICK_MS)
    }
    if (!this.isActive) await this.#session.tryLock()
    if (!this.isActive) {
      if (this.#session.hasPooler) await this.#releaseAbandonedLock()
      return TICK_MS
    }

    await this.#tryNextTopic()
    const now = performance.now()
    // The map is in the order of refusal.
    const waiting = [...this.refusedAt]
      .filter(([, at], index) => now - at < TICK_MS || index >= RETRIED_TOPICS)
      .map(([topic]) => topic)
    const { maxMessageBytes } = options
    const rows = await this.#oldest(this.#filter(waiting))
    if (rows === undefined || !this.isActive) return 0
    // This reads the whole table, so it runs once for each backlog and not for each batch.
    if (mayHaveLaterSuccessor(rows) && BigInt(rows.at(-1)!.seq) > this.#prunedThrough) {
      this.#prunedThrough = await this.#table.removeSuperseded()
      return 0
    }
    const result = await publishBatch(producer, rows, {
      maxMessageBytes,
      limits: this.#limits,
      topics: {
        orderPointersOf: (topic) => this.#context.topicCheck.orderPointersOf(topic),
        isPartitioned: (topic) => producer.isPartitioned(topic),
      },
      stopping: this.#stopping.signal,
      abandoning: this.#abandoning.signal,
    })
    this.#report(result, waiting)
    this.#unrecorded = result
    await this.#record()
    if (result.published.length === 0) await this.#session.renew()
    if (rows.length === BATCH_ROWS) return 0
    if (rows.length > 0) return Math.min(GATHER_MS, options.pollIntervalMs)
    // The lock's transaction must not keep a pooler's connection for long.
    return Math.min(options.pollIntervalMs, this.#session.isPooled ? TICK_MS : Infinity)
  }

  /** Topics may allow longer delays than the one that refused. Finding out can cost a reconnect, so one is tried per tick. */
  async #tryNextTopic(): Promise<void> {
    const limits = this.#limits
    if (limits.defaultDelayMs === Infinity || performance.now() - this.#topicTriedAt < TICK_MS)
      return
    this.#topicTriedAt = performance.now()
    limits.expire()
    const topic = await this.#table.untriedTopic(limits)
    if (topic !== undefined) limits.tryTopic(topic)
  }

  /**
   * A session-level lock can stay on a pooler's server connection, if the pooler leaves session mode or does not reset
   * sessions. The lock looks the same while its relay runs, so it counts as abandoned only once the oldest row has
   * stopped changing.
   */
  async #releaseAbandonedLock(): Promise<void> {
    const seq = await this.#table.oldestDue()
    const now = performance.now()
    if (seq === undefined || seq !== this.#oldestSeen?.seq) {
      this.#oldestSeen = seq === undefined ? undefined : { seq, at: now }
    } else if (now - this.#oldestSeen.at >= ABANDONED_MS) {
      this.warn(
        (await this.#session.releaseInherited())
          ? "released a lock that an earlier relay left on the pooler's connection"
          : "the holder of the lock does not publish the oldest row; if no relay is active, recycle the pooler's server connections",
      )
    }
  }

  #filter(exceptTopics: readonly string[]): Filter {
    const maxRowBytes = this.#context.options.maxMessageBytes
    return { maxRowBytes, exceptTopics, limits: this.#limits }
  }

  /** Returns undefined if it had to set rows aside first. */
  async #oldest(filter: Filter): Promise<Row[] | undefined> {
    try {
      return await this.#table.oldest(filter)
    } catch (error) {
      if (!(error instanceof OutboxDatabaseError && error.isBadData)) throw error
      const before = await this.#table.backlog()
      await this.#table.setAsideUnreadable(filter)
      const count = (await this.#table.backlog()).failed - before.failed
      if (count <= 0) throw error
      this.#context.logger.error(
        `set aside ${count} of the rows, which cannot be read: ${error.message}; see "tsq outbox status"`,
      )
      return undefined
    }
  }

  #report(result: BatchResult, waiting: readonly string[]): void {
    const { published, invalid, refused, delayLimits } = result
    for (const [topic, maxDelayMs] of delayLimits) {
      this.warn(
        `rows of ${topic} that are due in more than ${formatDuration(maxDelayMs)}, nsqd's --max-defer-timeout, wait in the outbox until they are within that limit`,
      )
    }
    this.publishedCount += published.length
    for (const { topic } of published) this.#context.topicCheck.add(topic)
    for (const topic of this.refusedAt.keys()) {
      if (!waiting.includes(topic)) this.refusedAt.delete(topic)
    }
    for (const [topic, error] of refused) {
      this.refusedAt.set(topic, performance.now())
      this.warn(`cannot publish to ${topic}: ${error.message}; its rows wait in the outbox`)
    }
    const [first] = invalid
    if (first === undefined) return
    const others = invalid.length > 1 ? ` and ${invalid.length - 1} more` : ''
    this.#context.logger.error(
      `setting aside row ${JSON.stringify(first.row.id)} of ${first.row.topic}${others}: ${first.reason}; see "tsq outbox status"`,
    )
  }

  async #record(): Promise<void> {
    if (this.#unrecorded === undefined) return
    await this.#table.removeEarlier(this.#unrecorded.published.filter(supersedes))
    await this.#table.remove(this.#unrecorded.published)
    await this.#table.setAside(this.#unrecorded.invalid)
    this.#unrecorded = undefined
  }

  #isUnresponsive(): boolean {
    return performance.now() - this.#measuringSince > UNRESPONSIVE_MS
  }

  #hasNsqd(): boolean {
    const now = performance.now()
    if (this.#context.isConnected()) this.#nsqdSeenAt = now
    return now - this.#nsqdSeenAt < RECONNECT_GRACE_MS
  }

  #setActive(isActive: boolean): void {
    this.isActive = isActive
    this.refusedAt.clear()
    this.#limits = new Limits()
    this.#prunedThrough = -1n
    const how = this.#session.isPooled ? ' through a pooler' : ''
    this.#context.logger.info(isActive ? `relaying ${this.#table.name}${how}` : 'standing by')
  }
}
