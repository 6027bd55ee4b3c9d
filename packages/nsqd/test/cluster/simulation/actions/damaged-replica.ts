import type { Action } from './action.ts'

/** One NATS server's disk damages records of every shard. The node dies, so that its shards are read from there. */
export const damageReplica: Action = (cluster, node, ms) => {
  const { shards, random } = cluster.nats
  const isNoticed = random.chance(0.5)
  const share = random.pick([0.02, 0.2])
  for (const [streamName, { records, first }] of shards.byName) {
    const numbers = [...records.keys()].filter((at) => random.chance(at < first + 3 ? 0.5 : share))
    shards.damage(streamName, { numbers: new Set(numbers), isNoticed })
  }
  node.kill()
  cluster.timeline.after(ms, () => cluster.restart(node))
}
