import { POLL_MS } from '../../detection/times.ts'
import { pause } from '../../replication/retry.ts'
import { LostChanges } from '../catalog/lost-changes.ts'
import { ShardUse } from '../catalog/shard-use.ts'
import type { CatalogFollower } from './catalog-follower.ts'
import type { Components, CoordinatorContext } from './context.ts'
import type { Routing } from './routing.ts'

/** Without partitions, a node announces itself and polls the catalog once in this many seconds. */
const IDLE_TICKS = 3

/** Runs a node's periodic work, once a second and in a fixed order. */
export class Ticker {
  readonly #context: CoordinatorContext
  readonly #components: Components
  readonly #routing: Routing
  readonly #follower: CatalogFollower
  readonly #lostChanges: LostChanges
  /** Shards that are needed although they may have no partition. */
  readonly #otherShards = new Set<number>()

  constructor(
    context: CoordinatorContext,
    components: Components,
    routing: Routing,
    follower: CatalogFollower,
  ) {
    this.#context = context
    this.#components = components
    this.#routing = routing
    this.#follower = follower
    const { logger, metrics } = context.streams
    this.#lostChanges = new LostChanges(components.catalog, logger, metrics)
  }

  /** Whether any topic was ever partitioned, or has had a schedule. Shards are neither polled nor led before. */
  get hasShards(): boolean {
    return this.#follower.hasHadPartitions || this.#otherShards.size > 0
  }

  /** The time between two announcements. */
  get intervalMs(): number {
    return this.hasShards ? POLL_MS : IDLE_TICKS * POLL_MS
  }

  /** Makes sure that a shard exists and has a leader. */
  useShard(shard: number): void {
    this.#otherShards.add(shard)
  }

  /** Resolves at the end of a shutdown. */
  async run(): Promise<void> {
    const { conversions, idLocks, pace, peers, reachWatch, remote, shards, signal, trust } =
      this.#components
    const { clock } = this.#context.broker
    for (let tick = 1; ; tick++) {
      try {
        await pause(clock, POLL_MS, signal)
      } catch {
        return
      }
      try {
        if (tick % IDLE_TICKS === 0 || !this.#follower.isAnswered) void this.#follower.refresh()
        trust.tick()
        idLocks.tick()
        conversions.tick()
        this.#components.homes.tick()
        if (this.hasShards) pace?.tick()
        if (this.hasShards) this.maintain()
        if (this.hasShards) remote.tick()
        reachWatch
          .tick(this.hasShards)
          .catch((error: unknown) => this.#context.broker.onDefect(error))
        if (reachWatch.isCutOff || pace?.closesConsumers === true) {
          remote.relay.closeConsumers()
        }
        this.#reportBacklogs()
        this.#lostChanges.check([...shards.led.values()].flatMap((led) => led.aheadOfCatalog))
        if (this.hasShards || tick % IDLE_TICKS === 0) peers.announce()
      } catch (error) {
        this.#context.broker.onDefect(error)
      }
    }
  }

  /** The part of a tick that new partitions wait for, and which therefore also runs in between. */
  maintain(): void {
    const { catalog, operations, removal, shards, topics } = this.#components
    topics.createPartitioned()
    operations.resizer.resumeAbandoned()
    operations.numberKeys.tick()
    operations.spreadQueues.tick()
    removal.tick()
    this.#routing.expireProbes()
    const used = [...ShardUse.of(catalog.entries).shards, ...this.#otherShards]
    shards.poll(used).catch((error: unknown) => this.#context.broker.onDefect(error))
    void this.#follower.followUp()
  }

  #reportBacklogs(): void {
    const { backlogs, shards } = this.#components
    for (const led of shards.led.values()) backlogs.report(led)
  }
}
