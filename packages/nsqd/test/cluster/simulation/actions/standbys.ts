// Faults that precede the failure of a leader, so that its successor's copy is missing, behind or damaged.

import type { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'
import type { Action } from './action.ts'
import { FAULTS } from './faults.ts'
import { fillDisk } from './full-disks.ts'
import { drain, stop } from './handovers.ts'

const TWO_HOURS_MS = 7_200_000

/** Does something to the standbys of a node's shards, and kills or stops that node halfway through. */
function before(end: Action, harm: Action): Action {
  return (cluster, leader, ms) => {
    const shards = leader.replication.coordinator?.shards.led
    const follows = ({ replication, isStopping }: SimulatedNode) =>
      !isStopping &&
      replication.coordinator?.shards.standbys?.some(({ shard }) => shards?.has(shard))
    for (const standby of cluster.listening.filter(follows)) harm(cluster, standby, ms)
    cluster.timeline.after(ms / 2, () => leader.isStopping || end(cluster, leader, ms))
  }
}

const beforeKill = (harm: Action): Action => before(FAULTS['kill']!, harm)

/** The segments of the copies that a node has not begun to serve. */
export function standbySegments({ files }: SimulatedNode): string[] {
  return files.allFiles().filter((file) => /\/shards\/\+new-[^/]+\/\d+\/\d+\.log$/.test(file))
}

function slowReads({ timeline }: SimulatedCluster, { link }: SimulatedNode, ms: number): void {
  link.readDelayMs = 5_000
  timeline.after(2 * ms, () => (link.readDelayMs = 0))
}

export const STANDBY_FAULTS: Readonly<Record<string, Action>> = {
  lagStandby: beforeKill(slowReads),
  killStandby: beforeKill(FAULTS['kill']!),
  fillStandby: beforeKill(fillDisk),
}

function failReads({ timeline }: SimulatedCluster, { link }: SimulatedNode, ms: number): void {
  link.readDelayMs = Infinity
  timeline.after(3 * ms, () => (link.readDelayMs = 0))
}

function flipBit({ random }: SimulatedCluster, node: SimulatedNode): void {
  const segments = standbySegments(node).filter((file) => node.files.readWhole(file)!.length > 0)
  if (segments.length === 0) return
  const file = random.pick(segments)
  const content = Buffer.from(node.files.readWhole(file)!)
  content[random.below(content.length)]! ^= 1
  node.files.put(file, content)
}

function misadjustClock({ timeline }: SimulatedCluster, node: SimulatedNode, ms: number): void {
  node.clock.shiftWall(TWO_HOURS_MS)
  timeline.after(Math.min(ms / 2, 1_500), () => node.clock.shiftWall(-TWO_HOURS_MS))
}

/** Standbys that still announce a current copy. The test runs these in scenarios of their own. */
export const UNFIT_STANDBYS: Readonly<Record<string, Action>> = {
  damageStandby: beforeKill(flipBit),
  misadjustStandby: beforeKill(misadjustClock),
  drainToBlockedStandby: before(drain, failReads),
  stopWithFrozenStandby: before(stop, FAULTS['stall']!),
}
