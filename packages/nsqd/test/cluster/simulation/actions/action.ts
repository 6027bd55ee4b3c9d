import type { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'

/**
 * A fault or an operator's action. It starts now and schedules its own end, after which the cluster must recover. It may overlap
 * other actions, so the node may have died by then. It reports a broken rule in `cluster.history.violations`.
 *
 * @param node is running, and usually leads a shard.
 * @param ms a random duration of 1 to 18 s.
 */
export type Action = (cluster: SimulatedCluster, node: SimulatedNode, ms: number) => void
