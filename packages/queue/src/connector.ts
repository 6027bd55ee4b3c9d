import { type EventEmitter, setMaxListeners } from 'node:events'

import {
  ArgumentError,
  ClosedError,
  Consumer,
  type ConsumerOptions,
  NsqError,
  Producer,
  ProducerPool,
  QueueTimeoutError,
  ServerError,
} from '@tsq/client'
import {
  Admin,
  AdminError,
  type AdminOptions,
  type AdminResult,
  type Declaration,
  type Declared,
  lacksOnlyDeparted,
  TopicNodes,
  type TotalResult,
} from '@tsq/admin/api'
import { backoffMs, systemTimers, withTimeout } from '@tsq/daemon'
import { canRetryHelp, type HttpErrorCode } from '@tsq/daemon/error-codes'
import { asError, isEphemeralName } from '@tsq/protocol'

import { withOptionNames } from './arguments/option-names.ts'
import { AttemptLimit } from './attempt-limit.ts'
import {
  type DeclarationEvent,
  type DeclarationState,
  isInEffect,
  needsAttempt,
  stateAfter,
} from './declaration-state.ts'
import type { EmbeddedBroker } from './embedded-broker.ts'
import { declarationOf, DEFAULT_ADDRESS, DEFAULT_CHANNEL } from './options.ts'
import type { Servers } from './servers.ts'
import type { QueueOptions } from './types.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const DEFAULT_MAX_MESSAGE_BYTES = 1_048_576
const BACKOFF = { firstMs: 100, maxMs: 2_000 }
/**
 * The pause before the next attempt, after nsqd has refused the declaration with an error that a
 * retry cannot fix. The pause is long because an operator must act first, and because nsqd limits
 * the rate of logins with a wrong secret.
 */
const REFUSED_PAUSE_MS = 10_000
/** How long `Queue.close()` waits for calls in progress, and then again for their publishes. */
export const CLOSE_STEP_MS = 5_000
/** The codes with which nsqd refuses a request for a topic that lacks the queue's settings. */
const UNDECLARED: ReadonlySet<string> = new Set<HttpErrorCode>([
  'IDS_NOT_TRACKED',
  'INVALID_ARG_PUBLISH_ID',
  'INVALID_DEFER',
])
/**
 * The event that a client emits instead of `error` when a connection keeps failing in the same way.
 */
const STILL_FAILING = Symbol.for('tsq.stillFailing')

/** A setting that has a cost, and so is turned on only by the first job that needs it. */
export type OnDemandSetting = 'priorities' | 'message_retries'

/** The clients that a queue's calls and workers share. */
export interface Clients {
  /** Replaced if a single node joins a cluster. */
  admin: Admin
  readonly producer: Producer | ProducerPool
  /** Replaced if a single node changes its TCP port. */
  consumerOptions: Omit<ConsumerOptions, 'topic' | 'channel' | 'schema'>
}

const ADMIN_OPTIONS = {
  allowPartial: true,
  /** A queue does not wait for a schedule's node. It declares its settings, and repeats the rest. */
  onWait(reason: string): never {
    throw new AdminError('UNREACHABLE', reason)
  },
}

/** The client's private option, in its `pool-pauses.ts`. */
const WAITING_FOR_PARTITIONS = { [Symbol.for('tsq.waitsForPartitions')]: true }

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

/** Thrown by a request that nsqd has answered, but that must be repeated to get a result. */
export class Unsettled extends Error {
  override readonly name = 'Unsettled'
}

/**
 * Connects a queue to its servers, and keeps the queue's declaration (the channel, settings and
 * schedules) in effect on those servers. Calls and workers get their clients from this class, once
 * the queue is declared.
 */
