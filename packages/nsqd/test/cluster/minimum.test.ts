// A node that is older than the oldest release which may share a cluster with this one.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'

const refusalOf = ({ name }: SimulatedNode): RegExp =>
  new RegExp(`older than 0\\.8\\.0 runs at ${name}, .* Upgrade every node to 0\\.8\\.0 first`)

/** Adds a node whose announcements lack these features, as those of another release would. */
async function addWithout(cluster: SimulatedCluster, features: RegExp): Promise<SimulatedNode> {
  const node = cluster.add(undefined, undefined, { omitsPeerProtocol: true })
  const publish = node.link.publish.bind(node.link)
  node.link.publish = (subject, body) => {
    const text = Buffer.from(body).toString().replace(features, '')
    publish(subject, subject === 'status' ? Buffer.from(text) : body)
  }
  assert.ok(await cluster.timeline.until(() => node.isListening, 10_000))
  return node
}

test('a node refuses to join beside one that is too old, names it, and writes nothing', async () => {
  const cluster = new SimulatedCluster(SEED)
  const old = await addWithout(cluster, /,"locate".*?(?=\])/)
  const added = cluster.add()
  await cluster.timeline.pass(5_000)
  assert.equal(added.isListening, false)
  assert.match(cluster.history.violations.join(), refusalOf(old))
  assert.equal(cluster.nats.nodes.byName.size, 1)
})

test('a node joins beside one of the minimum release', async () => {
  const cluster = new SimulatedCluster(SEED)
  const previous = await addWithout(cluster, /(?<="locate").*?(?=\])/)
  const added = cluster.add()
  await cluster.timeline.pass(5_000)
  assert.deepEqual(cluster.history.violations, [])
  assert.deepEqual(added.coordinator.peers.lacking('migrates_number_keys'), [previous.name])
})

for (const keepsResults of [false, true]) {
  test(`a late node without results gets ${keepsResults ? 'no shard once a queue keeps them' : 'shards while no queue keeps them'}`, async () => {
    const cluster = new SimulatedCluster(SEED)
    const upgraded = cluster.add()
    await cluster.timeline.until(() => upgraded.isListening, 10_000)
    await cluster.timeline.pass(5_000)
    await cluster.change({
      kind: 'set',
      values: { partitions: 6, keep_results: keepsResults ? 'yes' : 'no' },
    })
    const late = await addWithout(cluster, /,"results"/)
    await cluster.timeline.pass(150_000)
    assert.equal(late.coordinator.peers.self.shards.length > 0, !keepsResults)
  })
}

test('a header or several fields are refused as an id or a key while a node would misread them', async () => {
  const cluster = new SimulatedCluster(SEED)
  const previous = await addWithout(cluster, /,"message_fields"/)
  const added = cluster.add()
  await cluster.timeline.pass(5_000)
  const check = (values: Record<string, string>) => () =>
    added.coordinator.operations.checkSettings('t' as TopicName, values)
  const refusal = new RegExp(`upgrade every nsqd first; too old: ${previous.name}`)
  assert.throws(check({ dedupe_by: 'json:/source,json:/id' }), refusal)
  assert.throws(check({ order_by: 'header:tenant' }), refusal)
  assert.doesNotThrow(check({ dedupe_by: 'json:/id' }))
})

test('a node starts after one that was too old has been killed', async () => {
  const cluster = new SimulatedCluster(SEED)
  const old = await addWithout(cluster, /,"locate".*?(?=\])/)
  old.kill()
  const again = cluster.restart(old)
  assert.ok(await cluster.timeline.until(() => again.isListening, 10_000))
  assert.deepEqual(cluster.history.violations, [])
})

test('a running node logs one that is too old once, and does not take it for a peer', async () => {
  const cluster = await SimulatedCluster.start(SEED, 1, 0, false)
  const [running] = cluster.listening as [SimulatedNode]
  const old = await addWithout(cluster, /,"features":\[.*?\]/)
  await cluster.timeline.pass(20_000)
  const { peers } = running.coordinator
  assert.equal(running.notes.filter((text) => refusalOf(old).test(text)).length, 1)
  assert.deepEqual([peers.others, peers.lacking('locate')], [[], [old.name]])
  old.kill()
  await cluster.timeline.pass(20_000)
  assert.deepEqual(peers.lacking('locate'), [])
})
