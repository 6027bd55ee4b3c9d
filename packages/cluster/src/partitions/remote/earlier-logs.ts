// A node's own log or an adopted one can have messages of a partitioned topic: if a node was down
// when it was partitioned, or they could not be moved then. Until a conversion moves those into a shard,
// other nodes fetch them like a partition's.

import { AdoptedTopics, type Broker, type TopicPart } from '@tsq/broker'

import type { Catalog } from '../catalog/catalog.ts'

/** The number of the node's own data path. */
export const OWN = 0

/**
 * Numbers the data paths that this node serves outside the shards: its own, and one for each adopted
 * node. A number stands for the logs of all topics there, which keeps announcements small.
 */
export class EarlierLogs {
  readonly #broker: Broker
  readonly #catalog: Catalog
  readonly #numbers = new WeakMap<AdoptedTopics, number>()
  #lastNumber = OWN

  constructor(broker: Broker, catalog: Catalog) {
    this.#broker = broker
    this.#catalog = catalog
  }

  /** Those that have messages of a partitioned topic. Undefined if there are none. */
  get announced(): number[] | undefined {
    const { entries } = this.#catalog
    const logs = [OWN, ...this.#adopted.map((one) => this.#numberOf(one))].filter((log) =>
      entries.some(({ name, layout }) => layout !== undefined && hasMessages(this.find(log, name))),
    )
    return logs.length > 0 ? logs : undefined
  }

  has(topic: string): boolean {
    return [this.find(OWN, topic), ...this.#adopted.map((one) => one.find(topic))].some(hasMessages)
  }

  /** The logs of each data path, by its number. */
  get all(): Map<number, readonly TopicPart[]> {
    const own = this.#broker.list().map((topic) => topic.own)
    return new Map([
      [OWN, own.filter(({ isReplicated }) => isReplicated)],
      ...this.#adopted.map((one) => [this.#numberOf(one), one.parts] as const),
    ])
  }

  find(log: number, topic: string): TopicPart | undefined {
    if (log === OWN) return this.#broker.find(topic)?.own
    return this.#adopted.find((one) => this.#numbers.get(one) === log)?.find(topic)
  }

  get #adopted(): AdoptedTopics[] {
    return [...this.#broker.mounts].filter((mount) => mount instanceof AdoptedTopics)
  }

  #numberOf(adopted: AdoptedTopics): number {
    if (!this.#numbers.has(adopted)) this.#numbers.set(adopted, ++this.#lastNumber)
    return this.#numbers.get(adopted)!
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
