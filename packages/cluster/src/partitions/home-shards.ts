// Chooses the shard of a topic with one partition. See docs/dev/partitions.md#the-shard-of-a-new-topic.

import { MAX_PARTITIONS } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import type { Catalog } from './catalog/catalog.ts'
import { ShardUse } from './catalog/shard-use.ts'

/** Nodes that start together may not have heard each other yet. */
const MIN_NODES = 3
/** Each node gets a further shard once the shards have this many partitions on average. */
const PARTITIONS_PER_SHARD = 32
/** Choices whose topics were never created are forgotten beyond this number. */
const MAX_PENDING = 4_096

/**
 * The shard with the fewest partitions. An unused shard counts only while the cluster has too few for its nodes and topics.
 *
 * @param loads the number of partitions in each shard that has any.
 */
export function leastUsedShard(loads: ReadonlyMap<number, number>, nodeCount: number): number {
  const nodes = Math.max(nodeCount, MIN_NODES)
  const total = loads.values().reduce((sum, load) => sum + load, 0)
  const wanted = nodes * Math.ceil((total + 1) / (nodes * PARTITIONS_PER_SHARD))
  const [shard] = Array.from({ length: MAX_PARTITIONS }, (_, one) => one)
    .filter((one) => loads.size < wanted || loads.has(one))
    .toSorted((a, b) => (loads.get(a) ?? 0) - (loads.get(b) ?? 0))
  return shard!
}

/** This node's choices. Those that are not in the catalog yet count as load, or a burst of new topics would all get one shard. */
export class HomeShards {
  readonly #catalog: Pick<Catalog, 'entries' | 'get'>
  /** Oldest first. An entry's `partitionCount` rises when the topic gets its partitions. */
  readonly #pending = new Map<TopicName, { shard: number; partitionCount: number }>()

  constructor(catalog: Pick<Catalog, 'entries' | 'get'>) {
    this.#catalog = catalog
  }

  /** Returns the same shard until the topic has partitions. */
  choose(topic: TopicName, nodeCount: number): number {
    const countOf = (name: TopicName): number => this.#catalog.get(name)?.partitionCount ?? 0
    const loads = new Map(ShardUse.of(this.#catalog.entries).loads)
    for (const [name, { shard, partitionCount }] of this.#pending) {
      if (countOf(name) > partitionCount || this.#pending.size > MAX_PENDING)
        this.#pending.delete(name)
      else loads.set(shard, (loads.get(shard) ?? 0) + 1)
    }
    const placed = this.#catalog.get(topic)?.layout?.partitions[0]
    if (placed !== undefined) return placed.shard
    return this.#pending.getOrInsertComputed(topic, () => ({
      shard: leastUsedShard(loads, nodeCount),
      partitionCount: countOf(topic),
    })).shard
  }
}
