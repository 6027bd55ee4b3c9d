// `/topic/delete` for a partitioned topic, which may also follow a tombstone.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import type { Registration } from '../../src/lookup/queries.ts'
import { type RequestOptions, send } from './operator.ts'
import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'
import { clusterWith } from './support.ts'

const loads = ({ listening }: SimulatedCluster) =>
  listening.map(({ coordinator }) => coordinator.shards.led.size)

const DELETE = '/topic/delete'
const AMBIGUOUS = '503 AMBIGUOUS_DELETE'
const listedAs = (...registrations: Registration[]) => ({ registrations, doubts: [] })
const UNKNOWN = { registrations: ['listed' as const], doubts: ['one is slow'] }
const isKept = ({ listening }: SimulatedCluster) =>
  listening.every(({ broker }) => broker.find(TOPIC)?.router !== undefined)

async function operator() {
  const cluster = await clusterWith({ partitions: 1 }, { usesSystemClock: true })
  const ask = (target: string, options: RequestOptions = {}, node = cluster.listening[0]!) =>
    cluster.timeline.wait(send(node, target, options))
  return { cluster, timeline: cluster.timeline, ask }
}

test('without an answer from nsqlookupd, only a request that states its meaning is carried out', async () => {
  const { cluster, timeline, ask } = await operator()
  const before = loads(cluster)
  assert.equal(await ask(DELETE, { lookup: UNKNOWN }), AMBIGUOUS)
  await timeline.pass(5_000)
  assert.deepEqual([isKept(cluster), loads(cluster)], [true, before])
  assert.equal(await ask(`${DELETE}?tombstone=true`, { lookup: UNKNOWN }), 'OK')
  await timeline.pass(5_000)
  assert.deepEqual(
    [isKept(cluster), cluster.listening[0]!.coordinator.departure.isStandingDown],
    [true, true],
  )
  assert.equal(await ask(`${DELETE}?cluster=true`, { lookup: UNKNOWN }), 'OK')
  assert.ok(!isKept(cluster))
})

test('a refused request is carried out once nsqlookupd responds, unless its tombstone may have expired', async () => {
  const { cluster, timeline, ask } = await operator()
  assert.equal(await ask(DELETE, { lookup: UNKNOWN }), AMBIGUOUS)
  await timeline.pass(46_000)
  assert.equal(await ask(DELETE, { lookup: listedAs('listed') }), AMBIGUOUS)
  assert.ok(isKept(cluster))
  const other = cluster.listening[1]
  assert.equal(await ask(DELETE, { lookup: UNKNOWN }, other), AMBIGUOUS)
  assert.equal(await ask(DELETE, { lookup: listedAs('listed') }, other), 'OK')
  assert.ok(!isKept(cluster))
})

test("repeating a tombstone's request deletes nothing, also after the tombstone is gone", async () => {
  const { cluster, timeline, ask } = await operator()
  assert.equal(await ask(DELETE, { isTombstonedByGossip: true }), 'OK')
  assert.equal(await ask(DELETE, { isTombstonedByGossip: false }), 'OK')
  await timeline.pass(46_000)
  assert.equal(await ask(DELETE, { lookup: listedAs('listed') }), AMBIGUOUS)
  assert.ok(isKept(cluster))
  assert.equal(await ask(DELETE, { lookup: listedAs('deleted') }), 'OK')
  assert.ok(!isKept(cluster))
})

test('a restart between a tombstone and its request deletes nothing, however often that is repeated', async () => {
  const { cluster, timeline, ask } = await operator()
  const node = cluster.listening[0]!
  await timeline.wait(node.stop())
  const back = cluster.restart(node)
  await timeline.pass(30_000)
  for (const options of [{ isTombstonedByGossip: false }, { lookup: listedAs('listed') }]) {
    assert.equal(await ask(DELETE, options, back), AMBIGUOUS)
    await timeline.pass(20_000)
  }
  assert.ok(isKept(cluster))
  assert.equal(await ask(`${DELETE}?cluster=true`, {}, back), 'OK')
  assert.ok(!isKept(cluster))
})

