import {
  type Admin,
  type AdminResult,
  type Declaration,
  type Declared,
  isTemporary,
  renewSchedules,
  type TotalResult,
} from '@tsq/admin/api'
import type { Answer, JobCaller } from '@tsq/admin/calls'
import type { Consumer, ConsumerOptions } from '@tsq/client'
import { backoffMs } from '@tsq/daemon'
import { asError, isEphemeralName, type JobCall } from '@tsq/protocol'
import type { PlainTimes } from '@tsq/protocol/calls'

import { withOptionNames } from './arguments/option-names.ts'
import { AttemptLimit } from './attempt-limit.ts'
import { watchConsumer } from './connection/consumer-watch.ts'
import {
  failureOf,
  hasReachedAll,
  isRefusedWith,
  isSeveralNodes,
  isUndeclared,
} from './connection/failures.ts'
import { isEmbedded, SharedConnection } from './connection/shared-connection.ts'
import type { Borrower, ProducerLoan } from './connection/shared-producers.ts'
import { BACKOFF, Waits } from './connection/waits.ts'
import {
  type DeclarationEvent,
  type DeclarationState,
  isInEffect,
  needsAttempt,
  stateAfter,
} from './declaration-state.ts'
import type { EmbeddedBroker } from './embedded-broker.ts'
import { OnDemandSettings } from './on-demand-settings.ts'
import { declarationOf, DEFAULT_ADDRESS, DEFAULT_CHANNEL } from './options.ts'
import type { QueueOptions } from './types.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const DEFAULT_MAX_MESSAGE_BYTES = 1_048_576
/**
 * The pause before the next attempt, after nsqd has refused the declaration with an error that a
 * retry cannot fix. The pause is long because an operator must act first, and because nsqd limits
 * the rate of logins with a wrong secret.
 */
const REFUSED_PAUSE_MS = 10_000
/** How long `Queue.close()` waits for calls in progress, and then again for their publishes. */
export const CLOSE_STEP_MS = 5_000

/** The clients of a queue's calls and workers. Other queues may share their connections. */
export interface Clients {
  readonly admin: Admin
  readonly caller: JobCaller
  /** Undefined for the consumer of an `EventBus`. */
  readonly producers: ProducerLoan | undefined
  readonly consumerOptions: Omit<ConsumerOptions, 'topic' | 'channel' | 'schema'>
}

export interface ConnectorEvents {
  onError(error: Error): void
  onWarning(text: string): void
}

/** What an `EventBus` needs in place of a queue's declaration. */
export interface BusRole {
  /** Undefined for a publisher, which only connects. */
  readonly declaration: Declaration | undefined
}

interface Waiter {
  resolve(clients: Clients): void
  reject(error: Error): void
}

/**
 * Connects a queue to its servers, and keeps the queue's declaration (the channel, settings and
 * schedules) in effect on those servers. Calls and workers get their clients from this class, once
 * the queue is declared.
 */
export class QueueConnector {
  readonly topic: string
  readonly channel: string
  readonly maxMessageBytes: number
  readonly broker: EmbeddedBroker | undefined
  readonly attemptLimit = new AttemptLimit(
    async () => {
      const { nodes } = await this.#clients!.admin.channelSettings(this.topic, this.channel)
      return nodes[0]?.settings['max_attempts']
    },
    () => this.nowMs,
  )
  readonly onDemand = new OnDemandSettings({
    turnOn: async (setting) =>
      (await this.amend(() => ({ defaults: { [setting]: 'yes' } }))).settings[setting],
    onError: (error) => this.#state !== 'closed' && this.#events.onError(error),
    onWarning: (text) => this.warn(text),
  })
  readonly #options: PlainTimes<QueueOptions>
  readonly #events: ConnectorEvents
  readonly #bus: BusRole | undefined
  readonly #waits: Waits
  readonly #onDeclared = new Set<(clients: Clients) => void>()
  readonly #waiters = new Set<Waiter>()
  /**
   * For each node that has accepted the whole declaration, the incarnation of its topic, which
   * changes when the topic is deleted. A repeated declaration sends these incarnations back, so
   * that nsqd does not overwrite what a newer instance of the application has declared since.
   */
  readonly #appliedOn = new Map<string, string>()
  #state: DeclarationState = 'missing'
  /** nsqd's response to the last declaration that it accepted. */
  #declared: TotalResult<Declared> | undefined
  #clients: Clients | undefined
  #connection: SharedConnection | undefined
  /** Why the last attempt to declare the queue has failed. */
  #problem: Error | undefined
  #attempt: Promise<unknown> = Promise.resolve()