export class QueueConnector {
  readonly channel: string
  readonly maxMessageBytes: number
  readonly broker: EmbeddedBroker | undefined
  readonly attemptLimit = new AttemptLimit(
    async () => {
      const { nodes } = await this.#clients!.admin.channelSettings(this.#topic, this.channel)
      return nodes[0]?.settings['max_attempts']
    },
    () => this.nowMs,
  )
  readonly #topic: string
  readonly #options: QueueOptions
  readonly #events: ConnectorEvents
  readonly #bus: BusRole | undefined
  readonly #timeoutMs: number
  readonly #closing = new AbortController()
  readonly #onDeclared = new Set<(clients: Clients) => void>()
  readonly #waiters = new Set<Waiter>()
  /**
   * For each node that has accepted the whole declaration, the incarnation of its topic, which
   * changes when the topic is deleted. A repeated declaration sends these incarnations back, so
   * that nsqd does not overwrite what a newer instance of the application has declared since.
   */
  readonly #appliedOn = new Map<string, string>()
  /**
   * Maps each setting that a job has needed to the request that turns the setting on. A failed
   * request leaves `undefined`, so the next job tries again.
   */
  readonly #enabled = new Map<OnDemandSetting, Promise<void> | undefined>()
  #state: DeclarationState = 'missing'
  /** nsqd's response to the last declaration that it accepted. */
  #declared: TotalResult<Declared> | undefined
  #clients: Clients | undefined
  /** Undefined for the consumer of an `EventBus`. */
  #producer: Producer | ProducerPool | undefined
  /**
   * Tracks the nodes that have left discovery. Undefined without discovery, where a stopped node
   * simply makes a request fail.
   */
  #nodes: TopicNodes | undefined
  /** Set if the queue began on one nsqd without replication. */
  #single: { readonly admin: Admin; readonly options: AdminOptions } | undefined
  /** Undefined with an embedded broker. */
  #servers: Servers | undefined
  /** Why the last attempt to declare the queue has failed. */
  #problem: Error | undefined
  #attempt: Promise<unknown> = Promise.resolve()

  constructor(topic: string, options: QueueOptions, events: ConnectorEvents, bus?: BusRole) {
    const { connection } = options
    this.channel = options.channel ?? DEFAULT_CHANNEL
    this.broker = typeof connection === 'object' && 'request' in connection ? connection : undefined
    this.maxMessageBytes = options.maxMessageBytes ?? DEFAULT_MAX_MESSAGE_BYTES
    this.#topic = topic
    this.#options = options
    this.#events = events
    this.#bus = bus
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    setMaxListeners(0, this.#closing.signal)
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
    return withTimeout(systemTimers, this.#timeoutMs, declared, () => {
      throw this.#timedOut(this.#problem)
    }).finally(() => this.#waiters.delete(waiter))
  }

  /**
   * Rejects if `work` takes longer than `timeoutMs`.
   *
   * @param cause tells the user what was waited for.
   */
  limited<T>(work: Promise<T>, cause: string): Promise<T> {
    return withTimeout(systemTimers, this.#timeoutMs, work, () => {
      throw this.#timedOut(new Error(cause))
    })
  }