const LISTED = { lookup: listedAs('listed') }

/** Restarts the first node in each of these ways. Returns the response to a plain request that follows. */
async function afterRestarts(...ends: ((node: SimulatedNode) => Promise<void> | void)[]) {
  const { cluster, timeline, ask } = await operator()
  let node = cluster.listening[0]!
  for (const end of ends) {
    await timeline.wait(Promise.resolve(end(node)))
    node = cluster.restart(node)
    await timeline.pass(5_000)
  }
  await timeline.pass(45_000)
  return ask(DELETE, LISTED, node)
}

const stop = (node: SimulatedNode) => node.stop()
const kill = (node: SimulatedNode) => node.kill()
const unanswered = (node: SimulatedNode) => {
  node.tombstonesAtStop.isComplete = false
  return node.stop()
}

test('a plain request deletes after a restart only if the stop has ruled a tombstone out', async () => {
  assert.equal(await afterRestarts(stop), 'OK')
  for (const ends of [[unanswered], [stop, kill], [kill, stop]])
    assert.equal(await afterRestarts(...ends), AMBIGUOUS)
})

test('a tombstone outlasts any restart and any wait', async () => {
  const { cluster, timeline, ask } = await operator()
  const [stopped, killed, other] = cluster.listening as [
    SimulatedNode,
    SimulatedNode,
    SimulatedNode,
  ]
  stopped.tombstonesAtStop.topics.push(TOPIC as TopicName)
  await timeline.wait(stopped.stop())
  killed.coordinator.departure.tombstoned(TOPIC)
  killed.kill()
  other.kill()
  const nodes = [stopped, killed, other].map((node) => cluster.restart(node))
  await timeline.pass(20_000)
  for (const { clock } of nodes) {
    const now = clock.now.bind(clock)
    clock.now = () => now() + 7_200_000
  }
  for (const node of nodes.slice(0, 2)) assert.equal(await ask(DELETE, LISTED, node), AMBIGUOUS)
  assert.ok(isKept(cluster))
  assert.equal(nodes[2]!.coordinator.departure.formerTombstone(TOPIC as TopicName), undefined)
})

test("an nsqlookupd that has restarted stops a script's request, and not a deletion that it knows of", async () => {
  const { ask } = await operator()
  assert.equal(await ask(DELETE, { lookup: { ...listedAs('listed'), mayBeLost: true } }), AMBIGUOUS)
  assert.equal(await ask(DELETE, { lookup: { ...listedAs('deleted'), mayBeLost: true } }), 'OK')
})

test('a request that was refused because nsqlookupd had lost its tombstones stays refused', async () => {
  const { cluster, timeline, ask } = await operator()
  assert.equal(await ask(DELETE, { lookup: { ...UNKNOWN, mayBeLost: true } }), AMBIGUOUS)
  await timeline.pass(10_000)
  assert.equal(await ask(DELETE, { lookup: listedAs('listed') }), AMBIGUOUS)
  assert.ok(isKept(cluster))
})

test("NSQ's nsqadmin deletes nothing by tombstoning the last node", async () => {
  const { cluster, timeline, ask } = await operator()
  for (const node of cluster.listening.slice(1)) await timeline.wait(node.stop())
  await timeline.pass(4_000)
  assert.equal(await ask(DELETE, { isFromNsqadmin: true }), AMBIGUOUS)
  assert.ok(isKept(cluster))
})

test('tombstones of one node after the other are no deletion, whatever the clocks show', async () => {
  const { cluster, timeline, ask } = await operator()
  cluster.listening[0]!.clock.shiftWall(3_600_000)
  for (const node of cluster.listening) {
    assert.equal(await ask(DELETE, { isFromNsqadmin: true }, node), 'OK')
    await timeline.pass(6_000)
  }
  assert.ok(isKept(cluster))
})
