// Follows the advice about messages that have not reached their leader, on the simulated cluster.

import assert from 'node:assert/strict'

import { testAdvice } from '@tsq/admin/testing'
import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'
import { CHANNEL, idsOf, publishTo, subscribe } from '../cluster/support.ts'
import { findingsOf } from '../support/status.ts'

/** Two nodes of 0.9.0, each with a message in its own stream. */
async function released(values: object = {}) {
  const cluster = new SimulatedCluster(SEED)
  const { timeline } = cluster
  const start = () => cluster.add(undefined, undefined, { isReleased: true })
  const nodes = [start(), start()] as const
  await timeline.pass(5_000)
  await cluster.change({ kind: 'set', values: { ...values } })
  await cluster.change({ kind: 'create', channel: CHANNEL })
  await timeline.pass(4_000)
  for (const [id, node] of nodes.entries())
    assert.ok(await publishTo(cluster, node, { id, key: id }))
  const upgrade = async (node: SimulatedNode): Promise<SimulatedNode> => {
    await timeline.wait(node.stop(), 60_000)
    const next = cluster.restart(node)
    await timeline.pass(12_000)
    return next
  }
  return { cluster, timeline, nodes, upgrade, look: () => findingsOf(cluster.listening) }
}

async function deliveredBy(cluster: SimulatedCluster): Promise<number[]> {
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(5_000)
  return idsOf(deliveries).toSorted((a, b) => a - b)
}

testAdvice('MOVING.upgrade', async (follow) => {
  const { cluster, timeline, nodes, upgrade, look } = await released()
  nodes[0].broker.find(TOPIC)!.channel('archive' as ChannelName)
  await upgrade(nodes[0])
  await follow(look, async ({ level, cause, facts }) => {
    assert.deepEqual([level, facts['nodes']], ['notice', nodes[1].name])
    assert.match(cause, /will get the whole topic: \w+\/archive \(node1/)
    await upgrade(nodes[1])
    await timeline.pass(40_000)
    assert.deepEqual(await deliveredBy(cluster), [0, 1])
  })
})

testAdvice('MOVING.cause', async (follow) => {
  const { cluster, timeline, nodes, upgrade, look } = await released({ order_by: 'json:/key' })
  nodes[0].broker.find(TOPIC)!.changeSettings({ max_attempts: 3 })
  nodes[1].broker.find(TOPIC)!.changeSettings({ max_attempts: 4 })
  for (const node of nodes) await upgrade(node)
  await timeline.pass(70_000)
  await follow(look, async ({ level, cause }) => {
    assert.equal(level, 'warning')
    assert.match(cause, /max_attempts/)
    await cluster.change({ kind: 'set', values: { max_attempts: 5 } })
    await timeline.pass(60_000)
    assert.deepEqual(await deliveredBy(cluster), [0, 1])
  })
})

testAdvice('MOVING.stream', async (follow) => {
  const { cluster, timeline, nodes, upgrade, look } = await released()
  const survivor = await upgrade(nodes[0])
  const makeRoom = cluster.diskOf(survivor.nodeId).fill(60_000)
  nodes[1].kill()
  await timeline.pass(40_000)
  await follow(look, async () => {
    makeRoom()
    await timeline.pass(70_000)
    assert.deepEqual(await deliveredBy(cluster), [0, 1])
  })
})

testAdvice('MOVING.keep', async (follow) => {
  const cluster = new SimulatedCluster(SEED)
  const { timeline } = cluster
  const local = cluster.add(undefined, undefined, { replicatedTopics: 'other' })
  cluster.add()
  await timeline.pass(5_000)
  assert.ok(await publishTo(cluster, local, { id: 1, key: 1 }))
  await timeline.wait(local.stop())
  const node = cluster.restart(local)
  assert.ok(await timeline.until(() => node.replication.unreplicatedBytes > 0, 10_000, 5))
  await follow(
    () => findingsOf(cluster.listening),
    async () => {
      await timeline.pass(20_000)
      node.kill()
      await timeline.pass(15_000)
      assert.deepEqual(await deliveredBy(cluster), [1])
    },
  )
})

testAdvice('STREAM_DAMAGED.keep', async (follow) => {
  const { cluster, timeline, nodes, upgrade, look } = await released()
  const lost = nodes[1]
  const streamName = lost.replication.streamName!
  await upgrade(nodes[0])
  for (const id of [2, 3]) assert.ok(await publishTo(cluster, lost, { id, key: id }))
  const { records } = cluster.nats.nodes.byName.get(streamName)!
  records.delete([...records].find(([, record]) => record.includes('"id":2'))![0])
  lost.kill()
  await timeline.pass(90_000)
  await follow(look, async () => {
    await cluster.nats.nodes.delete(streamName)
    cluster.restart(lost)
    await timeline.pass(30_000)
    assert.ok((await deliveredBy(cluster)).includes(2), 'the kept disk has the lost message')
  })
})
