import { Consumer, type Message, ProducerPool, ServerError } from '@tsq/client'
import type { Logger } from '@tsq/daemon'
import { stringifyJson } from '@tsq/daemon/json'

import {
  type Command,
  type Job,
  PRIORITIES,
  type Priority,
  priorityOf,
  type Wish,
} from '../commands/command.ts'
import { Stamps, timeOfId } from '../activity/ids.ts'
import type { Figures } from '../figures.ts'
import { parseCommand, parseJob } from './messages.ts'
import { Outage } from './outage.ts'
import { RECONNECTING } from './reconnecting.ts'
import { type Next, Worker } from './worker.ts'
import type { FanOut } from '../timelines/fan-out.ts'
import type { Store } from '../store/store.ts'
import type { Update } from '../timelines/updates.ts'

/** Whether feeds themselves use a topic of this name. */
export function isOwnTopic(prefix: string, topic: string): boolean {
  return ['activities', 'fanout', 'processes'].some((own) => topic.startsWith(`${prefix}.${own}`))
}

export interface QueueOptions {
  /** `host:port` of each nsqd. */
  readonly nsqd: readonly string[]
  /** What the names of topics begin with. */
  readonly topicPrefix: string
  readonly store: Store
  readonly fanOut: FanOut
  readonly figures: Figures
  readonly logger: Logger
}

/** How long a command that nsqd has may take before it is answered without its effect. */
const APPLIED_WITHIN_MS = 5_000
/** How long a request waits for an nsqd that is away. Clients of Stream wait for 10 s. */
const NSQD_WITHIN_MS = 5_000
/** How long a message waits when the store can't write. */
const STORE_PAUSE_MS = 1_000
/** How long no messages are taken at most when they fail one after another. */
const LONGEST_PAUSE_MS = 5_000
/** A command that is so old comes from the topic's history. More like it may come for so long. */
const LATE_MS = 86_400_000
const LATE_FOR_MS = 3_600_000
/** Updates in one message to nsqd. */
const TOLD_AT_ONCE = 1_000
const COMMANDS_IN_FLIGHT = 2_000
const JOBS_IN_FLIGHT = 200

/**
 * The topics between what applications ask for and what stands in feeds. A command is safe once nsqd has it. Its message is finished
 * once the store has written it, and so is that of each job.
 */
export class Queue implements AsyncDisposable {
  readonly #options: QueueOptions
  readonly #stamps = new Stamps()
  readonly #producer: ProducerPool
  readonly #worker: Worker
  readonly #outage: Outage
  readonly #commandTopic: string
  /** Called when the command of this stamp is in the store. */
  readonly #onApplied = new Map<string, () => void>()
  /** When the last command was applied that was given long before. */
  #lastLateMs = -Infinity
  #consumers: Consumer[] = []
  #closing: Promise<void> | undefined

