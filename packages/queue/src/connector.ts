// A queue's way to its servers: finds them, keeps the declaration in effect, and makes calls wait for that.

import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

import {
  ClosedError,
  type Consumer,
  type ConsumerOptions,
  Producer,
  ProducerPool,
  QueueTimeoutError,
  ServerError,
} from '@tsq/client'
import {
  Admin,
  AdminError,
  type AdminResult,
  type Declaration,
  type Declared,
} from '@tsq/admin/api'
import { asError } from '@tsq/protocol'

import type { EmbeddedBroker } from './embedded-broker.ts'
import { declarationOf, DEFAULT_CHANNEL } from './options.ts'
import type { QueueOptions } from './types.ts'

const DEFAULT_ADDRESS = '127.0.0.1:4161'
const DEFAULT_TIMEOUT_MS = 30_000
const DEFAULT_MAX_MESSAGE_BYTES = 1_048_576
const FIRST_PAUSE_MS = 100
const MAX_PAUSE_MS = 2_000
/** A refusal lasts until someone acts, and a wrong secret counts against the user. */
const REFUSED_PAUSE_MS = 10_000
/** How long close() waits for calls, and then for their publishes. */
export const CLOSE_STEP_MS = 5_000
/** nsqd's codes for what a repeat would not change. */
const REFUSAL = /^(?:INVALID_|MSG_|AUTH_|UNAUTHORIZED|NOT_SUPPORTED|SETTINGS_DAMAGED|TOPIC_FULL)/
/** How it refuses a call for a topic that lacks the queue's settings. */
const UNDECLARED = /IDS_NOT_TRACKED|INVALID_ARG_PUBLISH_ID|INVALID_DEFER/

export interface Clients {
  readonly admin: Admin
  readonly producer: Producer | ProducerPool
  readonly consumerOptions: Omit<ConsumerOptions, 'topic' | 'channel' | 'schema'>
}

export interface SessionEvents {
  onError(error: Error): void
  onWarning(text: string): void
}

interface Waiter {
  resolve(clients: Clients): void
  reject(error: Error): void
}

export class Session {
  readonly channel: string
  readonly maxMessageBytes: number
  readonly broker: EmbeddedBroker | undefined
  /** Known while the queue is declared. */
  limits: Declared['limits'] | undefined
  readonly #topic: string
  readonly #options: QueueOptions
  readonly #events: SessionEvents
  readonly #timeoutMs: number
  readonly #closing = new AbortController()
  readonly #onDeclared = new Set<(clients: Clients) => void>()
  readonly #waiters = new Set<Waiter>()
  /** By node, the incarnation that has taken the whole declaration. A repeat must not undo that of a newer instance there. */
  readonly #appliedOn = new Map<string, string>()
  #clients: Clients | undefined
  /** Why the last attempt has failed. */
  #problem: Error | undefined
  #attempt: Promise<unknown> = Promise.resolve()
  #isDeclaring = false
  #isOutdated = false
  #declaredNodes = 0
  #orderBy: string | undefined

