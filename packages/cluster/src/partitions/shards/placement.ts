// Which node should lead a shard. Every node computes the same from the announcements, but nothing depends on their agreeing.

import { PROBATION } from '../../detection/times.ts'
import { hasRelapsed, shouldVacate } from '../../detection/trust.ts'
import { probationOf, recordOf } from '../peers/node-trust.ts'
import type { StandbyStatus, Status } from '../peers/status.ts'

function byLoad(a: Status, b: Status): number {
  return a.shards.length - b.shards.length || (a.id < b.id ? -1 : 1)
}

/**
 * The available nodes, without those that keep failing unless no other is left.
 *
 * @param all every node, including this one.
 */
export function steadiest(nodes: readonly Status[], all: readonly Status[]): Status[] {
  const available = nodes.filter(({ isAvailable }) => isAvailable)
  const steady = available.filter((node) => !hasRelapsed(probationOf(node, all)))
  return steady.length > 0 ? steady : available
}

/** Whether `self` keeps failing, and should hand its shards to nodes that do not. */
export function shouldHandOver(self: Status, others: readonly Status[]): boolean {
  const all = [self, ...others]
  const available = others.filter(({ isAvailable }) => isAvailable)
  return shouldVacate(
    probationOf(self, all),
    available.map((node) => probationOf(node, all)),
  )
}

/**
 * Whether new consumers should go to the other nodes too. That ends soon after the last failure, since
 * a rolling restart may wait for the probe.
 */
export function isFlapping(self: Status, others: readonly Status[]): boolean {
  const healthyMs = probationOf(self, [self, ...others])?.healthyMs ?? Infinity
  return healthyMs < PROBATION.firstMs && shouldHandOver(self, others)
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

/**
 * Like {@link assign} among the steadiest nodes, but a shard with a standby goes to that. Even a
 * standby that keeps failing serves sooner than a node that must read the whole shard.
 */
export function successors(
  shards: readonly number[],
  nodes: readonly Status[],
  all: readonly Status[] = nodes,
): Map<number, string> {
  const steady = steadiest(nodes, all)
  const assigned = assign(
    shards.filter((shard) => standbyOf(shard, nodes) === undefined),
    steady,
  )
  for (const shard of shards) {
    const standby = standbyOf(shard, [...steady, ...nodes])
    if (standby !== undefined) assigned.set(shard, standby.id)
  }
  return assigned
}

/** The node to which `self` should move a shard now, if any. Only the busiest node moves one, and one at a time. */
export function nextMove(self: Status, others: readonly Status[]): Status | undefined {
  const all = [self, ...others].toSorted(byLoad)
  if (all.at(-1) !== self || all.some(({ isMoving }) => isMoving)) return undefined
  // A new process must earn trust too, since nobody may remember how the last one ended.
  const isTrusted = (node: Status): boolean =>
    node.upMs >= PROBATION.firstMs && (recordOf(node, self) ?? probationOf(node, all)) === undefined
  const target = all.find((node) => node.isAvailable && isTrusted(node))
  return target !== undefined && self.shards.length > target.shards.length + 1 ? target : undefined
}
