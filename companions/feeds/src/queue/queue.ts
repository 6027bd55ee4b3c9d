import { Producer, type ProducerOptions, ProducerPool } from '@tsq/client'
import type { Logger } from '@tsq/daemon'

import type { Stamps } from '../activity/ids.ts'
import type { Command, CommandBody, Owner } from '../commands/command.ts'
import { FeedError } from '../feed-error.ts'
import { withOwner } from './ownership.ts'
import { PROBE } from './probes.ts'
import { RECONNECTING } from './reconnecting.ts'

/** Whether the topic name is reserved for the service's own use. */
export function isOwnTopic(prefix: string, topic: string): boolean {
  return ['activities', 'fanout', 'processes'].some((own) => topic.startsWith(`${prefix}.${own}`))
}

export const commandTopic = (prefix: string): string => `${prefix}.activities`

export interface QueueOptions {
  /** `host:port` of each nsqd. */
  readonly nsqd: readonly string[]
  readonly login: Pick<ProducerOptions, 'authSecret' | 'tls'>
  readonly topicPrefix: string
  readonly stamps: Stamps
  readonly owner: () => Promise<Owner>
  /** Whether a command that nsqd has counts as done after the timeout, as long as the store works. */
  readonly acceptsQueued: () => boolean
  readonly logger: Logger
}

/** A command that gets a new stamp unless it has one, as an import does from its own time. */
export type Submitted = CommandBody & { readonly at?: string }

/** How long a request waits for its commands to be applied. Stream's Go client waits for 6 s. */
const APPLY_TIMEOUT_MS = 5_000
/** A request with more commands and target feeds is a batch. */
const MAX_SMALL_REQUEST = 20
/**
 * How long one probe serves all requests. In any process, a write that is answered before it is applied was queued
 * `APPLY_TIMEOUT_MS` earlier, so a more recent probe is behind it.
 */
const PROBE_REUSE_MS = 2_000
/** How long a request waits for a connection to nsqd. */
const NSQD_TIMEOUT_MS = 5_000
/** The same for a probe, if there is another nsqd. */
const PROBE_NSQD_TIMEOUT_MS = 250

/** Publishes commands, and waits until the writer has applied them. A command is durable once nsqd has it. */
export class Queue implements AsyncDisposable {
  readonly #options: QueueOptions
  readonly #producer: ProducerPool
  /** Called when the command with this stamp is in the store. */
  readonly #onApplied = new Map<string, () => void>()
  /** With several nsqd, one producer for each, because a probe must pass through all of them. */
  readonly #probers: readonly Producer[]
  #probe: { readonly sentMs: number; readonly isAnswered: Promise<boolean> } | undefined

