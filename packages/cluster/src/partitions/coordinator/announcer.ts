import { systemMsOf } from '@tsq/broker'

import { PROBATION } from '../../detection/times.ts'
import { NO_INHERITED_STATE } from '../../replication/record/owner-record.ts'
import { ClockDifferences } from '../peers/clock-differences.ts'
import type { Status } from '../peers/status.ts'
import type { CatalogFollower } from './catalog-follower.ts'
import type { Components, CoordinatorContext } from './context.ts'
import type { Routing } from './routing.ts'
import type { Ticker } from './ticker.ts'

/** A node is certainly older than this one if it announces this much more uptime. */
const OLDER_MS = 1_000

/** Composes this node's announcement, and passes on those that it hears. */
export class Announcer {
  readonly #context: CoordinatorContext
  readonly #components: Components
  readonly #id: string
  readonly #routing: Routing
  readonly #follower: CatalogFollower
  readonly #ticker: Ticker
  readonly #clocks: ClockDifferences
  readonly #startMs: number
  /** Every node keeps a folder for each replicated topic, so a node without any is new. */
  readonly #hasNewDataPath: boolean
  /** The last process that was found to have this node's id. */
  #twin: string | undefined
  /** Orders the nodes by how long they have run. */
  #startedAt: number

  constructor(
    context: CoordinatorContext,
    components: Components,
    id: string,
    routing: Routing,
    follower: CatalogFollower,
    ticker: Ticker,
  ) {
    this.#context = context
    this.#components = components
    this.#id = id
    this.#routing = routing
    this.#follower = follower
    this.#ticker = ticker
    const { clock } = context.broker
    this.#clocks = new ClockDifferences(clock, context.streams.logger)
    this.#startMs = clock.now()
    this.#hasNewDataPath = context.broker.replicated.closedCount === 0
    this.#startedAt = clock.wallMs()
  }

  get #upMs(): number {
    return this.#context.broker.clock.now() - this.#startMs
  }

  status(): Status {
    const { catalog, pace, remote, shards, trust } = this.#components
    const { network, own } = this.#context
    const { http, tcp } = own.ownerRecord(NO_INHERITED_STATE)
    const earlierLogs = remote.earlierLogs.announced
    return {
      id: this.#id,
      address: http,
      upMs: this.#upMs,
      intervalMs: this.#ticker.intervalMs,
      catalog: catalog.position,
      isAvailable: shards.isAvailable,
      isMoving: shards.isMoving,
      shards: shards.status,
      standbys: shards.standbys,
      earlierLogs,
      slowNodes: pace?.slowNodes,
      isFailing: shards.isFailing || undefined,
      isDraining: this.#context.broker.isDraining || undefined,
      isNew: (this.#hasNewDataPath && this.#upMs < PROBATION.firstMs) || undefined,
      probations: trust.probations,
      startedAt: this.#startedAt,
      wallMs: Math.round(systemMsOf(this.#context.broker.clock)),
      features: this.#context.features,
      nodeId: this.#context.broker.nodeId,
      direct: network && { key: network.key, address: tcp.endsWith(':0') ? undefined : tcp },
    }
  }

  /** Call with every announcement, also this node's own. */
  heard(status: Status): void {
    const { catalog, direct, pace, reachWatch, remote, shards, trust } = this.#components
    const { upMs, startedAt } = status
    this.#clocks.observe(status)
    if (status.id !== this.#id) {
      this.#components.absences.heard(status)
      reachWatch.heard(status)
      trust.heard(status)
      this.#checkNodeId(status)
    }
    // The other node's clock may be ahead, so its start time yields to the uptimes.
    if (upMs > this.#upMs + OLDER_MS) this.#startedAt = Math.max(this.#startedAt, startedAt + 1)
    if (status.catalog > catalog.position) void this.#follower.refresh()
    pace?.statusChanged()
    shards.statusChanged()
    direct?.statusChanged()
    remote.statusChanged(status)
    this.#routing.statusChanged()
  }

  /** Two such nodes share one reserve in NATS, and hide each other's reports of free space. */
  #checkNodeId({ id, address, nodeId }: Status): void {
    const { broker, streams } = this.#context
    if (nodeId !== broker.nodeId || id === this.#twin) return
    this.#twin = id
    streams.logger.error(
      `node id ${nodeId} is in use by ${address}; give each node its own --node-id`,
    )
  }
}
