// Faults that precede the failure of a leader, so that its successor's copy is missing, behind or damaged.

import type { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'
import type { Action } from './action.ts'
import { FAULTS } from './faults.ts'
import { fillDisk } from './full-disks.ts'

/** Does something to the standbys of a node's shards, and kills that node halfway through. */
function beforeKill(harm: Action): Action {
  return (cluster, leader, ms) => {
    const shards = leader.replication.coordinator?.shards.led
    const follows = ({ replication, isStopping }: SimulatedNode) =>
      !isStopping &&
      replication.coordinator?.shards.standbys?.some(({ shard }) => shards?.has(shard))
    for (const standby of cluster.listening.filter(follows)) harm(cluster, standby, ms)
    cluster.timeline.after(ms / 2, () => leader.isStopping || FAULTS['kill']!(cluster, leader, ms))
  }
}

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