  constructor(topic: string, options: QueueOptions, events: SessionEvents) {
    const { connection } = options
    this.channel = options.channel ?? DEFAULT_CHANNEL
    this.broker = typeof connection === 'object' && 'request' in connection ? connection : undefined
    this.maxMessageBytes = options.maxMessageBytes ?? DEFAULT_MAX_MESSAGE_BYTES
    this.#topic = topic
    this.#options = options
    this.#events = events
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    setMaxListeners(0, this.#closing.signal)
    void this.#keepDeclaring()
  }

  /** Resolves once an nsqd has the declaration. Rejects if that is refused, or after `timeoutMs`. */
  ready(): Promise<Clients> {
    if (this.#closing.signal.aborted) return Promise.reject(this.closedError())
    if (this.limits !== undefined) return Promise.resolve(this.#clients!)
    if (this.#problem !== undefined && !isTemporary(this.#problem))
      return Promise.reject(this.#problem)
    let waiter: Waiter
    let timer: NodeJS.Timeout
    return new Promise<Clients>((resolve, reject) => {
      const limitMs = this.#timeoutMs
      timer = setTimeout(
        () => reject(new QueueTimeoutError(limitMs, { cause: this.#problem })),
        limitMs,
      )
      this.#waiters.add((waiter = { resolve, reject }))
    }).finally(() => {
      clearTimeout(timer)
      this.#waiters.delete(waiter)
    })
  }

  /** Rejects if `work` takes longer than `timeoutMs`. */
  limited<T>(work: Promise<T>, cause: string): Promise<T> {
    const limitMs = this.#timeoutMs
    let timer: NodeJS.Timeout
    const timeout = new Promise<never>((_, reject) => {
      timer = setTimeout(() => {
        reject(new QueueTimeoutError(limitMs, { cause: new Error(cause) }))
      }, limitMs)
    })
    return Promise.race([work, timeout]).finally(() => clearTimeout(timer))
  }

  /** The queue's order, as far as it is known. Another instance may have declared it. */
  get orderBy(): string | undefined {
    if (this.#options.orderBy) return this.#options.orderBy
    return this.#orderBy === 'off' ? undefined : this.#orderBy
  }

  /** Unix ms, by the broker's clock if a test advances that. */
  get nowMs(): number {
    return this.broker?.clock?.wallMs?.() ?? Date.now()
  }

  /** As {@link ready}, without a time limit. */
  whenDeclared(start: (clients: Clients) => void): void {
    if (this.limits === undefined) this.#onDeclared.add(start)
    else start(this.#clients!)
  }

  /** Runs a request that is safe to repeat, again while nsqd is unavailable, for up to `timeoutMs`. */
  async request<T>(send: (admin: Admin) => Promise<T>, delayMs?: number): Promise<T> {
    const endMs = performance.now() + this.#timeoutMs
    const { admin } = await this.ready()
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
      try {
        return await this.#whileDeclared(() => send(admin), delayMs)
      } catch (error) {
        const isOver = !isTemporary(error) || performance.now() + pauseMs > endMs
        if (isOver || !(await this.#pause(pauseMs))) throw error
      }
    }
  }

  /**
   * If nsqd refuses a call because it has lost the declaration, as when the topic was deleted, declares again and repeats the call.
   *
   * @param delayMs that of the call's job.
   */
  async #whileDeclared<T>(send: () => Promise<T>, delayMs = 0): Promise<T> {
    try {
      return await send()
    } catch (error) {
      if (!isUndeclared(error) || delayMs > (this.limits?.maxDelayMs ?? Infinity)) throw error
    }
    if (this.limits !== undefined) {
      this.limits = undefined
      this.#problem = undefined
      this.#appliedOn.clear()
      void this.#keepDeclaring()
    }
    await this.ready()
    return send()
  }

  /** Declares again when a node says that it lacks the declaration, or may lack it: a new one, or one that may have lost its data. */
  watch(client: Producer | ProducerPool | Consumer): void {
    const seen = new Set<string>()
    ;(client as Producer).on('error', (error) => {
      const isLost = error instanceof ServerError && error.serverCode === 'E_UNDECLARED'
      if (isLost) void this.#keepDeclaring()
      else this.#events.onError(error)
    })
    ;(client as Producer).on('connect', (address) => {
      const isFirst = !seen.has(address)
      seen.add(address)
      if (this.limits !== undefined && (!isFirst || seen.size > this.#declaredNodes))
        void this.#keepDeclaring()
    })
  }

  /** Resolves when the attempt in progress has ended. */
  get attempted(): Promise<unknown> {
    return this.#attempt.catch(() => undefined)
  }

  closedError(): Error {
    return new ClosedError(`queue ${this.#topic} is closed`)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    for (const waiter of this.#waiters) waiter.reject(this.closedError())
    this.#clients?.admin.close()
    await this.#clients?.producer.close()
  }

  async #keepDeclaring(): Promise<void> {
    this.#isOutdated = true
    if (this.#isDeclaring) return
    this.#isDeclaring = true
    const { signal } = this.#closing
    for (let pauseMs = FIRST_PAUSE_MS; this.#isOutdated && !signal.aborted;) {
      this.#isOutdated = false
      try {
        await (this.#attempt = this.#declare())
      } catch (thrown) {
        if (signal.aborted) break
        const error = (this.#problem = asError(thrown))
        this.#events.onError(error)
        this.#isOutdated = true
        if (!isTemporary(error)) for (const waiter of this.#waiters) waiter.reject(error)
        await this.#pause(isTemporary(error) ? pauseMs : REFUSED_PAUSE_MS)
        pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)
      }
    }
    this.#isDeclaring = false
  }

  async #declare(): Promise<void> {
    const declaration = await declarationOf(this.#topic, this.#options)
    const clients = (this.#clients ??= await this.#connect())
    try {
      const appliedOn = Object.fromEntries(this.#appliedOn)
      const nodes = await this.#apply(clients, { ...declaration, appliedOn })
      for (const { node, incarnation } of nodes) this.#appliedOn.set(node, incarnation!)
    } catch (error) {
      // A schedule may be on a node that is down. Jobs need not wait for that.
      const { schedules, ...settings } = declaration
      if (schedules && this.limits === undefined && isTemporary(error))
        await this.#apply(clients, settings)
      throw error
    }
  }

  async #apply(
    clients: Clients,
    declaration: Declaration,
  ): Promise<AdminResult<Declared>['nodes']> {
    const result = await clients.admin.declare(this.#topic, this.channel, declaration)
    if (result.nodes.length > 0 && !this.#closing.signal.aborted) {
      for (const text of result.warnings) this.#events.onWarning(text)
      this.limits = result.limits
      this.#orderBy = result.settings['order_by']
      this.#declaredNodes = result.nodes.length
      for (const waiter of this.#waiters) waiter.resolve(clients)
      for (const start of this.#onDeclared) start(clients)
      this.#onDeclared.clear()
    }
    // An unreachable node gets the declaration when a client connects to it.
    const isDone =
      result.nodes.length > 0 && result.failed.every(({ code }) => code === 'UNREACHABLE')
    if (!isDone) throw failureOf(result)
    return result.nodes
  }

  async #connect(): Promise<Clients> {
    const { connection = DEFAULT_ADDRESS, tracing, maxMessageBytes } = this.#options
    const { broker } = this
    const servers =
      broker === undefined ? await (await import('./servers.ts')).serversOf(connection) : undefined
    this.#closing.signal.throwIfAborted()
    for (const text of servers?.warnings ?? []) this.#events.onWarning(text)
    const own = {
      tracing,
      maxMessageBytes,
      declaredOnly: 'all' as const,
      queueTimeoutMs: this.#timeoutMs,
      closeTimeoutMs: CLOSE_STEP_MS,
    }
    const admin = new Admin({ ...(servers?.admin ?? { nsqd: broker }), allowPartial: true })
    const producer = servers
      ? new ProducerPool({ ...servers.client, ...own })
      : new Producer({ nsqd: broker!, ...own })
    this.watch(producer)
    return {
      admin,
      producer,
      consumerOptions: { ...(servers?.client ?? { nsqd: broker }), tracing },
    }
  }

  /** Returns false if the queue was closed meanwhile. */
  #pause(ms: number): Promise<boolean> {
    return sleep(ms, true, { signal: this.#closing.signal }).catch(() => false)
  }
}

/** For a result that lacks the response of a node that matters. */
export function failureOf(result: AdminResult): AdminError {
  const reasons = result.failed.map(({ node, message }) => `${node}: ${message}`)
  return new AdminError('INCOMPLETE', reasons.join('; '), result)
}

function isUndeclared(error: unknown): boolean {
  if (!(error instanceof AdminError)) return false
  return error.code === 'TOPIC_NOT_FOUND' || UNDECLARED.test(error.message)
}

function isTemporary(error: unknown): boolean {
  if (!(error instanceof AdminError)) return false
  if (error.code === 'INCOMPLETE')
    return !error.result!.failed.some(({ code }) => REFUSAL.test(code))
  return error.code === 'UNREACHABLE' || error.code === 'NO_CLUSTER'
}
