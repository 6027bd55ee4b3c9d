// A node's own log can have messages of a partitioned topic: if the node was down when the topic got
// its partitions, or they could not be moved then. Until a conversion moves those into a shard, other
// nodes fetch them like a partition's.

import { type Broker, RestoredTopics, type TopicPart } from '@tsq/broker'

import type { Catalog } from '../catalog/catalog.ts'

/** The number of the node's own data path. */
export const OWN = 0

/**
 * Numbers the data paths that this node has outside the shards: its own, and one for each restored
 * stream. A number stands for the logs of all topics there, which keeps announcements small.
 */
export class EarlierLogs {
  readonly #broker: Broker
  readonly #catalog: Catalog
  readonly #numbers = new WeakMap<RestoredTopics, number>()
  #lastNumber = OWN

  constructor(broker: Broker, catalog: Catalog) {
    this.#broker = broker
    this.#catalog = catalog
  }

  /** Those that deliver messages of a partitioned topic. Undefined if there are none. */
  get announced(): number[] | undefined {
    const isHere = this.#catalog.entries.some(({ name, layout }) => layout && this.has(name))
    return isHere ? [OWN] : undefined
  }

  has(topic: string): boolean {
    return hasMessages(this.find(OWN, topic))
  }

  /** The logs of each data path that belong in shards, by its number. */
  get all(): Map<number, readonly TopicPart[]> {
    const { mounts, replicated } = this.#broker
    const own = this.#broker
      .list()
      .filter(({ name, isReplicated }) => isReplicated && !replicated.isOfLocalTopic(name))
    const restored = [...mounts].filter((mount) => mount instanceof RestoredTopics)
    return new Map([
      [OWN, own.map((topic) => topic.own)],
      ...restored.map((one) => [this.#numberOf(one), one.parts] as const),
    ])
  }

  /** A log that delivers. Those of restored streams do not. */
  find(log: number, topic: string): TopicPart | undefined {
    return log === OWN ? this.#broker.find(topic)?.own : undefined
  }

  #numberOf(restored: RestoredTopics): number {
    return this.#numbers.getOrInsertComputed(restored, () => ++this.#lastNumber)
  }
}

/** Schedules count too. So does history, because an ephemeral channel on another node may begin with it. */
export function hasMessages(part: TopicPart | undefined): boolean {
  if (part === undefined) return false
  if ((part.schedules?.count ?? 0) > 0) return true
  // Each announcement asks this of every topic, and nearly all such logs are empty.
  if (part.log.countBetween(part.log.firstSequence, part.endSequence) === 0) return false
  if (part.stats().depth > 0 || part.cleaner.retains(0, part.log.committedSequence)) return true
  return part.channels.values().some(({ pendingCount }) => pendingCount > 0)
}

/** The pending messages of the channel that has the most. */
export function pendingIn(part: TopicPart): number {
  const counts = Array.from(part.channels.values(), ({ pendingCount }) => pendingCount)
  return part.stats().depth + counts.reduce((most, count) => Math.max(most, count), 0)
}
