// A handover waits for no handler of an unmodified client, and the client notices nothing.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { consumerOn, stage } from '../remote/support.ts'
import { leaderOf } from '../support.ts'
import { FLAGS, moveTo, TIMEOUT_MS } from './support.ts'

/** Message 1 is in flight, and message 2 of its key waits. */
async function withRunningHandler(where: 'leader' | 'relay') {
  // A leader releases the messages of a relay that has been silent for this long.
  const staged = await stage({}, { ...FLAGS })
  const consumer = consumerOn(staged[where])
  await staged.publish([0, 0])
  await staged.pass(500)
  assert.deepEqual(consumer.seen(), ['1/1'])
  return { ...staged, consumer }
}

for (const where of ['leader', 'relay'] as const) {
  test(`a handler on the ${where} keeps its key and its RDY through two handovers`, async () => {
    const { cluster, consumer, leader, other, publish, pass } = await withRunningHandler(where)
    await publish([1])
    for (const successor of [other, leader]) {
      await moveTo(cluster, successor)
      await pass(TIMEOUT_MS * 0.4)
      consumer.respond('TOUCH')
      await pass(TIMEOUT_MS * 0.7)
      consumer.respond('TOUCH')
    }
    assert.deepEqual(consumer.seen(), ['1/1'])
    const second = consumerOn(other, { ready: 5 })
    await pass(3_000)
    assert.deepEqual(second.seen(), ['3/1'])
    second.connection.send('RDY 0\n')
    consumer.respond('FIN')
    await pass(3_000)
    assert.deepEqual([consumer.seen(), consumer.errors], [['1/1', '2/1'], []])
  })

  test(`a requeue or a disconnect on the ${where} reaches the successor`, async () => {
    for (const end of ['REQ', 'disconnect']) {
      const { cluster, consumer, other, pass } = await withRunningHandler(where)
      await moveTo(cluster, other)
      const second = consumerOn(other)
      await pass(1_000)
      if (end === 'REQ') consumer.respond('REQ', ' 0')
      else consumer.connection.destroy()
      await pass(200)
      assert.deepEqual(second.seen(), ['1/2'], end)
    }
  })
}

test('a message that has moved times out, and frees its RDY', async () => {
  const { cluster, consumer, other, pass } = await withRunningHandler('leader')
  await moveTo(cluster, other)
  await pass(TIMEOUT_MS - 1_000)
  assert.equal(consumer.received.length, 1)
  await pass(2_000)
  assert.deepEqual(consumer.seen(), ['1/1', '1/2'])
})

test('a response that is sent while the shard has no leader is not lost', async () => {
  const { consumer, leader, pass, cluster } = await withRunningHandler('leader')
  leader.broker.isDraining = true
  assert.ok(await cluster.timeline.until(() => leader.coordinator.movedCount > 0, 5_000, 0.1))
  assert.equal(leaderOf(cluster), undefined)
  consumer.respond('FIN')
  await pass(1_500)
  assert.deepEqual(consumer.seen(), ['1/1', '2/1'])
})

test("a relay's response that reaches the former leader is passed on", async () => {
  const { cluster, consumer, leader, relay, other, pass } = await withRunningHandler('relay')
  relay.coordinator.shards.standsDown = () => true
  await pass(3_000)
  const { shards } = leader.coordinator
  const { leaseInFlight } = shards
  shards.leaseInFlight = (parts) => {
    // The relay reads the FIN before the leader's `moved`.
    consumer.respond('FIN')
    leaseInFlight(parts)
    leader.clock.pauseFor(50)
  }
  await moveTo(cluster, other)
  await pass(1_500)
  assert.deepEqual(consumer.seen(), ['1/1', '2/1'])
})

test('a shutdown hands over first, and then waits for its own connection', async () => {
  const { cluster, consumer, leader, other, publish, pass } = await withRunningHandler('leader')
  await publish([1])
  void leader.stop()
  const second = consumerOn(other, { ready: 5 })
  await pass(1_000)
  assert.notEqual(leaderOf(cluster) ?? leader, leader)
  assert.deepEqual(second.seen(), ['3/1'])
  await pass(18_000)
  consumer.respond('FIN')
  await pass(900)
  assert.deepEqual(second.seen(), ['3/1', '2/1'])
  assert.ok(leader.clock.isDead)
})

test("a shutdown does not wait for another node's connection", async () => {
  const { consumer, leader, pass } = await withRunningHandler('relay')
  void leader.stop()
  await pass(1_000)
  assert.ok(leader.clock.isDead)
  await pass(40_000)
  consumer.respond('FIN')
  await pass(500)
  assert.deepEqual(consumer.seen(), ['1/1', '2/1'])
})

test('a shutdown waits for the response of a relay that has yet to learn of the handover', async () => {
  const { consumer, leader, relay, pass } = await withRunningHandler('relay')
  relay.coordinator.shards.standsDown = () => true
  await pass(3_000)
  relay.clock.pauseFor(1_200)
  consumer.respond('FIN')
  void leader.stop()
  await pass(1_100)
  assert.equal(leader.clock.isDead, false)
  await pass(2_000)
  assert.deepEqual([consumer.seen(), leader.clock.isDead], [['1/1', '2/1'], true])
})

test('the last node to stop waits for the handlers of a former leader', async () => {
  const { cluster, consumer, leader, relay, other, pass } = await withRunningHandler('leader')
  await moveTo(cluster, other)
  for (const node of [relay, leader, other]) void node.stop()
  await pass(10_000)
  consumer.respond('FIN')
  assert.ok(await cluster.timeline.until(() => cluster.listening.length === 0, 9_000))
  await pass(5_000)
  const restarted = cluster.restart(other, FLAGS)
  await pass(15_000)
  const second = consumerOn(restarted)
  await pass(5_000)
  assert.deepEqual(second.seen(), ['2/1'])
})

test('a fetching node that has died holds up only its own keys in a handover', async () => {
  const { cluster, relay, other, publish, pass } = await withRunningHandler('relay')
  relay.kill()
  await publish([1])
  await moveTo(cluster, other)
  const second = consumerOn(other, { ready: 5 })
  await pass(500)
  assert.deepEqual(second.seen(), ['3/1'])
  await pass(TIMEOUT_MS + 2_000)
  assert.ok(second.seen().includes('1/2'))
})
