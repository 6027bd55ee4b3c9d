import assert from 'node:assert/strict'
import { mock, test } from 'node:test'

import { ChangeRefused, ResizeFailed } from '@tsq/cluster'
import type { Settings } from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'

import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import { CHANNEL, clusterWith, idsOf, leaderOf, publishTo, subscribe } from './support.ts'

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const sorted = (ids: number[]) => ids.toSorted((a, b) => a - b)
const layoutOf = ({ listening }: SimulatedCluster) =>
  listening[0]!.coordinator.catalog.get(TOPIC)!.layout!
const resize = (cluster: SimulatedCluster, partitions: number) =>
  cluster.change({ kind: 'set', values: { partitions } })
const consume = (cluster: SimulatedCluster) => subscribe(cluster, ({ respond }) => respond('FIN'))

function beginResize({ listening }: SimulatedCluster, values: Settings, node = listening[0]!) {
  return node.coordinator.operations.change(TOPIC as TopicName, { kind: 'set', values })
}

async function publish(cluster: SimulatedCluster, ids: number[]) {
  for (const id of ids) {
    const node = cluster.random.pick(cluster.listening)
    assert.ok(await publishTo(cluster, node, { id, key: id % 10 }), `message ${id}`)
  }
}

test('ids from every earlier count remain duplicates, also after a failover', async () => {
  const cluster = await clusterWith({ partitions: 2, dedupe_for: '1h' })
  const deliveries = consume(cluster)
  for (const [round, count] of [5, 1, 3].entries()) {
    await publish(cluster, range(0, 10 * round + 10))
    await resize(cluster, count)
    assert.equal(layoutOf(cluster).partitions.length, count)
  }
  await cluster.timeline.pass(90_000)
  leaderOf(cluster, layoutOf(cluster).retired!.at(-1)!.shard)!.kill()
  await publish(cluster, range(0, 40))
  await cluster.timeline.pass(15_000)
  assert.deepEqual(sorted(idsOf(deliveries)), range(0, 40))
  assert.deepEqual(cluster.history.violations, [])
})

test('a node with an outdated count reports that another request has changed it', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const { timeline, listening } = cluster
  const { catalog } = listening[1]!.coordinator
  const outdated = catalog.get(TOPIC)
  await resize(cluster, 3)
  await timeline.pass(1_000)
  // The first look is for the check that a queue keeps one partition.
  mock.method(catalog, 'get', () => outdated, { times: 2 })
  const expected = { name: 'ResizeFailed', message: /another request has just set 3 partitions/ }
  await timeline.wait(
    assert.rejects(beginResize(cluster, { partitions: 2 }, listening[1]), expected),
  )
  await timeline.wait(beginResize(cluster, { partitions: 2 }, listening[1]))
  assert.equal(layoutOf(cluster).partitions.length, 2)
})

test('former partitions are not asked once the window has passed', async () => {
  const cluster = await clusterWith({ partitions: 2, dedupe_for: '10s' })
  consume(cluster)
  await resize(cluster, 1)
  await cluster.timeline.pass(75_000)
  const [active, retired] = [0, 1].map((shard) => leaderOf(cluster, shard)!)
  assert.notEqual(active, retired)
  retired!.kill()
  const startMs = cluster.timeline.now
  await publish(cluster, range(0, 10))
  assert.ok(cluster.timeline.now - startMs < 2_000)
})

test('a message is refused while its former partition cannot be asked', async () => {
  // With an order, the acknowledged messages would wait for that partition too.
  const cluster = await clusterWith({ partitions: 2, order_by: 'off', dedupe_for: '1h' })
  const deliveries = consume(cluster)
  await resize(cluster, 1)
  leaderOf(cluster, 1)!.kill()
  // So that no node takes the shard over.
  for (const { coordinator } of cluster.listening) coordinator.shards.mayClaim = () => false
  await cluster.timeline.pass(3_500)
  const acked = []
  for (const id of range(0, 4)) {
    if (await publishTo(cluster, cluster.listening[0]!, { id, key: id })) acked.push(id)
  }
  await cluster.timeline.pass(500)
  assert.ok(acked.length > 0 && acked.length < 4, String(acked))
  assert.deepEqual(idsOf(deliveries), acked)
})

test('a connection keeps its layout while a publish may still be refused', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { broker } = cluster.listening[0]!
  const [idle, busy] = [0, 1].map(() => broker.find(TOPIC)!.openPublisher())
  busy!.intake.publish(Buffer.from('{}'), 0, 2, 0)
  Object.assign(broker.find(TOPIC)!.router!, { isClosed: true })
  assert.deepEqual([idle!.isStale, busy!.isStale], [true, false])
  await cluster.timeline.pass(500)
  assert.equal(busy!.isStale, true)
})

