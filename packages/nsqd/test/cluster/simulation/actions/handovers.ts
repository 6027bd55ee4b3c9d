// Planned handovers, with handlers that take almost as long as the message timeout.

import type { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'
import type { Action } from './action.ts'

/** Lets slow handlers begin before the handover. */
const LEAD_MS = 500
/** Messages without a consumer block a drain, so the operator stops the node after this long. */
const DRAIN_LIMIT_MS = 20_000

function withSlowHandlers(cluster: SimulatedCluster, node: SimulatedNode, run: () => void): void {
  const { timeline } = cluster
  cluster.history.handlers.slowUntilMs = timeline.now + 2 * LEAD_MS
  timeline.after(LEAD_MS, () => node.isStopping || run())
}

function stopAndRestart(cluster: SimulatedCluster, node: SimulatedNode, ms: number): void {
  if (node.isStopping) return
  void node.stop().then(() => cluster.timeline.after(ms / 4, () => cluster.restart(node)))
}

export const stop: Action = (cluster, node, ms) =>
  withSlowHandlers(cluster, node, () => stopAndRestart(cluster, node, ms))

export const drain: Action = (cluster, node, ms) =>
  withSlowHandlers(cluster, node, () => {
    const endMs = cluster.timeline.now + DRAIN_LIMIT_MS
    node.broker.isDraining = true
    const check = (): void => {
      if (node.replication.coordinator?.shards.led.size && node.clock.now() < endMs)
        node.clock.after(100, check)
      else stopAndRestart(cluster, node, ms)
    }
    check()
  })
