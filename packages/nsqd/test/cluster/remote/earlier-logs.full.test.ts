import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type ChannelName } from '@tsq/protocol'

import { TOPIC } from '../simulation/clients.ts'
import { partitionWithoutMoving } from '../simulation/earlier/without-moving.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { CHANNEL, justUpgradedWith, leaderOf, publishTo } from '../support.ts'
import { consumerOn } from './support.ts'

/** A topic that was partitioned without a conversion after each node has taken `count` messages of one key: 10…, 20… and 30…. */
async function stage(count: number, values: object = {}) {
  const cluster = await justUpgradedWith(values)
  const { nodes, timeline } = cluster
  const idsAt = (node: SimulatedNode) =>
    Array.from({ length: count }, (_, i) => node.nodeId * 10 + i)
  for (const node of nodes) {
    for (const id of idsAt(node)) assert.ok(await publishTo(cluster, node, { id, key: 0 }))
  }
  await partitionWithoutMoving(cluster, 1)
  await timeline.pass(2_000)
  const leader = leaderOf(cluster)!
  const [holder, relay] = nodes.filter((one) => one !== leader) as [SimulatedNode, SimulatedNode]
  return {
    cluster,
    nodes,
    leader,
    holder,
    relay,
    idsAt,
    pass: (ms: number) => timeline.pass(ms),
  }
}

const channelAt = (node: SimulatedNode, name: string = CHANNEL) =>
  node.broker.find(TOPIC)!.channels.get(name as ChannelName)
const idsIn = ({ received }: ReturnType<typeof consumerOn>): number[] =>
  received.map(({ body }) => JSON.parse(body).id)

test('one node delivers the earlier messages of all, without pauses, and then stops watching', async () => {
  const { nodes, holder, relay, idsAt, pass } = await stage(8, { dedupe_by: 'off' })
  const consumer = consumerOn(relay, { finishes: true })
  await pass(900)
  for (const node of nodes) {
    const ids = idsAt(node)
    assert.deepEqual(
      idsIn(consumer).filter((id) => ids.includes(id)),
      ids,
    )
  }
  await pass(4_000)
  for (const node of nodes) {
    assert.equal(channelAt(node)!.own.pendingCount, 0)
    assert.equal(node.coordinator.peers.self.earlierLogs, undefined)
  }
  assert.ok(channelAt(holder)!.sources.isSingle)
  assert.equal(channelAt(holder)!.own.remoteConsumers, undefined)
})

test('a node that stops waits for the handlers of its earlier messages on another node', async () => {
  const { cluster, holder, relay, pass } = await stage(1)
  const consumer = consumerOn(relay, { ready: 3 })
  await pass(500)
  const stopped = holder.stop()
  await pass(2_000)
  for (const { id } of consumer.received) consumer.connection.send(`FIN ${id}\n`)
  await cluster.timeline.wait(stopped)
  const restarted = cluster.restart(holder)
  await pass(5_000)
  assert.equal(channelAt(restarted)!.own.pendingCount, 0)
  assert.equal(consumer.received.length, 3)
})

test('an ephemeral channel lives on a node with earlier history for as long as it is watched', async () => {
  const { holder, relay, pass } = await stage(1, { retain_for: '1h' })
  const channel = 'tail#ephemeral'
  const remote = consumerOn(relay, { channel })
  const local = consumerOn(holder, { channel })
  await pass(500)
  local.connection.destroy()
  await pass(100)
  assert.notEqual(channelAt(holder, channel), undefined)
  remote.connection.destroy()
  await pass(2_000)
  assert.equal(channelAt(holder, channel), undefined)
})

test('an earlier message that comes due is offered at once', async () => {
  const { holder, relay, pass } = await stage(1)
  const consumer = consumerOn(relay, { ready: 3 })
  await pass(900)
  const { id } = consumer.received.find(({ body }) => JSON.parse(body).id === holder.nodeId * 10)!
  for (let attempt = 2; attempt <= 4; attempt++) {
    consumer.connection.send(`REQ ${id} 50\n`)
    await pass(200)
    assert.equal(consumer.seen().at(-1), `${holder.nodeId * 10}/${attempt}`)
  }
})