  constructor(
    topic: string,
    options: PlainTimes<QueueOptions>,
    events: ConnectorEvents,
    bus?: BusRole,
  ) {
    const { connection, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    this.channel = options.channel ?? DEFAULT_CHANNEL
    this.broker = isEmbedded(connection) ? connection : undefined
    this.maxMessageBytes = options.maxMessageBytes ?? DEFAULT_MAX_MESSAGE_BYTES
    this.topic = topic
    this.#options = options
    this.#events = events
    this.#bus = bus
    this.#waits = new Waits(timeoutMs, bus ? 'the event bus' : `queue ${topic}`)
    void this.#keepDeclaring()
  }

  /**
   * The channel without which nsqd must refuse a new job. An ephemeral channel is meant to miss the
   * jobs that are added while it has no worker.
   */
  get requiredChannel(): string | undefined {
    return isEphemeralName(this.channel) ? undefined : this.channel
  }

  get isDeclared(): boolean {
    return isInEffect(this.#state)
  }

  /** Undefined unless calls may proceed; see {@link ready}. */
  get clients(): Clients | undefined {
    return isInEffect(this.#state) ? this.#clients : undefined
  }

  /** The limits that nsqd has reported for the channel. Undefined until the queue is declared. */
  get limits(): Declared['limits'] | undefined {
    return this.#declared?.limits
  }

  /**
   * Resolves once an nsqd has the declaration. Rejects if nsqd refuses the declaration, or after
   * `timeoutMs`.
   */
  ready(): Promise<Clients> {
    if (this.isDeclared) return Promise.resolve(this.#clients!)
    if (this.#state === 'closed') return Promise.reject(this.closedError())
    if (this.#state === 'refused') return Promise.reject(this.#problem!)
    let waiter: Waiter
    const declared = new Promise<Clients>((resolve, reject) => {
      this.#waiters.add((waiter = { resolve, reject }))
    })
    return this.#waits
      .limit(declared, () => this.#problem)
      .finally(() => this.#waiters.delete(waiter))
  }

  /**
   * Rejects if `work` takes longer than `timeoutMs`.
   *
   * @param cause tells the user what was waited for.
   */
  limited<T>(work: Promise<T>, cause: string): Promise<T> {
    return this.#waits.limit(work, () => new Error(cause))
  }

  /**
   * The queue's `order_by`: this instance's option, or else the value that another instance has
   * set, as nsqd reported it.
   */
  get orderBy(): string | undefined {
    if (this.#options.orderBy) return this.#options.orderBy
    const orderBy = this.#declared?.settings['order_by']
    return orderBy === 'off' ? undefined : orderBy
  }

  /** The `dedupe_by` that nsqd has reported for the topic. */
  get dedupeBy(): string | undefined {
    return this.#declared?.settings['dedupe_by']
  }

  /** The `fair_by` that nsqd has reported for the queue's channel. */
  get fairBy(): string | undefined {
    const fairBy = this.#declared?.settings['fair_by']
    return fairBy === 'off' ? undefined : fairBy
  }

  /** Whether the queue's channel groups its jobs by a key, with `order_by` or `fair_by`. */
  get groupsJobs(): boolean {
    return this.orderBy !== undefined || this.fairBy !== undefined
  }

  /** False until the queue is declared. */
  get isPartitioned(): boolean {
    return Number(this.#declared?.settings['partitions']) > 0
  }

  /**
   * The time in Unix ms. With an embedded broker this is the broker's time, since tests advance
   * that clock.
   */
  get nowMs(): number {
    return this.broker?.clock?.wallMs?.() ?? Date.now()
  }

  /** Calls `start` once the queue is declared, however long that takes. */
  whenDeclared(start: (clients: Clients) => void): void {
    if (this.isDeclared) start(this.#clients!)
    else this.#onDeclared.add(start)
  }

  /** Gets nsqd's answer to a call, as a {@link request}. Every repetition has the same token. */
  call(call: JobCall, delayMs?: number): Promise<Answer> {
    return this.request(({ caller }) => caller.ask(call), delayMs)
  }

  /**
   * Runs a request that is safe to repeat, and retries it after temporary failures for up to
   * `timeoutMs`.
   *
   * @param delayMs the delay of the job that the request adds, if any.
   */
  async request<T>(send: (clients: Clients) => Promise<T>, delayMs = 0): Promise<T> {
    const startMs = performance.now()
    const clients = this.clients ?? (await this.ready())
    for (let retries = 0; ; retries++) {
      try {
        try {
          return await send(clients)
        } catch (error) {
          // A delay above the declared limit has the code of a missing declaration, but is the
          // caller's mistake.
          if (!isUndeclared(error) || delayMs > (this.limits?.maxDelayMs ?? Infinity)) throw error
        }
        // The declaration is missing, as after the topic was deleted.
        this.#appliedOn.clear()
        this.#on('lose')
        return await send(await this.ready())
      } catch (error) {
        await this.#waits.beforeRetry(error, retries, startMs)
      }
    }
  }

  /** See {@link Waits.beforeRetry}. */
  beforeRetry(error: unknown, retries: number, startMs: number): Promise<void> {
    return this.#waits.beforeRetry(error, retries, startMs)
  }

  warn(text: string): void {
    this.#events.onWarning(text)
  }

  /**
   * Declares further values, without repeating the queue's options.
   *
   * @param declaration is called for each attempt.
   */
  amend(declaration: () => Declaration): Promise<TotalResult<Declared>> {
    return this.request(async ({ admin }) => {
      const result = await this.#send(admin, declaration())
      if (!hasReachedAll(result)) throw failureOf(result)
      return result
    })
  }

  /**
   * Reports a consumer's errors, and declares the queue again after each of its connections. Unlike
   * a publish, a SUB is never refused: it creates a deleted topic again, without the settings.
   */
  watch(consumer: Consumer): void {
    watchConsumer(consumer, this.#connection!, (error) => this.#events.onError(error))
    consumer.on('connect', () => this.#on('doubt'))
  }

  /** Tells nsqd that a running instance still lists the queue's schedules. */
  async renewSchedules(): Promise<void> {
    const incarnations = this.#appliedOn
    if (this.#state !== 'declared' || incarnations.size === 0) return
    const { schedules, version } = await declarationOf(this.topic, this.#options, false)
    const renewal = { schedules, version, appliedOn: Object.fromEntries(incarnations) }
    await renewSchedules(this.#clients!.admin, this.topic, this.channel, renewal)
  }

  /** Resolves when the current attempt to declare the queue has succeeded or failed. */
  get attempted(): Promise<unknown> {
    return this.#attempt.catch(() => undefined)
  }

  closedError(): Error {
    return this.#waits.closedError()
  }

  async close(): Promise<void> {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#waits.close()
    for (const waiter of this.#waiters) waiter.reject(this.closedError())
    const closing = this.#clients?.producers?.close()
    this.#connection?.leave(this.#userName)
    await closing
  }

  /** Equal for the instances that a program would usually have only one of. */
  get #userName(): string {
    if (this.#bus === undefined) return `queue ${this.topic}`
    return this.#bus.declaration ? `the consumer of ${this.topic}/${this.channel}` : 'the event bus'
  }

  #on(event: DeclarationEvent): void {
    const wasAttempting = needsAttempt(this.#state)
    this.#state = stateAfter(this.#state, event)
    if (!wasAttempting && needsAttempt(this.#state)) void this.#keepDeclaring()
  }

  /** Declares the queue, and retries until that succeeds or the queue is closed. */
  async #keepDeclaring(): Promise<void> {
    let reported: string | undefined
    for (let retries = 0; needsAttempt(this.#state);) {
      this.#on('start')
      try {
        await (this.#attempt = this.#declare())
        this.#on('complete')
      } catch (thrown) {
        if (this.#state === 'closed') return
        const error = (this.#problem = withOptionNames(asError(thrown), this.#options))
        if (isRefusedWith(thrown, 'SEVERAL_NODES')) this.#on('revoke')
        else this.#on(isTemporary(error) ? 'fail' : 'refuse')
        // Report a temporary error only when it changes, because an absent node fails every attempt
        // in the same way.
        if (!isTemporary(error) || error.message !== reported) this.#events.onError(error)
        reported = error.message
        if (this.#state === 'refused') for (const waiter of this.#waiters) waiter.reject(error)
        await this.#waits.pause(
          isTemporary(error) ? backoffMs(BACKOFF, retries++) : REFUSED_PAUSE_MS,
        )
      }
    }
  }

  async #declare(): Promise<void> {
    const declaration = this.#bus
      ? this.#bus.declaration
      : await declarationOf(this.topic, this.#options, this.broker !== undefined)
    const isRepeat = this.#clients !== undefined
    const clients = this.#clients ?? (await this.#connect())
    await this.#connection!.checkRelease(isRepeat)
    if (declaration === undefined) {
      this.#on('accept')
      for (const waiter of this.#waiters) waiter.resolve(clients)
      return
    }
    try {
      const appliedOn = Object.fromEntries(this.#appliedOn)
      const nodes = await this.#apply(clients, { ...declaration, appliedOn })
      if (this.#state === 'missing') return
      for (const { node, incarnation } of nodes) this.#appliedOn.set(node, incarnation!)
    } catch (error) {
      // A schedule may belong to a node that is down. Declare the settings alone, so that jobs need
      // not wait for that node.
      const { schedules, ...settings } = declaration
      if (schedules && !this.isDeclared && isTemporary(error)) await this.#apply(clients, settings)
      throw error
    }
  }

  async #apply(
    clients: Clients,
    declaration: Declaration,
  ): Promise<AdminResult<Declared>['nodes']> {
    const result = await this.#connection!.declarations.run(() => {
      if (this.#state === 'closed') throw this.closedError()
      return this.#send(clients.admin, declaration)
    })
    if (result.failed.some(isSeveralNodes)) throw failureOf(result)
    const isRepeat = this.#declared !== undefined
    if (result.nodes.length > 0 && this.#state !== 'closed') {
      for (const text of result.warnings) this.#events.onWarning(text)
      this.#declared = result
      if (result.nodes.some(({ incarnation }) => incarnation?.startsWith('catalog.')))
        this.#connection!.followIntoCluster()
      if (result.nodes.length === 1) clients.caller.suggest(this.topic, result.nodes[0]!.node)
      this.attemptLimit.update(result.settings['max_attempts'])
      this.#problem = undefined
      this.#on('accept')
    }
    if (this.isDeclared) {
      for (const waiter of this.#waiters) waiter.resolve(clients)
      for (const start of this.#onDeclared) start(clients)
      this.#onDeclared.clear()
      this.onDemand.onDeclared(isRepeat)
    }
    // An unreachable node is no failure, because it gets the declaration when a client connects to
    // it.
    if (!hasReachedAll(result)) throw failureOf(result)
    return result.nodes
  }

  #send(admin: Admin, declaration: Declaration): Promise<TotalResult<Declared>> {
    const isOneLog = this.#bus === undefined
    return admin.declare(this.topic, this.channel, { ...declaration, isOneLog })
  }

  async #connect(): Promise<Clients> {
    const { connection = DEFAULT_ADDRESS, tracing, maxMessageBytes } = this.#options
    const shared = await SharedConnection.join(connection, this.#userName, this.#bus !== undefined)
    if (this.#state === 'closed') {
      shared.leave(this.#userName)
      throw this.closedError()
    }
    this.#connection = shared
    const { timeoutMs } = this.#waits
    const ofQueue = { declaredOnly: 'all' as const, declaredChannel: this.requiredChannel }
    const publishing = {
      tracing,
      maxMessageBytes,
      ...(this.#bus === undefined ? ofQueue : { durable: true, checkKeys: true }),
      queueTimeoutMs: timeoutMs,
      closeTimeoutMs: CLOSE_STEP_MS,
    }
    const publishes = this.#bus?.declaration === undefined
    this.#clients = {
      get admin() {
        return shared.admin
      },
      caller: shared.callerFor(timeoutMs),
      producers: publishes ? shared.loanFor(this.#borrower(), publishing) : undefined,
      get consumerOptions() {
        return { ...shared.clientOptions, tracing }
      },
    }
    for (const text of shared.warnings) this.#events.onWarning(text)
    return this.#clients
  }

  /**
   * Declares the queue again whenever a node may lack the declaration: when the node says so, when
   * the node is new, and after a reconnection, since the node may have lost its data.
   */
  #borrower(): Borrower {
    return {
      onUndeclared: () => this.#on('doubt'),
      onConnect: (isAgain, nodes) => {
        if (isAgain || nodes > (this.#declared?.nodes.length ?? 0)) this.#on('doubt')
      },
      onError: (error) => this.#events.onError(error),
      closedError: () => this.closedError(),
    }
  }
}
