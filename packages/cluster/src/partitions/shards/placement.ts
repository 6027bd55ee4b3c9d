// Which node should lead a shard. Every node computes the same from the announcements, but nothing depends on their agreeing.

import type { StandbyStatus, Status } from '../peers/peers.ts'
import { STABLE_MS } from './times.ts'

function byLoad(a: Status, b: Status): number {
  return a.shards.length - b.shards.length || (a.id < b.id ? -1 : 1)
}

/** Gives each shard to the available node that leads the fewest. Returns node ids by shard. */
export function assign(shards: readonly number[], nodes: readonly Status[]): Map<number, string> {
  const loads = nodes
    .filter(({ isAvailable }) => isAvailable)
    .map(({ id, shards: led }) => ({ id, count: led.length }))
  const assigned = new Map<number, string>()
  for (const shard of shards.toSorted((a, b) => a - b)) {
    const [idlest] = loads.toSorted((a, b) => a.count - b.count || (a.id < b.id ? -1 : 1))
    if (idlest === undefined) break
    idlest.count += 1
    assigned.set(shard, idlest.id)
  }
  return assigned
}

/** The available node that follows a shard. Of several, one that has caught up. */
export function standbyOf(shard: number, nodes: readonly Status[]): Status | undefined {
  const copyOn = ({ isAvailable, standbys }: Status): StandbyStatus | undefined =>
    isAvailable ? standbys?.find((one) => one.shard === shard) : undefined
  return nodes.find((node) => copyOn(node)?.hasCaughtUp) ?? nodes.find(copyOn)
}

/** Like {@link assign}, but a shard with a standby goes to that. */
export function successors(
  shards: readonly number[],
  nodes: readonly Status[],
): Map<number, string> {
  const assigned = assign(
    shards.filter((shard) => standbyOf(shard, nodes) === undefined),
    nodes,
  )
  for (const shard of shards) {
    const standby = standbyOf(shard, nodes)
    if (standby !== undefined) assigned.set(shard, standby.id)
  }
  return assigned
}

/** The node to which `self` should move a shard now, if any. Only the busiest node moves one, and one at a time. */
export function nextMove(self: Status, others: readonly Status[]): Status | undefined {
  const all = [self, ...others].toSorted(byLoad)
  if (all.at(-1) !== self || all.some(({ isMoving }) => isMoving)) return undefined
  const target = all.find(({ isAvailable, upMs }) => isAvailable && upMs >= STABLE_MS)
  return target !== undefined && self.shards.length > target.shards.length + 1 ? target : undefined
}
