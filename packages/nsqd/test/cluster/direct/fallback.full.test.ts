// Direct forwarding and its fallback to NATS, on the simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TOPIC } from '../simulation/clients.ts'
import type { Flags } from '../simulation/node.ts'
import { clusterWith, idsOf, leaderOf, publishTo, subscribe } from '../support.ts'

/** Without deduplication, which would hide a message that is stored twice. */
async function connected(flags: Flags = {}) {
  const cluster = await clusterWith({ partitions: 1, dedupe_by: null, dedupe_count: null }, flags)
  const leader = leaderOf(cluster)!
  const sender = cluster.listening.find((node) => node !== leader)!
  const deliveries = subscribe({ listening: [leader] }, ({ respond }) => respond('FIN'))
  let count = 0
  /** Returns how the batches travelled. */
  async function publish(messages: number) {
    const before = { ...sender.coordinator.forwarded }
    for (let i = 0; i < messages; i++) {
      assert.ok(await publishTo(cluster, sender, { id: count++, key: 0 }))
    }
    const { direct, nats } = sender.coordinator.forwarded
    return { direct: direct - before.direct, nats: nats - before.nats }
  }
  async function assertStoredOnceInOrder() {
    await cluster.timeline.pass(3_000)
    assert.deepEqual(idsOf(deliveries), [...Array(count).keys()])
    assert.deepEqual(cluster.history.violations, [])
  }
  assert.deepEqual(await publish(1), { direct: 0, nats: 1 })
  return { cluster, leader, sender, publish, assertStoredOnceInOrder }
}

test('only the first batch goes through NATS', async () => {
  const { publish, assertStoredOnceInOrder } = await connected()
  assert.deepEqual(await publish(5), { direct: 5, nats: 0 })
  await assertStoredOnceInOrder()
})

test('--direct-forwarding=false opens no connection', async () => {
  const { sender, publish } = await connected({ directForwarding: false })
  assert.deepEqual(await publish(3), { direct: 0, nats: 3 })
  assert.equal(sender.network.ends.size, 0)
})

test('a stalled connection delays one batch, and its late copy is ignored', async () => {
  const { cluster, leader, publish, assertStoredOnceInOrder } = await connected()
  leader.network.cutUntilMs = cluster.timeline.now + 4_000
  assert.deepEqual(await publish(5), { direct: 1, nats: 5 })
  await cluster.timeline.pass(4_000)
  assert.deepEqual(await publish(2), { direct: 2, nats: 0 })
  await assertStoredOnceInOrder()
})

test('a batch whose response is lost with the connection is stored once', async () => {
  const { cluster, leader, sender, publish, assertStoredOnceInOrder } = await connected()
  const part = leader.coordinator.shards.led.get(0)!.find(TOPIC)!
  const before = part.endSequence
  const resetOnceAppended = () =>
    part.endSequence > before
      ? sender.network.reset()
      : cluster.timeline.after(1, resetOnceAppended)
  resetOnceAppended()
  assert.deepEqual(await publish(1), { direct: 1, nats: 1 })
  await assertStoredOnceInOrder()
})

test('a blocked port is logged once, and used when it opens', async () => {
  const { cluster, leader, sender, publish, assertStoredOnceInOrder } = await connected()
  leader.network.cutUntilMs = cluster.timeline.now + 40_000
  for (let i = 0; i < 16; i++) {
    await publish(1)
    await cluster.timeline.pass(4_000)
  }
  assert.deepEqual(await publish(2), { direct: 2, nats: 0 })
  assert.equal(sender.notes.filter((note) => note.includes('through NATS')).length, 1)
  await assertStoredOnceInOrder()
})

test('a node that loses access to NATS loses its direct connections', async () => {
  const { cluster, leader, sender } = await connected()
  assert.equal(leader.network.ends.size, 1)
  sender.link.cutUntilMs = sender.network.cutUntilMs = Infinity
  await cluster.timeline.pass(5_000)
  assert.deepEqual([leader.network.ends.size, sender.network.ends.size], [0, 0])
})
