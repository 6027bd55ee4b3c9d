// NATS routes a direct read to a random replica, including one whose machine has failed: its route is dropped only after a minute.
// Reads are idempotent, so one that gets no response is sent again, and probably reaches another replica.

import { setImmediate as turn } from 'node:timers/promises'

import { createInbox, type Msg, type NatsConnection } from '@nats-io/transport-node'

import type { DirectQuery, NatsResponse } from './api.ts'
import { ReadBudget } from './read-budget.ts'

/** How long each attempt waits for its first response. */
const ATTEMPT_MS = [200, 200, 300, 500, 800, 1_500, 3_000, 6_000]
/** A batch that stalls for this long is cut short. */
const STALL_MS = 2_000
/** While other reads get responses, a silent one may be queued behind them. It is given up after this long all the same. */
const MAX_QUEUED_MS = 6_000
const NO_RESPONDERS = 503

type Connection = Pick<NatsConnection, 'subscribe' | 'publish' | 'flush' | 'closed'>

/** The direct reads of one connection. */
export class DirectReads {
  readonly #nats: Connection
  readonly #now: () => number
  readonly #budget = new ReadBudget()
  /** Called when the connection closes. */
  readonly #waiting = new Set<() => void>()
  /** To all reads together. */
  #responseCount = 0

  constructor(nats: Connection, now = () => performance.now()) {
    this.#nats = nats
    this.#now = now
    void nats.closed().then(() => this.#waiting.forEach((wake) => wake()))
  }

  /** Returns the responses to a read, or their beginning if the replica fails meanwhile. */
  async read(subject: string, query: DirectQuery): Promise<NatsResponse[]> {
    for (const firstMs of ATTEMPT_MS) {
      const responses = await this.#attempt(subject, query, firstMs)
      if (responses[0]?.status === NO_RESPONDERS) throw new Error('no replica responds to reads')
      if (responses.length > 0) return responses
    }
    throw new Error('NATS does not respond')
  }

  async #attempt(subject: string, query: DirectQuery, firstMs: number): Promise<NatsResponse[]> {
    const isBatch = query.batch !== undefined
    const grant = await (isBatch ? this.#budget.forBatch() : this.#budget.forRecord())
    const responses: NatsResponse[] = []
    const startMs = this.#now()
    let lastMs = startMs
    try {
      const complete = Promise.withResolvers<true>()
      // An inbox of its own, so that NATS stops sending when the attempt is given up.
      const reply = createInbox()
      const subscription = this.#nats.subscribe(reply, {
        callback: (error, message) => {
          if (error !== null) return complete.reject(error)
          const response = responseOf(message)
          responses.push(response)
          this.#responseCount += 1
          lastMs = this.#now()
          if (!isBatch || response.status !== 0) complete.resolve(true)
        },
      })
      try {
        const body = isBatch ? { ...query, max_bytes: grant.maxBytes } : query
        this.#nats.publish(subject, JSON.stringify(body), { reply })
        if (await this.#watch(complete.promise, responses, firstMs)) return responses
      } finally {
        subscription.unsubscribe()
      }
      // What NATS had queued before it saw the unsubscription still counts against the budget.
      await this.#flush()
      return responses
    } finally {
      const receivedBytes = responses.reduce((sum, { bytes }) => sum + bytes.length, 0)
      grant.release(receivedBytes, lastMs - startMs)
    }
  }

  /** Resolves to false if the responses do not begin, or stall. */
  async #watch(
    complete: Promise<true>,
    responses: readonly NatsResponse[],
    firstMs: number,
  ): Promise<boolean> {
    for (let silentMs = 0; ;) {
      const [own, all] = [responses.length, this.#responseCount]
      const waitMs = own === 0 ? firstMs : STALL_MS
      if (await this.#within(waitMs, complete)) return true
      // The response may be queued for this connection, or waiting in the socket after a busy event loop.
      if (await Promise.race([complete, this.#flush().then(() => turn(false))])) return true
      silentMs = responses.length > own ? 0 : silentMs + waitMs
      if (this.#responseCount === all || silentMs >= MAX_QUEUED_MS) return false
    }
  }

  async #within(ms: number, complete: Promise<true>): Promise<boolean> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<false>((resolve) => (timer = setTimeout(resolve, ms, false)))
    try {
      return await this.#whileOpen(Promise.race([complete, late]))
    } finally {
      clearTimeout(timer)
    }
  }

  /** Resolves once everything that the server has queued for this connection has arrived. */
  #flush(): Promise<void> {
    return this.#whileOpen(this.#nats.flush())
  }

  /** The library leaves subscriptions and flushes unanswered when the connection closes. */
  #whileOpen<T>(pending: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const wake = (): void => reject(new Error('the connection to NATS has closed'))
      this.#waiting.add(wake)
      void pending.then(resolve, reject).finally(() => this.#waiting.delete(wake))
    })
  }
}

function responseOf({ headers, data }: Msg): NatsResponse {
  return {
    status: headers?.code ?? 0,
    description: headers?.description ?? '',
    number: Number(headers?.get('Nats-Sequence')),
    bytes: Buffer.from(data.buffer, data.byteOffset, data.length),
  }
}
