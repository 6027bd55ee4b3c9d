// After the database has lost writes, the commands that nsqd retains are queued again. Applying a command twice, or
// late, changes nothing, because the later stamp wins.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import {
  Consumer,
  NotSupportedError,
  Producer,
  type ProducerOptions,
  ServerError,
} from '@tsq/client'
import type { Logger } from '@tsq/daemon'

import type { Loss } from '../cluster/coordinator.ts'
import type { Stats } from '../stats.ts'
import { commandTopic } from './queue.ts'
import { RECONNECTING } from './reconnecting.ts'

export interface RecoveryContext {
  /** `host:port` of each nsqd. */
  readonly nsqd: readonly string[]
  readonly login: Pick<ProducerOptions, 'authSecret' | 'tls'>
  readonly topicPrefix: string
  readonly stats: Stats
  readonly logger: Logger
}

/** A command may be older than the write that applied it, and than the fan-out that followed. */
const MARGIN_MS = 60_000
/** The history has ended when a connected nsqd has sent none of it for this long. */
const QUIET_MS = 3_000
const IN_FLIGHT = 200
/** On a copy, the time at which its loss was noticed. */
const HEADER = 'recovery'

interface Period {
  /** A position in the topic. */
  readonly from: string
  readonly untilMs: number
  readonly noticedMs: number
}

export class Recovery {
  readonly #context: RecoveryContext
  readonly #stopping = new AbortController()
  #running: Promise<unknown> = Promise.resolve()

  constructor(context: RecoveryContext) {
    this.#context = context
  }

  /** Reports the loss, and replays in the background. */
  start({ writes, sinceMs, untilMs }: Loss): void {
    const { stats, logger } = this.#context
    stats.lostWrites += writes
    const after = sinceMs === undefined ? '' : `after ${new Date(sinceMs).toISOString()} and `
    logger.error(
      `STORE: the database has lost writes: at least ${writes}, made ${after}up to ${new Date(untilMs).toISOString()}; it was restored, or failed over to a standby that was behind`,
    )
    const from = sinceMs === undefined ? 'beginning' : new Date(sinceMs - MARGIN_MS).toISOString()
    const period = { from, untilMs, noticedMs: Date.now() }
    this.#running = this.#running.then(() => this.#replay(period))
  }

  async close(): Promise<void> {
    this.#stopping.abort()
    await this.#running
  }

  async #replay(period: Period): Promise<void> {
    const { nsqd, topicPrefix, stats, logger } = this.#context
    const { signal } = this.#stopping
    const topic = commandTopic(topicPrefix)
    const before = stats.replayedCommands
    const outcomes = await Promise.allSettled(
      nsqd.map(async (address) => {
        while (!(await this.#requeue(address, period))) signal.throwIfAborted()
      }),
    )
    const failed = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failed === undefined) {
      logger.warn(
        `STORE: queued ${stats.replayedCommands - before} commands again, all that nsqd has from ${period.from} on; it keeps applied commands only if ${topic} has retain_for`,
      )
    } else {
      const reason = signal.aborted ? 'shutting down' : (failed.reason as Error).message
      logger.error(
        `STORE: cannot queue the lost commands again: ${reason}; run "tsq channel seek --keep-unread ${topic} apply ${period.from}"`,
      )
    }
  }

  /** Publishes one nsqd's history again. Returns false if it was interrupted, which deletes the channel. */
  async #requeue(nsqd: string, { from, untilMs, noticedMs }: Period): Promise<boolean> {
    const { login, topicPrefix, stats, logger } = this.#context
    const topic = commandTopic(topicPrefix)
    const channel = `recovery-${randomUUID()}#ephemeral`
    const common = { ...RECONNECTING, nsqd, ...login, logger }
    await using producer = new Producer({ ...common, durable: true })
    await using consumer = new Consumer({ ...common, topic, channel, from, maxInFlight: IN_FLIGHT })
    let activeMs = Infinity
    let publishing = 0
    let isInterrupted = false
    let failure: unknown
    consumer.on('connect', () => (activeMs = performance.now()))
    consumer.on('disconnect', () => (isInterrupted = true))
    consumer.on('error', (error) => {
      if (error instanceof ServerError || error instanceof NotSupportedError) failure ??= error
    })
    consumer.run(async ({ body, headers, publishedAt }) => {
      // Every process that notices the loss makes copies, which must not be copied in turn.
      const isCopy = Number(headers[HEADER]) > untilMs
      if (isCopy || publishedAt.getTime() > noticedMs) return
      publishing++
      try {
        await producer.publish(topic, body, { headers: { [HEADER]: noticedMs } })
        stats.replayedCommands++
      } catch (error) {
        failure ??= error
      }
      publishing--
      activeMs = performance.now()
    })
    for (;;) {
      await sleep(100)
      if (failure !== undefined) throw failure
      if (isInterrupted || this.#stopping.signal.aborted) return false
      if (publishing === 0 && performance.now() - activeMs > QUIET_MS) return true
    }
  }
}