  #timedOut(cause: Error | undefined): Error {
    return new QueueTimeoutError(this.#timeoutMs, { cause })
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

  /**
   * Runs a request that is safe to repeat, and retries it after temporary failures for up to
   * `timeoutMs`.
   *
   * @param delayMs the delay of the job that the request adds, if any.
   */
  async request<T>(send: (admin: Admin) => Promise<T>, delayMs?: number): Promise<T> {
    const endMs = performance.now() + this.#timeoutMs
    const { admin } = await this.ready()
    for (let retries = 0; ; retries++) {
      try {
        return await this.#whileDeclared(() => send(admin), delayMs)
      } catch (error) {
        const isUnsettled = error instanceof Unsettled
        if (!isUnsettled && !isTemporary(error)) throw error
        if (this.#hasStayedAway(error)) throw error
        const pauseMs = backoffMs(BACKOFF, retries)
        if (performance.now() + pauseMs > endMs) throw isUnsettled ? this.#timedOut(error) : error
        if (!(await this.#pause(pauseMs))) throw isUnsettled ? this.closedError() : error
      }
    }
  }

  /** Whether an unreplicated node that has this queue's jobs is known to have left discovery. */
  async hasStoppedNode(): Promise<boolean> {
    await this.ready()
    if (this.#nodes === undefined || this.isPartitioned) return false
    // Ignore a failure of discovery here. The caller's next request reports the failure, if that
    // request depends on discovery.
    return this.#nodes.departed(this.#topic).then(
      ({ size }) => size > 0,
      () => false,
    )
  }

  /**
   * Whether the request failed only at stopped nodes that have been away for `timeoutMs`. Counting
   * from the departure keeps a node that is lost for good from delaying every call.
   */
  #hasStayedAway(error: unknown): boolean {
    return (
      lacksOnlyDeparted(error) &&
      error.result.failed.every(({ awayMs }) => awayMs! >= this.#timeoutMs)
    )
  }

  warn(text: string): void {
    this.#events.onWarning(text)
  }

  /**
   * Declares further values, without repeating the queue's options. A node that cannot be reached
   * is left out, so that one absent node does not stop jobs from being added.
   *
   * @param declaration is called for each attempt.
   * @param needsAll whether to reject instead of leaving a node out.
   */
  amend(declaration: () => Declaration, needsAll = false): Promise<TotalResult<Declared>> {
    return this.request(async (admin) => {
      const result = await admin.declare(this.#topic, this.channel, declaration())
      const lacksNode = result.failed.some(({ kind }) => kind === 'nsqd')
      if (!hasReachedAll(result) || (needsAll && lacksNode)) throw failureOf(result)
      return result
    })
  }

  /**
   * Turns a setting on. Calls share one request, until that request fails or the queue is declared
   * again.
   */
  enable(setting: OnDemandSetting): Promise<void> {
    const request = this.#enabled.get(setting) ?? this.#turnOn(setting)
    this.#enabled.set(setting, request)
    return request
  }

  async #turnOn(setting: OnDemandSetting): Promise<void> {
    const { settings } = await this.amend(() => ({ defaults: { [setting]: 'yes' } })).catch(
      (error: unknown) => {
        this.#enabled.set(setting, undefined)
        throw error
      },
    )
    if (settings[setting] !== 'yes')
      this.#events.onWarning(`an option of a job has no effect, because ${setting}=no is set`)
  }

  /**
   * Repeats the failed requests that turn settings on.
   *
   * @param isRepeat whether the queue has been declared again. All requests are then repeated,
   * since the topic may have been deleted or a node may be new.
   */
  #enableAgain(isRepeat: boolean): void {
    for (const [setting, request] of this.#enabled) {
      if (request !== undefined && !isRepeat) continue
      this.#enabled.set(setting, undefined)
      this.enable(setting).catch((error: Error) => {
        if (this.#state !== 'closed') this.#events.onError(error)
      })
    }
  }

  /**
   * Sends a request. If nsqd refuses the request because the declaration is missing, as after the
   * topic was deleted, declares the queue again and repeats the request once.
   *
   * @param delayMs the delay of the request's job. A delay above the declared limit is refused with
   * the same code, but is the caller's mistake, so the request is not repeated.
   */
  async #whileDeclared<T>(send: () => Promise<T>, delayMs = 0): Promise<T> {
    try {
      return await send()
    } catch (error) {
      if (!isUndeclared(error) || delayMs > (this.limits?.maxDelayMs ?? Infinity)) throw error
    }
    this.#appliedOn.clear()
    this.#on('lose')
    await this.ready()
    return send()
  }

  /**
   * Reports a client's errors, and declares the queue again whenever a node may lack the
   * declaration: when the node says so, when the node is new, and after a reconnection, since the
   * node may have lost its data.
   *
   * @param subscribes whether the client is a consumer. Unlike a publish, a SUB is never refused:
   * it creates a deleted topic again, without the settings. So a consumer's first connection also
   * leads to a new declaration.
   */
  watch(client: Producer | ProducerPool | Consumer, subscribes = false): void {
    const seen = new Set<string>()
    const follow = (error: NsqError): void => {
      this.#servers?.recheck?.((nsqd) => this.#moveTo(nsqd))
      if (client instanceof Consumer) this.#followNode(client, error.address)
    }
    ;(client as EventEmitter).on(STILL_FAILING, follow)
    ;(client as Producer).on('error', (error) => {
      const isLost = error instanceof ServerError && error.serverCode === 'E_UNDECLARED'
      if (isLost) this.#on('doubt')
      else this.#events.onError(error)
      if (error instanceof NsqError && !(error instanceof ServerError)) follow(error)
    })
    ;(client as Producer).on('connect', (address) => {
      const isFirst = !seen.has(address)
      seen.add(address)
      const isNew = seen.size > (this.#declared?.nodes.length ?? 0)
      if (subscribes || !isFirst || isNew) this.#on('doubt')
    })
  }

  /** Called when the queue's only node has restarted on another TCP port. */
  #moveTo(nsqd: string): void {
    if (this.#state === 'closed') return
    const clients = this.#clients!
    clients.consumerOptions = { ...clients.consumerOptions, nsqd }
    ;(this.#producer as ProducerPool | undefined)?.moveTo(nsqd)
  }

  /**
   * Moves a consumer to the current TCP port of the queue's only node, if the consumer has failed
   * at a former port.
   */
  #followNode(consumer: Consumer, failedAt: string | undefined): void {
    const nsqd = this.#clients?.consumerOptions.nsqd
    if (this.#servers?.recheck === undefined || failedAt === undefined || failedAt === nsqd) return
    // The rejection can be ignored. Either the consumer has moved already, or it has failed to
    // connect, which it reports itself while it keeps trying.
    consumer.addNsqd(nsqd as string).catch(() => {})
    try {
      consumer.removeNsqd(failedAt)
    } catch (error) {
      // The address may have been removed already. A removed node is still dialled, and can still
      // fail, as long as a job has a lease from it.
      if (!(error instanceof ArgumentError)) throw error
    }
  }

  /** Resolves when the current attempt to declare the queue has succeeded or failed. */
  get attempted(): Promise<unknown> {
    return this.#attempt.catch(() => undefined)
  }

  closedError(): Error {
    return new ClosedError(`${this.#bus ? 'the event bus' : `queue ${this.#topic}`} is closed`)
  }

  async close(): Promise<void> {
    this.#state = 'closed'
    this.#closing.abort()
    for (const waiter of this.#waiters) waiter.reject(this.closedError())
    this.#clients?.admin.close()
    this.#single?.admin.close()
    this.#nodes?.close()
    await this.#producer?.close()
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
        this.#on(isTemporary(error) ? 'fail' : 'refuse')
        // Report a temporary error only when it changes, because an absent node fails every attempt
        // in the same way.
        if (!isTemporary(error) || error.message !== reported) this.#events.onError(error)
        reported = error.message
        if (this.#state === 'refused') for (const waiter of this.#waiters) waiter.reject(error)
        await this.#pause(isTemporary(error) ? backoffMs(BACKOFF, retries++) : REFUSED_PAUSE_MS)
      }
    }
  }

  async #declare(): Promise<void> {
    const declaration = this.#bus
      ? this.#bus.declaration
      : await declarationOf(this.#topic, this.#options, this.broker !== undefined)
    const clients = (this.#clients ??= await this.#connect())
    await this.#servers?.checkRelease()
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
    const result = await clients.admin.declare(this.#topic, this.channel, declaration)
    const isRepeat = this.#declared !== undefined
    if (result.nodes.length > 0 && this.#state !== 'closed') {
      for (const text of result.warnings) this.#events.onWarning(text)
      this.#declared = result
      this.#followIntoCluster(clients, result)
      this.attemptLimit.update(result.settings['max_attempts'])
      this.#problem = undefined
      this.#on('accept')
    }
    if (this.isDeclared) {
      for (const waiter of this.#waiters) waiter.resolve(clients)
      for (const start of this.#onDeclared) start(clients)
      this.#onDeclared.clear()
      this.#enableAgain(isRepeat)
    }
    // An unreachable node is no failure, because it gets the declaration when a client connects to
    // it.
    if (!hasReachedAll(result)) throw failureOf(result)
    return result.nodes
  }

  /**
   * Switches to an `Admin` for the whole cluster once the single node replicates, since the queue's
   * jobs may then be on any node. Calls in progress keep the former `Admin`.
   */
  #followIntoCluster(clients: Clients, { nodes }: AdminResult<Declared>): void {
    const isReplicated = nodes.some(({ incarnation }) => incarnation?.startsWith('catalog.'))
    if (isReplicated && clients.admin === this.#single?.admin)
      clients.admin = new Admin({ ...this.#single.options, wholeCluster: true, ...ADMIN_OPTIONS })
  }

  async #connect(): Promise<Clients> {
    const { connection = DEFAULT_ADDRESS, tracing, maxMessageBytes } = this.#options
    const { broker } = this
    const servers =
      broker === undefined ? await (await import('./servers.ts')).serversOf(connection) : undefined
    this.#closing.signal.throwIfAborted()
    for (const text of servers?.warnings ?? []) this.#events.onWarning(text)
    const ofQueue = {
      declaredOnly: 'all' as const,
      declaredChannel: this.requiredChannel,
    }
    const own = {
      tracing,
      maxMessageBytes,
      ...(this.#bus === undefined ? ofQueue : { durable: true }),
      queueTimeoutMs: this.#timeoutMs,
      closeTimeoutMs: CLOSE_STEP_MS,
    }
    const admin = new Admin({ ...(servers?.admin ?? { nsqd: broker }), ...ADMIN_OPTIONS })
    if (servers?.admin.wholeCluster === false) this.#single = { admin, options: servers.admin }
    if (servers?.admin.lookupd !== undefined) this.#nodes = new TopicNodes(servers.admin)
    const openProducer = (): Producer | ProducerPool => {
      if (this.#producer !== undefined) return this.#producer
      this.#producer = servers
        ? new ProducerPool({ ...servers.client, ...own, ...WAITING_FOR_PARTITIONS })
        : new Producer({ nsqd: broker!, ...own })
      this.watch(this.#producer)
      return this.#producer
    }
    this.#servers = servers
    if (this.#bus?.declaration === undefined) openProducer()
    return {
      admin,
      get producer() {
        return openProducer()
      },
      consumerOptions: { ...(servers?.client ?? { nsqd: broker }), tracing },
    }
  }

  /** Waits for `ms`. Resolves to false as soon as the queue is closed. */
  #pause(ms: number): Promise<boolean> {
    const { signal } = this.#closing
    if (signal.aborted) return Promise.resolve(false)
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        signal.removeEventListener('abort', end)
        resolve(!signal.aborted)
      }
      const cancel = systemTimers.after(ms, end)
      signal.addEventListener('abort', end)
    })
  }
}

/** The error for a result that cannot be trusted, because some nodes have failed. */
export function failureOf(result: AdminResult): AdminError {
  const reasons = result.failed.map(({ node, message }) => `${node}: ${message}`)
  return new AdminError('INCOMPLETE', reasons.join('; '), result)
}

/** @throws {AdminError} if some nodes have failed. */
export function complete<R extends AdminResult>(result: R): R {
  if (!result.ok) throw failureOf(result)
  return result
}

/** An error handler for a request that can do without the nodes that have left discovery. */
export function ignoreDeparted(error: unknown): undefined {
  if (lacksOnlyDeparted(error)) return undefined
  throw error
}

/**
 * Whether a request has succeeded on at least one node, and on every node that could be reached.
 */
function hasReachedAll({ nodes, failed }: AdminResult): boolean {
  return nodes.length > 0 && failed.every(({ code }) => code === 'UNREACHABLE')
}

function isUndeclared(error: unknown): boolean {
  if (!(error instanceof AdminError)) return false
  if (error.code === 'TOPIC_NOT_FOUND' || error.code === 'CHANNEL_NOT_FOUND') return true
  return error.result?.failed.some(({ code }) => UNDECLARED.has(code)) === true
}

/**
 * Whether the queue retries after this error. A full topic may have room later, but is reported at
 * once, so that the application can slow down.
 */
function isTemporary(error: unknown): boolean {
  if (!(error instanceof AdminError)) return false
  const causes = error.code === 'INCOMPLETE' ? error.result!.failed : [error]
  return causes.every(({ code }) => canRetryHelp(code) && code !== 'TOPIC_FULL')
}