  constructor(options: QueueOptions) {
    const { nsqd, topicPrefix, store, fanOut, figures, logger } = options
    this.#options = options
    this.#outage = new Outage(logger)
    this.#commandTopic = `${topicPrefix}.activities`
    this.#producer = new ProducerPool({
      ...RECONNECTING,
      nsqd,
      logger,
      queueTimeoutMs: NSQD_WITHIN_MS,
    })
    this.#worker = new Worker(store, fanOut, (next) => this.#publishNext(next), figures)
  }

  /** Begins to do what is in the topics. */
  start(): void {
    this.#consume(this.#commandTopic, 'apply', COMMANDS_IN_FLIGHT, (body) => {
      const command = parseCommand(body)
      return async () => {
        await this.#worker.command(command)
        const givenMs = timeOfId(command.at) / 1_000
        if (givenMs < Date.now() - LATE_MS) this.#lastLateMs = performance.now()
        this.#onApplied.get(command.at)?.()
      }
    })
    for (const priority of PRIORITIES) {
      const figures = this.#options.figures.fanOut[priority]
      this.#consume(this.#jobTopic(priority), 'write', JOBS_IN_FLIGHT, (body, publishedAt) => {
        const job = parseJob(body)
        return async () => {
          await this.#worker.job(job)
          figures.lagMs = Math.max(0, Date.now() - publishedAt.getTime())
        }
      })
    }
  }

  /**
   * Resolves when nsqd has the commands. As a rule they are applied by then too, so that who asks next sees them; followers may see
   * them later.
   */
  async give(wishes: readonly Wish[]): Promise<void> {
    if (wishes.length === 0) return
    const commands = wishes.map((wish): Command => ({ v: 1, at: this.#stamps.next(), ...wish }))
    const applied = this.#whenApplied(commands)
    try {
      await this.#publish(this.#commandTopic, commands)
      await applied.promise
    } finally {
      applied.forget()
    }
  }

  /** Whether a topic seems to begin anew, so that commands of any age may come. */
  get isCatchingUp(): boolean {
    return performance.now() - this.#lastLateMs < LATE_FOR_MS
  }

  /** Runs something while no command or job changes the store. */
  alone(run: () => Promise<readonly Job[]>): Promise<void> {
    return this.#worker.alone(run)
  }

  /** Messages in hand are done, the others stay in nsqd. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    // 1. No more messages come, and those in hand are finished. What follows from them is published.
    await Promise.all(this.#consumers.map((consumer) => consumer.close()))
    // 2. Nobody publishes any more.
    await this.#producer.close()
    this.#outage.close()
  }

  #jobTopic(priority: Priority): string {
    return `${this.#options.topicPrefix}.fanout.${priority}`
  }

  async #publishNext({ jobs, updates }: Next): Promise<void> {
    await Promise.all([
      ...PRIORITIES.map(async (priority) => {
        const some = jobs.filter((job) => priorityOf(job) === priority)
        if (some.length > 0) await this.#publish(this.#jobTopic(priority), some)
      }),
      ...updates.map(([topic, some]) => this.#tell(topic, some)),
    ])
  }

  /** A topic that refuses what it is told holds nobody up. */
  async #tell(topic: string, updates: readonly Update[]): Promise<void> {
    try {
      for (let at = 0; at < updates.length; at += TOLD_AT_ONCE) {
        await this.#publish(topic, updates.slice(at, at + TOLD_AT_ONCE))
      }
    } catch (error) {
      if (!(error instanceof ServerError)) throw error
      this.#options.logger.warn(`FEEDS: ${topic} does not take updates - ${error.serverText}`)
    }
  }

  #publish(topic: string, messages: readonly object[]): Promise<void> {
    return this.#producer.publishMany(
      topic,
      messages.map((message) => stringifyJson(message)),
    )
  }

  #whenApplied(commands: readonly Command[]): { promise: Promise<void>; forget: () => void } {
    let left = commands.length
    let timer: NodeJS.Timeout | undefined
    const promise = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, APPLIED_WITHIN_MS)
      for (const { at } of commands) {
        this.#onApplied.set(at, () => {
          if (--left === 0) resolve()
        })
      }
    })
    const forget = (): void => {
      clearTimeout(timer)
      for (const { at } of commands) this.#onApplied.delete(at)
    }
    return { promise, forget }
  }

  #consume(
    topic: string,
    channel: string,
    maxInFlight: number,
    read: (body: string, publishedAt: Date) => () => Promise<void>,
  ): void {
    const { nsqd, logger } = this.#options
    const consumer = new Consumer({
      ...RECONNECTING,
      topic,
      channel,
      nsqd,
      maxInFlight,
      maxBackoffMs: LONGEST_PAUSE_MS,
      logger,
    })
    consumer.run(async (message) => {
      // What can't be understood fails, and is a dead letter in the end.
      const run = read(message.text(), message.publishedAt)
      await this.#orLater(message, run)
    })
    this.#consumers.push(consumer)
  }

  /** What the store or nsqd can't take now comes again. That is no fault of the message. */
  async #orLater(message: Message, run: () => Promise<void>): Promise<void> {
    try {
      await run()
    } catch (error) {
      this.#outage.failed(error)
      this.#options.figures.postponed++
      message.requeue(STORE_PAUSE_MS, { counts: false, backoff: true })
    }
  }
}
