// Fills the disks of a simulated cluster, and follows every yes of `tsq ok-to-stop` by stopping each machine.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterFindings, reportOf } from '@tsq/admin'
import { idsOf, publishTo, SimulatedCluster, statsOf, subscribe } from '@tsq/nsqd/testing'
import { SEED } from '@tsq/testing'

import { okToStopOf } from '../../src/status/redundancy.ts'

const MIB = 1024 * 1024
const NODE_IDS = [1, 2, 3]
const BACKLOG = 24
/** Simulated nodes test no links, and the simulated NATS is never behind. */
const DIAGNOSIS = {
  age_ms: 0,
  servers: [],
  routes: [],
  nodes: [],
  replicas: [],
  catch_up: { behind: [] },
}

type Fault = (cluster: SimulatedCluster) => void

/** The reserve of these disks is 32 MiB. */
const natsDisks =
  (nodeIds: number[], free: number, used: number): Fault =>
  ({ nats }) => {
    for (const id of nodeIds)
      Object.assign(nats.serverDisks.get(id)!, { freeBytes: free * MIB, usedBytes: used * MIB })
  }

const nsqdDisks =
  (nodeIds: number[], freeBytes: number): Fault =>
  (cluster) => {
    for (const id of nodeIds) cluster.diskOf(id).fill(freeBytes)
  }

async function clusterAfter(fault: Fault): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(SEED)
  for (const id of NODE_IDS) {
    const disk = { totalBytes: 400 * MIB, freeBytes: 300 * MIB, usedBytes: MIB, isRunning: true }
    cluster.nats.serverDisks.set(id, { name: `nats-${id}`, ...disk })
    cluster.add()
  }
  await cluster.timeline.until(() => cluster.listening.length === NODE_IDS.length, 10_000)
  await cluster.change({ kind: 'set', values: { partitions: 3, order_by: 'json:/key' } })
  for (let id = 0; id < BACKLOG; id++)
    await publishTo(cluster, cluster.nodes[0]!, { id, key: id, padding: 'x'.repeat(2_000) })
  await cluster.timeline.pass(4_000)
  fault(cluster)
  await cluster.timeline.pass(2_000)
  return cluster
}

function reasonsOf(cluster: SimulatedCluster): string {
  const reports = cluster.listening.map(({ name, nodeId, broker, flow, replication }) => {
    const volume = { free: Math.min(cluster.diskOf(nodeId).freeBytes, 400 * MIB), size: 400 * MIB }
    const stats = statsOf({ name, broker, flow, replication, volume })
    const tested = { ...stats, replication: { ...stats.replication!, diagnosis: DIAGNOSIS } }
    return reportOf(name, tested, { sentMs: 0, receivedMs: 0 })
  })
  return okToStopOf(reports, [], clusterFindings(reports, []), 0).reasons.join('; ')
}

/** Whether the others adopt the node's stream, accept every key and deliver everything. */
async function survives(cluster: SimulatedCluster, nodeId: number): Promise<boolean> {
  const { timeline, nats } = cluster
  await timeline.wait(cluster.nodes[nodeId - 1]!.stop(), 60_000)
  nats.serverDisks.get(nodeId)!.isRunning = false
  if (!(await timeline.until(() => nats.nodes.byName.size === 2, 60_000))) return false
  for (let id = BACKLOG; id < 2 * BACKLOG; id++) {
    if (!(await publishTo(cluster, cluster.listening[id % 2]!, { id, key: id }))) return false
  }
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  return timeline.until(() => new Set(idsOf(deliveries)).size === 2 * BACKLOG, 10_000)
}

for (const [situation, fault] of [
  ['all disks of NATS are just above their reserve', natsDisks(NODE_IDS, 33, 1)],
  ['the disks of nsqd have little room, but enough', nsqdDisks(NODE_IDS, MIB)],
] as const) {
  test(`any machine may stop when ${situation}`, async () => {
    for (const id of NODE_IDS) {
      const cluster = await clusterAfter(fault)
      assert.equal(reasonsOf(cluster), '')
      assert.ok(await survives(cluster, id), `without machine ${id}`)
    }
  })
}

for (const [situation, fault, reason] of [
  ['other files have filled a disk of NATS', natsDisks([3], 15, 1), /NATS server is nearly full/],
  ['messages have filled one', natsDisks([3], 15, 200), /replication is not open/],
  ['the adopters have only their reserve', nsqdDisks([2, 3], 60_000), /room for the backlog/],
  ['the successors cannot hold a shard', nsqdDisks([2, 3], 6_000), /room for the partitions/],
] as const) {
  test(`the answer is rightly no when ${situation}`, async () => {
    const cluster = await clusterAfter(fault)
    assert.match(reasonsOf(cluster), reason)
    assert.equal(await survives(cluster, 1), false)
  })
}
