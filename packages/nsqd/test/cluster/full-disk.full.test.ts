import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import {
  CHANNEL,
  clusterWith,
  type Delivery,
  idsOf,
  justUpgradedWith,
  leaderOf,
  publishTo,
  subscribe,
} from './support.ts'

const IDS = Array.from({ length: 20 }, (_, i) => i)
const padding = 'x'.repeat(1_000)
const finish = ({ respond }: Delivery) => respond('FIN')

/** One partition with a backlog, on disks that another program has filled. */
async function withFullDisks(values = {}) {
  // A local publish must not be the first to find the disk full.
  const cluster = await clusterWith({ partitions: 1, ...values }, {}, false)
  const { timeline, listening } = cluster
  const leader = leaderOf(cluster)!
  for (const id of IDS) assert.ok(await publishTo(cluster, leader, { id, key: 0, padding }))
  // An ordered channel saves its held messages. That write must not be the first to find the disk full.
  await timeline.pass(3_000)
  const repairs = listening.map(({ nodeId }) => cluster.diskOf(nodeId).fill(0))
  await timeline.pass(6_000)
  return { cluster, timeline, leader, repairs }
}

async function drain(cluster: SimulatedCluster, ms = 20_000): Promise<number[]> {
  const deliveries = subscribe(cluster, finish)
  await cluster.timeline.pass(ms)
  return idsOf(deliveries)
}

test('a leader keeps its shard, refuses publishes and delivers, until there is room again', async () => {
  const { cluster, timeline, leader, repairs } = await withFullDisks()
  // The write that finds the disk full is kept.
  assert.ok(await publishTo(cluster, leader, { id: 20, key: 0 }))
  assert.equal(await publishTo(cluster, leader, { id: 21, key: 0 }), false)
  assert.deepEqual(await drain(cluster), [...IDS, 20])
  assert.match(leader.broker.failure()!.message, /ENOSPC/)
  assert.equal(leaderOf(cluster), leader)
  for (const repair of repairs) repair()
  await timeline.pass(2_000)
  assert.equal(leader.broker.failure(), undefined)
  assert.ok(await publishTo(cluster, leader, { id: 21, key: 0 }))
  assert.ok(
    leader.files.allFiles().some((file) => leader.files.readWhole(file)!.includes('"id":21')),
  )
})

test('a shard is restored on a full disk after its leader dies', async () => {
  const { cluster, leader } = await withFullDisks()
  leader.kill()
  assert.deepEqual(await drain(cluster), IDS)
})

for (const end of ['kill', 'stop'] as const) {
  test(`consumers drain after a ${end} of every node`, async () => {
    const { cluster, timeline } = await withFullDisks()
    const nodes = cluster.listening
    await timeline.wait(Promise.all(nodes.map(async (node) => node[end]())))
    for (const node of nodes) cluster.restart(node)
    await timeline.pass(2_000)
    assert.deepEqual(await drain(cluster), IDS)
  })

  test(`an unpartitioned topic is served on a full disk after a ${end}`, async () => {
    const cluster = await clusterWith({}, {})
    const node = cluster.listening[0]!
    for (const id of IDS) assert.ok(await publishTo(cluster, node, { id, key: 0, padding }))
    cluster.diskOf(node.nodeId).fill(0)
    await cluster.timeline.wait(Promise.resolve(node[end]()))
    cluster.restart(node, {})
    await cluster.timeline.pass(2_000)
    assert.deepEqual(await drain(cluster), IDS)
  })
}

test('finished messages stay finished, and their ids known, under the next leader', async () => {
  const { cluster, timeline, leader, repairs } = await withFullDisks({ dedupe_for: '1h' })
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(40_000)
  assert.match(leader.notes.join('\n'), /keeps its finished messages for dedupe_for/)
  leader.kill()
  for (const repair of repairs) repair()
  await timeline.pass(15_000)
  for (const id of [0, 20])
    assert.ok(await publishTo(cluster, cluster.listening[0]!, { id, key: 0 }))
  await timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [...IDS, 20])
})

test('a message that fails for good does not block its key', async () => {
  const { cluster, timeline, leader } = await withFullDisks({ max_attempts: 1 })
  const deliveries = subscribe(cluster, ({ id, respond }) => respond(id === 10 ? 'REQ' : 'FIN'))
  leader.broker.logContext.disk.failed(Object.assign(new Error('full'), { code: 'ENOSPC' }))
  await timeline.pass(5_000)
  assert.deepEqual(idsOf(deliveries), IDS)
  const letters = leader.coordinator.shards.led.get(0)!.find(`${TOPIC}.${CHANNEL}.dead`)!
  assert.equal(letters.stats().messageCount, 1)
})

test('a shard moves to a node with room, without a redelivery', async () => {
  const { cluster, timeline, leader, repairs } = await withFullDisks()
  cluster.listening.forEach((node, i) => node === leader || repairs[i]!())
  assert.deepEqual(await drain(cluster), IDS)
  await timeline.pass(5_000)
  assert.notEqual(leaderOf(cluster), leader)
  assert.ok(await publishTo(cluster, leader, { id: 20, key: 0 }))
})

test('a purge that .home does not record is not mistaken for a loss', async () => {
  const cluster = await justUpgradedWith({ dedupe_by: 'off' })
  const { timeline, nats } = cluster
  const node = cluster.listening[0]!
  const stream = nats.nodes.byName.get(node.replication.streamName!)!
  subscribe(cluster, finish)
  for (const id of IDS) {
    await publishTo(cluster, node, { id, key: 0, padding })
    await timeline.pass(1_000)
  }
  const { first } = stream
  assert.ok(await timeline.until(() => stream.first > first, 30_000))
  node.kill()
  const next = cluster.restart(node)
  await timeline.pass(15_000)
  assert.doesNotMatch(next.notes.join('\n'), /has lost records/)
  assert.equal(next.replication.streamName, node.replication.streamName)
})

test('a node reports a failed restore until the shard has a leader', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { timeline } = cluster
  leaderOf(cluster)!.kill()
  const failures = () => cluster.listening.map(({ coordinator }) => coordinator.shards.failure)
  // A restored log's folder has a number until it is complete.
  for (const { disk } of cluster.listening) disk.fail('rename', () => new Error('EIO'), /^\d+$/)
  await timeline.pass(25_000)
  assert.deepEqual(failures(), Array(2).fill('cannot restore shard 0 - EIO'))
  cluster.listening[0]!.disk.heal()
  await timeline.pass(40_000)
  assert.deepEqual(failures(), [undefined, undefined])
})
