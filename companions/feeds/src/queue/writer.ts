import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, type Message, type ProducerOptions, ServerError } from '@tsq/client'
import { type Logger, StartupError } from '@tsq/daemon'
import { withLimitHint } from '@tsq/protocol'

import { type Stamps, timeOfId } from '../activity/ids.ts'
import type { Term } from '../cluster/coordinator.ts'
import { type Job, type Owner, PRIORITIES, type Priority, priorityOf } from '../commands/command.ts'
import type { FeedId } from '../feed-id.ts'
import type { Stats } from '../stats.ts'
import type { Groups } from '../groups.ts'
import type { FeedsOptions } from '../options.ts'
import { Cleaner } from '../timelines/cleaner.ts'
import { FanOut } from '../timelines/fan-out.ts'
import { OldestRemover } from '../timelines/oldest-remover.ts'
import type { FeedChange, Update } from '../timelines/updates.ts'
import { parseCommand, parseJob } from './messages.ts'
import type { Outage } from './outage.ts'
import { type Ownership, withOwner } from './ownership.ts'
import { isProbe, ProbeGate } from './probes.ts'
import { commandTopic, type Queue } from './queue.ts'
import { FAILING_OVER, RECONNECTING } from './reconnecting.ts'
import { type BatchResult, Worker } from './worker.ts'

export interface WriterContext {
  /** `host:port` of each nsqd. */
  readonly nsqd: readonly string[]
  readonly login: Pick<ProducerOptions, 'authSecret' | 'tls'>
  readonly options: FeedsOptions
  readonly groups: Groups
  readonly queue: Queue
  readonly ownership: Ownership
  readonly stamps: Stamps
  readonly outage: Outage
  readonly stats: Stats
  /** Whether a feed may have realtime subscribers; undefined if realtime is off. */
  readonly isSubscribed: ((feed: FeedId) => boolean) | undefined
  /** Whether other processes can take over. */
  readonly isShared: boolean
  readonly logger: Logger
}

/** How long a message waits when the store cannot write. */
const REQUEUE_DELAY_MS = 1_000
/** The longest backoff when messages fail one after another. */
const MAX_BACKOFF_MS = 5_000
/** A command this old comes from the topic's history. More like it may follow for `LATE_FOR_MS`. */
const LATE_MS = 86_400_000
const LATE_FOR_MS = 3_600_000
/** Shorter than the consumers' `closeTimeoutMs`, after which a message in the worker's queue would cost an attempt. */
const DRAIN_TIMEOUT_MS = 20_000
const UPDATES_PER_PUBLISH = 1_000
const COMMANDS_IN_FLIGHT = 2_000
const JOBS_IN_FLIGHT = 200
/** Between two cleaning steps, and between two passes over the store. */
const CLEANING_PAUSE_MS = 1_000
const PASS_INTERVAL_MS = 3_600_000

/** Consumes commands and jobs for one term, and cleans the store. A message is finished once the store has its effect. */
export class Writer {
  readonly #context: WriterContext
  readonly #term: Term
  readonly #worker: Worker
  readonly #consumers: Consumer[] = []
  /** When a command from the topic's history was last applied. */
  #lastLateMs = -Infinity
  #lastRequeueMs = -Infinity
  #cleaning: NodeJS.Timeout | undefined
  #closing: Promise<unknown> | undefined

  constructor(term: Term, context: WriterContext) {
    const { options, groups, stats, isSubscribed } = context
    this.#context = context
    this.#term = term
    const fanOut = new FanOut(term.store, options, groups)
    if (groups.updates.length > 0 || isSubscribed !== undefined) {
      fanOut.watch((feed) => groups.of(feed).updates !== undefined || isSubscribed?.(feed) === true)
    }
    this.#worker = new Worker(term.store, fanOut, (next) => this.#publish(next), stats)
    this.#consumeCommands()
    for (const priority of PRIORITIES) this.#consumeJobs(priority)
    const cleaner = new Cleaner(term.store, options)
    this.#clean(cleaner, new OldestRemover(term.store, options.postedEntries), CLEANING_PAUSE_MS)
  }

