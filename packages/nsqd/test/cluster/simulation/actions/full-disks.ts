import { FIRST_CHANNEL } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import type { Action } from './action.ts'
import { FAULTS } from './faults.ts'

/** Longer than any other actions can keep consumers waiting. */
const DRAIN_LIMIT_MS = 150_000

/** The disks stay full until consumers have drained what was acknowledged. */
function fill(cluster: SimulatedCluster, nodeIds: readonly number[], ms: number): void {
  const { timeline, history, random } = cluster
  const endMs = timeline.now + ms + DRAIN_LIMIT_MS
  const repairs = nodeIds.map((id) => cluster.diskOf(id).fill(random.pick([0, 300, 5_000])))
  timeline.after(ms, () => {
    const backlog = new Set(history.missing(FIRST_CHANNEL))
    const check = (): void => {
      const left = history.missing(FIRST_CHANNEL).filter((one) => backlog.has(one))
      if (left.length === 0) for (const repair of repairs) repair()
      else if (timeline.now < Math.max(endMs, cluster.idleUntilMs + DRAIN_LIMIT_MS))
        timeline.after(1_000, check)
      else history.violations.push(`undelivered on full disks: ${left.slice(0, 5).join(', ')}`)
    }
    check()
  })
}

export const fillDisk: Action = (cluster, { nodeId }, ms) => fill(cluster, [nodeId], ms)

/** Half of the time the node also crashes, so that its shards must be restored on a full disk. */
export const fillAllDisks: Action = (cluster, node, ms) => {
  const { nodes, random, timeline } = cluster
  fill(
    cluster,
    nodes.map(({ nodeId }) => nodeId),
    ms,
  )
  if (random.chance(0.5))
    timeline.after(ms / 2, () => node.isStopping || FAULTS['kill']!(cluster, node, ms))
}