  constructor(options: QueueOptions) {
    const { nsqd, login, logger } = options
    this.#options = options
    const common = { ...RECONNECTING, ...login, logger }
    // Durable, so that the topics are synced even on a node that syncs no others.
    this.#producer = new ProducerPool({
      ...common,
      nsqd,
      durable: true,
      queueTimeoutMs: NSQD_TIMEOUT_MS,
    })
    this.#probers = (nsqd.length === 1 ? [] : nsqd).map(
      (one) => new Producer({ ...common, nsqd: one, queueTimeoutMs: PROBE_NSQD_TIMEOUT_MS }),
    )
  }

  /** Waits for the store to have every write that has been answered, also with 503. Returns whether it has. */
  isCurrent(): Promise<boolean> {
    const nowMs = performance.now()
    if (this.#probe === undefined || nowMs - this.#probe.sentMs > PROBE_REUSE_MS) {
      this.#probe = { sentMs: nowMs, isAnswered: this.#sendProbes() }
    }
    return this.#probe.isAnswered
  }

  /** @throws {FeedError} `UnavailableException` unless {@link isCurrent}. */
  async requireCurrent(): Promise<void> {
    if (!(await this.isCurrent())) failUnqueued()
  }

  /**
   * Holds back a batch behind a backlog. Clients retry a 503, and if each retry were queued, the queue could grow faster than it
   * is applied, and never recover.
   *
   * @throws {FeedError} `UnavailableException`
   */
  async admit(bodies: readonly CommandBody[]): Promise<void> {
    if (isBatch(bodies) && !this.#options.acceptsQueued()) await this.requireCurrent()
  }

  /** For commands whose effect the store shows already, and which only prevail over queued ones. A timeout is no failure. */
  async confirm(bodies: readonly Submitted[]): Promise<string[]> {
    const commands = await this.#stamp(bodies)
    await this.#send(commands)
    return commands.map(({ at }) => at)
  }

  /** As {@link confirm}, for a request that finds its records as it wants them. Like a read, it also succeeds without nsqd. */
  async confirmIfPossible(bodies: readonly Submitted[]): Promise<string[]> {
    const commands = await this.#stamp(bodies)
    await this.#send(commands).catch(({ message }: Error) =>
      this.#options.logger.warn(
        `existing records were returned without nsqd, so a queued deletion may still remove them - ${message}`,
      ),
    )
    return commands.map(({ at }) => at)
  }

  /**
   * For commands whose response does not depend on the store.
   *
   * @throws {FeedError} `UnavailableException`
   */
  async submit(bodies: readonly CommandBody[]): Promise<void> {
    await this.admit(bodies)
    const isApplied = await this.#send(await this.#stamp(bodies))
    if (!isApplied && !this.#options.acceptsQueued()) failUnapplied()
  }

  /**
   * Resolves only when the commands are applied, with their stamps. A batch has passed {@link admit} or {@link requireCurrent}.
   *
   * @throws {FeedError} `UnavailableException`
   */
  async apply(bodies: readonly Submitted[]): Promise<string[]> {
    const commands = await this.#stamp(bodies)
    if (!(await this.#send(commands))) failUnapplied()
    return commands.map(({ at }) => at)
  }

  /** Resolves when nsqd has the commands. */
  async enqueue(bodies: readonly CommandBody[]): Promise<void> {
    await this.publish(commandTopic(this.#options.topicPrefix), await this.#stamp(bodies))
  }

  publish(topic: string, messages: readonly object[]): Promise<void> {
    return this.#producer.publishMany(
      topic,
      messages.map((message) => JSON.stringify(message)),
    )
  }

  /** Whether a request waits for its commands to be applied. */
  get isWaiting(): boolean {
    return this.#onApplied.size > 0
  }

  /** Releases the requests that wait for these commands. */
  applied(stamps: readonly string[]): void {
    for (const at of stamps) {
      this.#onApplied.get(at)?.()
      this.#onApplied.delete(at)
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#producer, ...this.#probers].map((one) => one.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #stamp(bodies: readonly Submitted[]): Promise<Command[]> {
    const { stamps, owner } = this.#options
    const commands = bodies.map((body): Command => ({ v: 1, at: stamps.next(), ...body }))
    const fields = await owner()
    return commands.map((command) => withOwner(command, fields))
  }

  /** An nsqd that is down is left out, since writes must go on through the others. */
  async #sendProbes(): Promise<boolean> {
    const { stamps, topicPrefix } = this.#options
    const next = (): Command => ({ v: 1, at: stamps.next(), ...PROBE })
    const outcomes = await Promise.allSettled(
      this.#probers.map((prober) => {
        const probe = next()
        const publish = (): Promise<void> =>
          prober.publish(commandTopic(topicPrefix), JSON.stringify(probe))
        return this.#await([probe], publish)
      }),
    )
    const answers = outcomes.filter((outcome) => outcome.status === 'fulfilled')
    return answers.length === 0 ? this.#send([next()]) : answers.every(({ value }) => value)
  }

  /** Returns whether the commands were applied in time. */
  async #send(commands: readonly Command[]): Promise<boolean> {
    const topic = commandTopic(this.#options.topicPrefix)
    let isApplied = false
    try {
      isApplied = await this.#await(commands, () => this.publish(topic, commands))
      return isApplied
    } finally {
      if (!isApplied) this.#probe = undefined
    }
  }

  async #await(commands: readonly Command[], publish: () => Promise<void>): Promise<boolean> {
    if (commands.length === 0) return true
    let left = commands.length
    let timer: NodeJS.Timeout | undefined
    const applied = new Promise<boolean>((resolve) => {
      timer = setTimeout(resolve, APPLY_TIMEOUT_MS, false).unref()
      for (const { at } of commands) {
        // Two imports of the same item have the same stamp.
        const earlier = this.#onApplied.get(at)
        this.#onApplied.set(at, () => {
          earlier?.()
          if (--left === 0) resolve(true)
        })
      }
    })
    try {
      await publish()
      return await applied
    } finally {
      clearTimeout(timer)
      for (const { at } of commands) this.#onApplied.delete(at)
    }
  }
}

function isBatch(bodies: readonly CommandBody[]): boolean {
  const targets = bodies.reduce((sum, body) => sum + (body.op === 'add' ? body.to.length : 0), 0)
  return bodies.length + targets > MAX_SMALL_REQUEST
}

function failUnqueued(): never {
  throw new FeedError(
    'UnavailableException',
    'the change was not queued, because earlier ones are still being applied; retry it',
  )
}

function failUnapplied(): never {
  throw new FeedError(
    'UnavailableException',
    `the change is queued, but was not applied within ${APPLY_TIMEOUT_MS / 1_000} s; it will take effect later`,
  )
}
