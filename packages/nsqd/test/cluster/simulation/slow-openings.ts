// Work takes no simulated time, so a node would open all its partitions in one instant.

import { MAX_PARTITIONS } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { SimulatedCluster } from './cluster.ts'
import type { SimulatedNode } from './node.ts'

/** Blocks a process for this long, and lets it see that on its clock. */
export function workOf({ clock }: SimulatedNode): (ms: number) => void {
  const idleNow = clock.now.bind(clock)
  let busyUntilMs = 0
  clock.now = () => Math.max(idleNow(), busyUntilMs)
  return (ms) => {
    busyUntilMs = clock.now() + ms
    clock.pauseFor(busyUntilMs - idleNow())
  }
}

/** Makes each log of a takeover cost this much, on present and future nodes. Returns the list to which their names are added. */
export function slowOpenings(cluster: SimulatedCluster, ms: number): string[] {
  const opened: string[] = []
  const slowDown = (node: SimulatedNode): SimulatedNode => {
    const work = workOf(node)
    const rename = node.disk.rename.bind(node.disk)
    node.disk.rename = (from, to) => {
      rename(from, to)
      const name = /\/shards\/\d[^/]*\/topics\/([^/]+)$/.exec(to)?.[1]
      if (name === undefined || from.includes('/topics/')) return
      opened.push(name)
      work(ms)
    }
    return node
  }
  const add = cluster.add.bind(cluster)
  cluster.add = (...args) => slowDown(add(...args))
  cluster.nodes.forEach(slowDown)
  return opened
}

/** Adds topics with the channel `c`, and a partition in every shard. By name they come before that of the clients. */
export async function addIdleTopics(cluster: SimulatedCluster, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await cluster.change(
      { kind: 'set', values: { partitions: MAX_PARTITIONS, order_by: 'json:/key' } },
      `idle-${i}`,
    )
    await cluster.change({ kind: 'create', channel: 'c' as ChannelName }, `idle-${i}`)
  }
}