test('publishes are refused until running handlers have finished', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { timeline, listening } = cluster
  const deliveries = subscribe(cluster)
  await publish(cluster, range(0, 10))
  const done = beginResize(cluster, { partitions: 4 })
  await timeline.pass(2_000)
  for (const node of listening)
    assert.equal(await publishTo(cluster, node, { id: 10, key: 0 }), false)
  for (const { respond } of deliveries) respond('FIN')
  await timeline.wait(done)
  await publish(cluster, range(10, 20))
  await timeline.pass(500)
  assert.deepEqual(sorted(idsOf(deliveries)), range(0, 20))
})

test('a failover right after the change repeats no earlier message', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const deliveries = subscribe(cluster)
  await publish(cluster, range(0, 10))
  const done = beginResize(cluster, { partitions: 4 })
  await cluster.timeline.pass(1_200)
  for (const { respond } of deliveries) respond('FIN')
  while (layoutOf(cluster).partitions.length === 1) await cluster.timeline.pass(1)
  done.catch(() => undefined)
  leaderOf(cluster)!.kill()
  await cluster.timeline.pass(20_000)
  assert.ok(leaderOf(cluster))
  assert.deepEqual(sorted(idsOf(deliveries)), range(0, 10))
})

test('a backlog that outlasts the pause leaves everything as it was, and is named', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  await publish(cluster, range(0, 3))
  const failed = cluster.change({ kind: 'set', values: { partitions: 2, retain_for: '1h' } })
  await assert.rejects(failed, (error) => {
    assert.ok(error instanceof ResizeFailed)
    assert.match(error.message, /still has 1 partitions.*channel c has 3 unfinished messages/)
    return true
  })
  await cluster.timeline.pass(100)
  await publish(cluster, range(0, 5))
  assert.equal(cluster.listening[0]!.broker.find(TOPIC)!.settings.forTopic().retainForMs, 0)
  const deliveries = consume(cluster)
  await cluster.timeline.pass(500)
  assert.deepEqual(idsOf(deliveries), range(0, 5))
})

test('a message that waits for a retry holds the change up, and a deferred publish does not', async () => {
  const cluster = await clusterWith({ partitions: 3 })
  const { timeline } = cluster
  const ids: number[] = []
  for (const node of cluster.listening) {
    const consumer = node.connect({
      onMessage: (id, body) => {
        const isFirst = ids.push(JSON.parse(body).id) === 1
        consumer.send(isFirst ? `REQ ${id} 10000\n` : `FIN ${id}\n`)
      },
      onClosed: () => undefined,
    })
    consumer.send(`SUB ${TOPIC} ${CHANNEL}\nRDY 10\n`)
  }
  const producer = cluster.listening[0]!.connect({ onClosed: () => undefined })
  for (const id of range(1, 6))
    producer.send(`DPUB ${TOPIC} 25000\n`, JSON.stringify({ id, key: id }))
  await publish(cluster, [0])
  await assert.rejects(resize(cluster, 2), /waiting for a retry/)
  await timeline.pass(6_000)
  await resize(cluster, 2)
  assert.deepEqual(ids, [0, 0])
  await timeline.pass(15_000)
  assert.deepEqual(sorted(ids), [0, ...range(0, 6)])
})

test('without order a backlog stays, and retired partitions still deliver and empty', async () => {
  const cluster = await clusterWith({ partitions: 3, order_by: 'off' })
  await publish(cluster, range(0, 10))
  await resize(cluster, 2)
  await cluster.change({ kind: 'empty', channel: CHANNEL })
  await publish(cluster, range(0, 20))
  await resize(cluster, 1)
  const deliveries = consume(cluster)
  await cluster.timeline.pass(500)
  assert.deepEqual(sorted(idsOf(deliveries)), range(10, 20))
})

test('publishes resume when the node that paused them dies', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  await publish(cluster, [0])
  const node = cluster.listening.find((one) => one !== leaderOf(cluster))!
  beginResize(cluster, { partitions: 2 }, node).catch(() => undefined)
  await cluster.timeline.pass(1_000)
  node.kill()
  assert.ok(layoutOf(cluster).resize)
  await cluster.timeline.pass(10_000)
  await publish(cluster, [1])
  assert.equal(layoutOf(cluster).partitions.length, 1)
})

test('nothing is paused for a change that cannot be made', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const { generation } = layoutOf(cluster)
  for (const values of [
    { partitions: 0 },
    { partitions: null },
    { partitions: 3, order_by: 'key' },
  ]) {
    await assert.rejects(cluster.change({ kind: 'set', values }), ChangeRefused)
  }
  assert.equal(layoutOf(cluster).generation, generation)
})
