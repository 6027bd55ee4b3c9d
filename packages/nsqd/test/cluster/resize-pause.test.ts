// How the pause for a change of the partition count ends.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { send } from './operator.ts'
import { TOPIC } from './simulation/clients.ts'
import { clusterWith, leaderOf, publishTo, subscribe } from './support.ts'

const NAME = TOPIC as TopicName
const SET = '/topic/settings?max_pause=30m'

/** A change from 1 to 4 partitions, which waits for a message without a consumer. */
async function paused() {
  const cluster = await clusterWith({ partitions: 1 })
  const node = leaderOf(cluster)!
  assert.ok(await publishTo(cluster, node, { id: 0, key: 0 }))
  const response = send(node, `${SET}&request_id=grow`, { settings: { partitions: 4 } })
  await cluster.timeline.pass(2_000)
  const other = cluster.listening.find((one) => one !== node)!
  const set = (partitions: number, id: string) =>
    cluster.timeline.wait(send(other, `${SET}&request_id=${id}`, { settings: { partitions } }))
  const progress = () => other.coordinator.operations.resizer.progressOf(NAME)
  return { cluster, timeline: cluster.timeline, node, other, response, set, progress }
}

test('the old count cancels it, and neither request does more when repeated', async () => {
  const { cluster, timeline, node, response, set, progress } = await paused()
  const { from, to, pausedMs, leftMs } = progress()!
  assert.deepEqual([from, to, Math.round(pausedMs + leftMs)], [1, 4, 1_800_000])
  assert.equal(await set(3, 'third'), '409 PARTITIONS_UNCHANGED')
  assert.equal(await set(1, 'back'), 'OK')
  assert.equal(await timeline.wait(response), '409 PARTITIONS_UNCHANGED')
  assert.ok(await publishTo(cluster, node, { id: 1, key: 0 }))
  assert.equal(await set(4, 'grow'), '409 PARTITIONS_UNCHANGED')
  assert.equal(progress(), undefined)
  void send(node, SET, { settings: { partitions: 2 } })
  await timeline.pass(1_000)
  assert.equal(await set(1, 'back'), 'OK')
  assert.equal(progress()?.to, 2)
})

test('a repeat cancels no later change on a node that has not heard of the first attempt', async () => {
  const { timeline, node, other, response, progress } = await paused()
  const { operations } = other.coordinator
  const values = { partitions: 1 }
  const cancel = (id: string) => timeline.wait(operations.resizer.resize(NAME, values, 5_000, id))
  // The node of one request fails right after it has cancelled. Another request finds nothing to cancel.
  await cancel('interrupted')
  assert.equal(await timeline.wait(response), '409 PARTITIONS_UNCHANGED')
  await timeline.wait(operations.change(NAME, { kind: 'set', values }, { requestId: 'complete' }))
  void send(node, SET, { settings: { partitions: 2 } })
  await timeline.pass(1_000)
  for (const id of ['interrupted', 'complete']) {
    await cancel(id)
    assert.equal(progress()?.to, 2, id)
  }
})

test('it can be cancelled while a node does not respond', async () => {
  const { cluster, timeline, node, other, set, progress } = await paused()
  cluster.listening.find((one) => one !== node && one !== other)!.kill()
  await timeline.pass(4_000)
  assert.equal(await set(1, 'back'), 'OK')
  assert.equal(progress(), undefined)
})

test('a change that takes effect succeeds, also if its shard was handed over meanwhile', async () => {
  const { cluster, timeline, node, response } = await paused()
  node.coordinator.departure.standDown(NAME)
  assert.ok(await timeline.until(() => ![node, undefined].includes(leaderOf(cluster)), 20_000))
  subscribe(cluster, ({ respond }) => respond('FIN'))
  assert.equal(await timeline.wait(response), 'OK')
})

test('a change to a shard counts as replicated once its handover is, but not if the shard was lost', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const [released, lost] = [0, 1].map((shard) =>
    leaderOf(cluster, shard)!.coordinator.shards.led.get(shard)!,
  )
  const [kept, doubtful] = [released, lost].map((led) => led!.find(NAME)!.durability)
  await cluster.timeline.wait(released!.release())
  await kept!.confirm()
  lost!.end('a test')
  await assert.rejects(doubtful!.confirm(), { name: 'NotDurable' })
})
