// Takes the retired partitions that this node leads out of their topics.
// See docs/dev/partitions.md#removing-a-retired-partition.
//
//   retired ── no message, id or schedule ──► drained ── no dead letter or record ──► removed
//      ▲─────────── a message has come back ─────┘

import type { Broker, TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { beginChange } from '../catalog/changes.ts'
import { allPartitions, type Layout, type TopicEntry } from '../catalog/entry.ts'
import { relatedTo } from '../conversion/sources.ts'
import type { OperationsContext } from '../operations-context.ts'
import { pendingIn } from '../remote/earlier-logs.ts'
import type { ShardLeader } from '../shards/shard-leader.ts'
import { retiredIn, withDrained, withoutRetired, withRetired } from './layout-changes.ts'

/**
 * How long a log must be without messages before each step. Clients can still repeat their last
 * responses meanwhile, and nodes stop probing a partition before its log is gone.
 */
const QUIET_MS = 30_000

type Context = Pick<OperationsContext, 'catalog' | 'clock' | 'logger' | 'peers' | 'shards'> & {
  readonly broker: Pick<Broker, 'find' | 'onDefect'>
}

export class Removal {
  readonly #context: Context
  /** The topics that have retired partitions. */
  readonly #topics = new Set<TopicName>()
  /** By term and topic, when a log without messages takes its next step. */
  readonly #dueMs = new WeakMap<ShardLeader, Map<TopicName, number>>()
  #searchAtMs = 0
  #isRunning = false

  constructor(context: Context) {
    this.#context = context
  }

  /** Call with every entry that is read. */
  entryChanged({ name, layout }: TopicEntry): void {
    if (layout?.retired?.length) this.#topics.add(name)
    else this.#topics.delete(name)
  }

  /** Call once a second. */
  tick(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#checkAll()
      .catch((error: unknown) => this.#context.broker.onDefect(error))
      .finally(() => (this.#isRunning = false))
  }

  async #checkAll(): Promise<void> {
    const { catalog, clock, shards } = this.#context
    for (const name of this.#topics) {
      for (const { shard } of catalog.get(name)?.layout?.retired ?? []) {
        const led = shards.led.get(shard)
        if (led !== undefined) await this.#check(led, name)
      }
    }
    if (clock.now() < this.#searchAtMs) return
    this.#searchAtMs = clock.now() + QUIET_MS
    // A leader may have failed between removing a partition and deleting its logs.
    for (const led of shards.led.values()) {
      for (const { name } of led.servedParts)
        if (isOutside(catalog.get(name)?.layout, led.shard)) await this.#check(led, name)
    }
  }

  async #check(led: ShardLeader, name: TopicName): Promise<void> {
    const { catalog, clock } = this.#context
    if (!this.#isCurrent(led, catalog.get(name)!)) return
    const dueMs = this.#dueMs.getOrInsertComputed(led, () => new Map())
    if (isInUse(led.find(name))) {
      dueMs.delete(name)
      await this.#edit(led, name)
    } else if (clock.now() >= dueMs.getOrInsert(name, clock.now() + QUIET_MS)) {
      dueMs.delete(name)
      await this.#edit(led, name)
      this.#deleteIfRemoved(led, name)
    }
  }

  /** Whether the shard's log of the topic takes no publishes, and nothing else can be changing it. */
  #isCurrent(led: ShardLeader, { name, layout, version }: TopicEntry): boolean {
    if (layout === undefined || layout.resize !== undefined || layout.isRestoring) return false
    if (layout.partitions.some(({ shard }) => shard === led.shard)) return false
    if (!led.serves(name) || !led.mayDeliver || led.isReserved) return false
    const part = led.find(name)
    if (part !== undefined) return part.catalogVersion === version
    // A moved log that is missing is still frozen, or will be reported as lost.
    const listed = retiredIn(layout, led.shard)
    return listed !== undefined && listed.movedAt === undefined
  }

  /** The layout that fits what the shard has of the topic; undefined if it stays as it is. */
  #nextLayout(led: ShardLeader, entry: TopicEntry): Layout | undefined {
    if (!this.#isCurrent(led, entry)) return undefined
    const { shard } = led
    const layout = entry.layout!
    const listed = retiredIn(layout, shard)
    const part = led.find(entry.name)
    if (listed !== undefined && isInUse(part))
      return listed.isDrained && withDrained(layout, shard, undefined)
    if (this.#context.peers.lacking('homes').length > 0) return undefined
    if (listed !== undefined && !listed.isDrained) return withDrained(layout, shard, true)
    const isNeeded = this.#logsOf(led, entry.name).some(isInUse)
    if (listed !== undefined) return isNeeded ? undefined : withoutRetired(layout, shard)
    if (!isNeeded) return undefined
    return withRetired(layout, {
      shard,
      idPrefix: part!.idPrefixes[0]!,
      movedAt: entry.version + 1,
    })
  }

  async #edit(led: ShardLeader, name: TopicName): Promise<void> {
    const { catalog, clock } = this.#context
    const known = catalog.get(name)!
    if (this.#nextLayout(led, known) === undefined) return
    try {
      // The next leader must not find messages in a partition that the catalog calls empty.
      for (const part of this.#logsOf(led, name))
        for (const channel of part.channels.values()) part.saver.saveChannel(channel)
      await led.sync(name, known.version)
      await catalog.update(name, (entry) => {
        const layout = this.#nextLayout(led, entry)
        if (layout === undefined) return false
        beginChange(entry, clock.wallMs())
        entry.layout = layout
        return true
      })
    } catch {
      // NATS has not responded, or the term has ended. A later check tries again.
    }
  }

  #deleteIfRemoved(led: ShardLeader, name: TopicName): void {
    const { catalog, logger } = this.#context
    const entry = catalog.get(name)!
    if (!isOutside(entry.layout, led.shard) || !this.#isCurrent(led, entry)) return
    const logs = this.#logsOf(led, name)
    if (logs.some(isInUse)) return
    // The topic's own log goes last, since the search after a failure goes by that one.
    const names = logs.map((one) => one.name).filter((one) => one !== name)
    led.removeLogs([...names, name])
    logger.info(`topic ${name}: deleted its empty retired partition in shard ${led.shard}`)
  }

  /** A topic's log in the shard, and those of its dead letters and records. */
  #logsOf({ servedParts }: ShardLeader, name: TopicName): TopicPart[] {
    const { broker } = this.#context
    return relatedTo(name, servedParts, (topic) => broker.find(topic)?.channels.keys() ?? [])
  }
}

function isOutside(layout: Layout | undefined, shard: number): boolean {
  return layout !== undefined && allPartitions(layout).every((one) => one.shard !== shard)
}

/** Pending messages include those in flight, and waiting parents. */
function isInUse(part: TopicPart | undefined): boolean {
  if (part === undefined) return false
  const { firstBacklog, log, releasedSequence } = part
  if (log.countBetween(releasedSequence, log.endSequence) > 0) return true
  if (pendingIn(part) > 0 || (part.schedules?.count ?? 0) > 0) return true
  return hasHistory(part) || firstBacklog.keeps(0, log.endSequence)
}

/**
 * History includes the messages whose ids are remembered. It goes by their age: a channel without
 * consumers does not pass a record at the end of its log, and so keeps that segment for good.
 */
function hasHistory({ cleaner, log, retention }: TopicPart): boolean {
  if (!cleaner.retains(0, log.endSequence)) return false
  return log.activeSinceMs < Infinity || retention.startOf(log.endSequence) < log.endSequence
}
