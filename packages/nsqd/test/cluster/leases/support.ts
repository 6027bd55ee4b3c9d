import assert from 'node:assert/strict'

import type { SimulatedCluster } from '../simulation/cluster.ts'
import { type Run, Worker } from '../simulation/leases/worker.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { CHANNEL, leaderOf } from '../support.ts'

export const TIMEOUT_MS = 60_000
export const FLAGS = { msgTimeoutMs: TIMEOUT_MS }

/** A worker whose handlers run until the test ends them. It reconnects to `at.node`. */
export function workerOn(
  { timeline }: SimulatedCluster,
  node: SimulatedNode,
  ready = 1,
  holder = 1,
) {
  const runs: Run[] = []
  const at = { node }
  const choose = () => (at.node.isListening ? at.node : undefined)
  const onRun = (run: Run): void => void runs.push(run)
  const worker = new Worker(timeline, { holder, channel: CHANNEL, ready, choose, onRun })
  /** Each delivery as `number/attempts`. */
  const seen = () => runs.map(({ body, attempts }) => `${JSON.parse(body).id}/${attempts}`)
  return { worker, runs, at, seen }
}

/** Makes shard 0 move to this node, and returns once that leads it. Its leader keeps running. */
export async function moveTo(cluster: SimulatedCluster, successor: SimulatedNode): Promise<void> {
  // A leader that asked a node which has stood down would be refused, and wait long for its next attempt.
  const leader = leaderOf(cluster)
  for (const node of cluster.listening.filter((one) => one !== leader)) {
    node.coordinator.shards.standsDown = () => node !== successor
    node.coordinator.peers.announce()
  }
  await cluster.timeline.pass(200)
  if (leader !== undefined) leader.coordinator.shards.standsDown = () => leader !== successor
  assert.ok(await cluster.timeline.until(() => leaderOf(cluster) === successor, 20_000, 1))
}