  /** Completes or requeues the messages in flight. The others stay in nsqd. */
  async close(): Promise<void> {
    clearTimeout(this.#cleaning)
    this.#closing ??= Promise.all(this.#consumers.map((one) => one.close()))
    const abandon = (): void => this.#worker.abandon(new Error('the writer is closing'))
    const timer = setTimeout(abandon, DRAIN_TIMEOUT_MS)
    await this.#closing
    clearTimeout(timer)
    // The next writer must get the requeued commands before any probe.
    const delayMs = this.#lastRequeueMs + REQUEUE_DELAY_MS - performance.now()
    if (delayMs > 0) await sleep(delayMs)
    for (const priority of PRIORITIES) this.#context.stats.fanOut[priority].lag.forgetPostponed()
  }

  #consumeCommands(): void {
    const { options, stamps } = this.#context
    const gate = new ProbeGate((applied) => {
      // A failure ends the term, which is logged, and the request times out.
      this.#term.announce({ applied, changes: [] }).catch(() => {})
    })
    this.#consume(commandTopic(options.topicPrefix), 'apply', COMMANDS_IN_FLIGHT, (body) => {
      const command = parseCommand(body)
      stamps.observe(command.at)
      if (isProbe(command)) return async () => gate.probe(command.at)
      return async () => {
        await gate.track(command.at, () =>
          this.#ifOwn(command, () => this.#worker.command(command)),
        )
        const issuedMs = timeOfId(command.at) / 1_000
        if (issuedMs < Date.now() - LATE_MS) this.#lastLateMs = performance.now()
      }
    })
  }

  #consumeJobs(priority: Priority): void {
    const stats = this.#context.stats.fanOut[priority]
    this.#consume(this.#jobTopic(priority), 'write', JOBS_IN_FLIGHT, (body, publishedAt) => {
      const job = parseJob(body)
      return () => this.#ifOwn(job, () => stats.lag.track(publishedAt, this.#worker.job(job)))
    })
  }

  /** @throws {StartupError} for the work of another store. The process is then stopping. */
  async #ifOwn(work: Owner, run: () => Promise<void>): Promise<void> {
    const { ownership } = this.#context
    if (!ownership.accepts(work)) await ownership.check(work.store!)
    await run()
  }

  #jobTopic(priority: Priority): string {
    return `${this.#context.options.topicPrefix}.fanout.${priority}`
  }

  async #publish({ applied, jobs, updates }: BatchResult): Promise<void> {
    const { queue, ownership, isSubscribed } = this.#context
    await Promise.all([
      ...PRIORITIES.map(async (priority) => {
        const some = jobs
          .filter((job) => priorityOf(job) === priority)
          .map((job) => withOwner(job, { store: ownership.id }))
        if (some.length > 0) await queue.publish(this.#jobTopic(priority), some)
      }),
      this.#publishUpdates(updates),
    ])
    const changes =
      isSubscribed === undefined ? [] : updates.filter(({ feed }) => isSubscribed(feed))
    if (applied.length + changes.length > 0) await this.#term.announce({ applied, changes })
  }

  /** A topic that refuses updates does not block fan-out. */
  async #publishUpdates(changes: readonly FeedChange[]): Promise<void> {
    const { groups, queue, logger } = this.#context
    for (const topic of new Set(groups.updates)) {
      const updates = changes
        .filter(({ feed }) => groups.of(feed).updates === topic)
        .map((one): Update => ({ feed: one.feed, new: one.new, deleted: one.deleted }))
      try {
        for (let at = 0; at < updates.length; at += UPDATES_PER_PUBLISH) {
          await queue.publish(topic, updates.slice(at, at + UPDATES_PER_PUBLISH))
        }
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        logger.warn(
          `FEEDS: failed to publish updates to ${topic} - ${withLimitHint(error.serverText)}`,
        )
      }
    }
  }

  #consume(
    topic: string,
    channel: string,
    maxInFlight: number,
    read: (body: string, publishedAt: Date) => () => Promise<void>,
  ): void {
    const { nsqd, login, isShared, logger } = this.#context
    const consumer = new Consumer({
      ...(isShared ? FAILING_OVER : RECONNECTING),
      topic,
      channel,
      nsqd,
      ...login,
      maxInFlight,
      // Messages wait in the worker's queue, behind a slow store or more urgent work.
      autoTouch: true,
      maxBackoffMs: MAX_BACKOFF_MS,
      logger,
    })
    consumer.run(async (message) => {
      // An invalid message throws here, which counts as an attempt.
      const run = read(message.text(), message.publishedAt)
      await this.#runOrRequeue(message, run)
    })
    this.#consumers.push(consumer)
  }

  /** A failure of the store or nsqd is not the message's fault, so it does not count as an attempt. */
  async #runOrRequeue(message: Message, run: () => Promise<void>): Promise<void> {
    try {
      await run()
    } catch (error) {
      this.#context.stats.postponed++
      if (this.#closing !== undefined) {
        // After the term has ended, the next writer gets the message.
        message.requeue(0, { counts: false, backoff: true })
        return
      }
      if (!(error instanceof StartupError)) this.#context.outage.failed(error)
      this.#lastRequeueMs = performance.now()
      message.requeue(REQUEUE_DELAY_MS, { counts: false, backoff: true })
    }
  }

  #clean(cleaner: Cleaner, remover: OldestRemover, pauseMs: number): void {
    this.#cleaning = setTimeout(() => {
      let isEnd = true
      const step = async (): Promise<readonly Job[]> => {
        // Tombstones are needed while older commands may still arrive.
        if (performance.now() - this.#lastLateMs < LATE_FOR_MS) return []
        isEnd = await cleaner.step()
        return remover.step()
      }
      this.#worker
        .runExclusive(step)
        .catch((error: unknown) => {
          if (this.#closing !== undefined) return
          this.#context.logger.error('FEEDS: cleaning failed', { err: error })
        })
        .finally(() => {
          if (this.#closing !== undefined) return
          this.#clean(cleaner, remover, isEnd ? PASS_INTERVAL_MS : CLEANING_PAUSE_MS)
        })
    }, pauseMs).unref()
  }
}
