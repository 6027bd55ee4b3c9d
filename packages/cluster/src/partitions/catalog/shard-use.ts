import type { TopicName } from '@tsq/protocol'

import { allPartitions, partitionsInUse, type TopicEntry } from './entry.ts'

/** Which topics the shards hold, according to one state of the catalog. */
export class ShardUse {
  static readonly #byEntries = new WeakMap<readonly TopicEntry[], ShardUse>()
  /** By shard, the topics with a partition there, including retired partitions. */
  readonly topics = new Map<number, Set<TopicName>>()
  /** For each shard with partitions in use, their number. */
  readonly loads = new Map<number, number>()

  /** Computed once for each array, so that callers need not look at every topic. */
  static of(entries: readonly TopicEntry[]): ShardUse {
    return this.#byEntries.getOrInsertComputed(entries, () => new ShardUse(entries))
  }

  private constructor(entries: readonly TopicEntry[]) {
    for (const { name, layout } of entries) {
      for (const { shard } of allPartitions(layout))
        this.topics.getOrInsertComputed(shard, () => new Set()).add(name)
      for (const { shard } of partitionsInUse(layout))
        this.loads.set(shard, (this.loads.get(shard) ?? 0) + 1)
    }
  }

  /** The shards with partitions in use. */
  get shards(): number[] {
    return [...this.loads.keys()]
  }
}
