// Without partitions, a cancellation or a replacement acts only on the node that gets it. So the
// relay sends it to the node that has its job, and holds it while that may be a stopped one.
// See docs/dev/calls-across-nodes.md#the-outbox-relay-and-stopped-nodes.

import { type Addresses, type AdminOptions, TopicNodes } from '@tsq/admin/api'
import { ProducerPool, type ProducerPoolOptions } from '@tsq/client'
import { listedAddresses } from '@tsq/protocol/values'

import type { Row } from '../sql/table.ts'
import { supersedes } from './superseding.ts'
import { type Publisher, type RouteContext, type Send, TopicRoute } from './topic-route.ts'

/** A batch waits for these requests, so they are much shorter than Admin's. */
const REQUEST_TIMEOUT_MS = 2_000
/** How many rows are looked up at once. */
const LOOKUPS = 16

export interface RouterServers {
  readonly admin: AdminOptions
  readonly pool: Pick<ProducerPool, 'nodes'>
  /** Those of the pool. */
  readonly options: ProducerPoolOptions
}

/** How a relay with these options of its producer logs in over HTTP. With any TLS, its secret needs TLS there too. */
export function httpLoginOf({
  authSecret,
  tls,
  lookupdTls,
}: Pick<ProducerPoolOptions, 'authSecret' | 'tls' | 'lookupdTls'>): Pick<
  AdminOptions,
  'authSecret' | 'tls'
> {
  return { authSecret, tls: lookupdTls ?? (tls === true ? {} : tls || undefined) }
}

/** Undefined if there is no node to choose, or none can be asked. */
export function routerServersOf(
  pool: ProducerPool,
  options: ProducerPoolOptions,
  nsqdHttp: Addresses = [],
): RouterServers | undefined {
  const login = httpLoginOf(options)
  const [lookupd, nsqd] = [[options.lookupd ?? []].flat(), listedAddresses<string>(nsqdHttp)]
  if (lookupd.length === 0 && nsqd.length < 2) return undefined
  return { admin: { ...login, ...(lookupd.length > 0 ? { lookupd } : { nsqd }) }, pool, options }
}

export class JobRouter {
  readonly #servers: RouterServers
  readonly #nodes: TopicNodes
  readonly #context: RouteContext
  readonly #routes = new Map<string, TopicRoute>()
  readonly #producers = new Map<string, ProducerPool>()
  readonly #turns: Promise<unknown>[] = Array.from({ length: LOOKUPS }, () => Promise.resolve())

  constructor(servers: RouterServers, warn: (text: string) => void) {
    this.#servers = servers
    this.#nodes = new TopicNodes({ ...servers.admin, requestTimeoutMs: REQUEST_TIMEOUT_MS })
    this.#context = {
      nodes: this.#nodes,
      // A named node may be behind a mapped port, so the port that it reports proves nothing.
      isUsable: (tcpAddress) =>
        servers.admin.lookupd !== undefined ||
        servers.pool.nodes.some(({ address }) => address === tcpAddress),
      producerFor: (tcpAddress) => this.#producerFor(tcpAddress),
      inTurn: (work) => {
        const done = this.#turns.shift()!.then(work)
        this.#turns.push(done)
        return done
      },
      now: () => performance.now(),
      warn,
    }
  }

  /** The `seq` of each row that the next batch must leave out. */
  get heldRows(): string[] {
    return [...this.#routes.values()].flatMap(({ heldRows }) => heldRows)
  }

  /** Call it before each batch is read. Returns whether held rows are to be read again. */
  release(): boolean {
    // A pool would try for ever to connect to a node that has left.
    for (const [address, producer] of this.#producers) {
      if (producer.nodes.some(({ isConnected }) => isConnected)) continue
      this.#producers.delete(address)
      void producer.close()
    }
    let hasReleased = false
    for (const [topic, route] of this.#routes) {
      if (route.release()) hasReleased = true
      // The next batch then finds out anew which nodes are running.
      else if (route.isIdle) this.#routes.delete(topic)
    }
    return hasReleased
  }

  /** Resolves to false if the row is held. Undefined if the pool can publish it as any other. */
  route(row: Row, send: Send): Promise<boolean> | undefined {
    if (supersedes(row) && !this.#routes.has(row.topic))
      this.#routes.set(row.topic, new TopicRoute(row.topic, this.#context))
    return this.#routes.get(row.topic)?.route(row, send)
  }

  /** Forgets the held rows, which another relay may publish. */
  reset(): void {
    this.#routes.clear()
  }

  async close(): Promise<void> {
    this.#nodes.close()
    await Promise.all(Array.from(this.#producers.values(), (producer) => producer.close()))
  }

  #producerFor(nsqd: string): Publisher {
    const known = this.#producers.get(nsqd)
    if (known !== undefined) return known
    const limits = { queueTimeoutMs: REQUEST_TIMEOUT_MS, closeTimeoutMs: REQUEST_TIMEOUT_MS }
    const producer = new ProducerPool({ ...this.#servers.options, ...limits, nsqd, lookupd: [] })
    this.#producers.set(nsqd, producer)
    return producer.on('error', ({ message }) => this.#context.warn(message))
  }
}
