import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { findingsOf } from '../../support/status.ts'
import { TOPIC } from '../simulation/clients.ts'
import { MSG_TIMEOUT_MS } from '../simulation/node.ts'
import { NAMED_AFTER_MOVE_MS } from '../simulation/status-judge.ts'
import { CHANNEL, leaderOf } from '../support.ts'
import { consumerOn, stage } from './support.ts'

const keys = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

test('local and remote partitions take turns within one RDY', async () => {
  const { relay, publish, pass } = await stage({ partitions: 3 })
  await publish(keys(30))
  const consumer = consumerOn(relay)
  for (let i = 1; i <= 30; i++) {
    await pass(100)
    assert.equal(consumer.received.length, i)
    consumer.respond('FIN')
  }
  const partitions = consumer.received.map(({ id }) => id.slice(0, 6))
  assert.equal(new Set(partitions.slice(3, 6)).size, 3)
  assert.deepEqual(
    consumer.seen().toSorted(),
    keys(30)
      .map((i) => `${i + 1}/1`)
      .toSorted(),
  )
})

test('a node fetches no more than its consumer can take', async () => {
  const { relay, channel, publish, pass } = await stage()
  await publish(keys(10))
  const consumer = consumerOn(relay, { ready: 3 })
  await pass(500)
  assert.deepEqual(consumer.seen(), ['1/1', '2/1', '3/1'])
  assert.equal(channel.inFlightCount, 3)
})

test('a leader keeps its messages for its own consumer that is briefly at its limit', async () => {
  const { leader, relay, publish, pass } = await stage()
  const local = consumerOn(leader)
  const remote = consumerOn(relay, { finishes: true })
  await pass(6_000)
  for (let i = 0; i < 12; i++) {
    if (i % 3 === 0) await publish(keys(3))
    await pass(300)
    local.respond('FIN')
  }
  assert.deepEqual([local.received.length, remote.seen()], [12, []])
})

test('a leader whose own consumer hangs offers even to a node that reported no spare RDY', async () => {
  const { leader, relay, publish, pass } = await stage()
  consumerOn(leader)
  const remote = consumerOn(relay, { ready: 0, finishes: true })
  // The relay repeats its watch at the first tick of every 5 s.
  await pass(6_100 - (relay.broker.clock.now() % 5_000))
  remote.connection.send('RDY 1\n')
  await publish(keys(3))
  await pass(2_500)
  assert.deepEqual(remote.seen(), ['2/1', '3/1'])
})

test('REQ, TOUCH, FIN and the timeout of the connection apply on the leader', async () => {
  const { relay, channel, publish, pass } = await stage()
  await publish([0, 0])
  const consumer = consumerOn(relay, { identity: { msg_timeout: 2_000 } })
  await consumer.untilFirst()
  consumer.respond('REQ', ' 500')
  await pass(400)
  assert.deepEqual(consumer.seen(), ['1/1'])
  for (let i = 0; i < 4; i++) {
    await pass(1_500)
    consumer.respond('TOUCH')
  }
  assert.deepEqual(consumer.seen(), ['1/1', '1/2'])
  assert.equal(channel.depth.stats().timeoutCount, 0)
  await pass(3_300)
  consumer.respond('FIN')
  consumer.respond('FIN')
  await pass(100)
  assert.deepEqual(consumer.seen(), ['1/1', '1/2', '1/3', '2/1'])
  assert.match(consumer.errors.join(), /^E_FIN_FAILED [^,]*$/)
  consumer.respond('REQ', ' 0 dead')
  await pass(1_000)
  const { requeueCount, timeoutCount, finishCount, deadCount } = channel.depth.stats()
  assert.deepEqual([requeueCount, timeoutCount, finishCount, deadCount], [2, 1, 1, 1])
})

test('a consumer gets the frame format and the sample that it asked for', async () => {
  const { leader, relay, channel, publish, pass } = await stage()
  const identity = { feature_negotiation: true, extend_support: true }
  const local = consumerOn(leader, { identity, channel: 'all', finishes: true })
  const remote = consumerOn(relay, { identity: { ...identity, sample_rate: 50 }, finishes: true })
  await pass(1_000)
  await publish(keys(40))
  await pass(500)
  assert.ok(remote.received.length > 5 && remote.received.length < 35)
  assert.equal(channel.pendingCount, 0)
  assert.notEqual(local.received[0]!.body[0], '{')
  for (const one of remote.received)
    assert.deepEqual(
      one,
      local.received.find(({ id }) => id === one.id),
    )
})

test('messages beyond the payload limit of NATS arrive without a direct connection', async () => {
  const { relay, publish, pass } = await stage({}, { directForwarding: false })
  await publish([0, 1, 2], 'x'.repeat(3 * relay.coordinator.transport.bus.maxBodyBytes))
  const consumer = consumerOn(relay, { ready: 3 })
  await pass(1_000)
  assert.deepEqual(consumer.seen(), ['1/1', '2/1', '3/1'])
})

test('pauses and the rate hold, and the consumer limit counts only connections', async () => {
  const { cluster, leader, relay, publish, pass } = await stage(
    { rate: 2 },
    { maxChannelConsumers: 1 },
  )
  await cluster.change({ kind: 'pause', channel: CHANNEL, paused: true })
  await publish(keys(10))
  const consumer = consumerOn(relay, { ready: 10 })
  await pass(2_000)
  assert.deepEqual(consumer.seen(), [])
  // The leader delivers before the change is confirmed, so the time counts from the first message.
  void leader.coordinator.operations.change(TOPIC as TopicName, {
    kind: 'pause',
    channel: CHANNEL,
    paused: false,
  })
  await consumer.untilFirst()
  await pass(1_200)
  assert.equal(consumer.received.length, 3)
  const local = consumerOn(leader)
  await pass(100)
  assert.deepEqual(local.errors, [])
})

test('an ephemeral channel begins at its position, and lasts while any node has a consumer', async () => {
  const { cluster, leader, relay, publish, pass } = await stage()
  await publish([0])
  const remote = consumerOn(relay, { channel: 'tail#ephemeral from=beginning', finishes: true })
  await pass(200)
  const local = consumerOn(leader, { channel: 'tail#ephemeral', ready: 0 })
  await pass(200)
  local.connection.destroy()
  await publish([0])
  await pass(2_000)
  assert.deepEqual(remote.seen(), ['1/1', '2/1'])
  remote.connection.destroy()
  await pass(100)
  for (const { broker } of cluster.nodes) {
    for (const part of broker.find(TOPIC)!.parts)
      assert.deepEqual([...part.channels.keys()], [CHANNEL])
  }
})

test('a gapless consumer of an ephemeral channel is disconnected by a change of leader', async () => {
  const { cluster, leader, relay, pass } = await stage()
  for (const channel of ['a#ephemeral gapless', 'b#ephemeral']) consumerOn(relay, { channel })
  const channels = (): string[] =>
    [...relay.broker.find(TOPIC)!.channels.keys()].slice(1).toSorted()
  await pass(3_000)
  assert.deepEqual(channels(), ['a#ephemeral', 'b#ephemeral'])
  leader.kill()
  assert.ok(await cluster.timeline.until(() => leaderOf(cluster) !== undefined, 20_000))
  await pass(2_000)
  assert.deepEqual(channels(), ['b#ephemeral'])
})

test('a disconnect returns the message at once, and a suspect is then alone on its connection', async () => {
  const { relay, publish, pass } = await stage({ partitions: 3, max_attempts: 5 })
  await publish(keys(12))
  for (const attempts of [1, 2]) {
    const crashing = consumerOn(relay, { ready: 12 })
    await pass(200)
    assert.deepEqual(
      crashing.received.map((one) => one.attempts),
      Array(12).fill(attempts),
    )
    crashing.connection.destroy()
  }
  await pass(MSG_TIMEOUT_MS + 1_500)
  const consumer = consumerOn(relay, { ready: 12 })
  for (let i = 1; i <= 12; i++) {
    await pass(200)
    assert.equal(consumer.received.length, i)
    if (i === 12) await publish([20, 21, 22, 23, 24, 25])
    await pass(200)
    assert.equal(consumer.received.length, i)
    consumer.respond('FIN')
  }
  await pass(200)
  assert.equal(consumer.received.length, 18)
})

test('the findings count consumers on other nodes', async () => {
  const { cluster, relay, publish, pass } = await stage({ partitions: 3 }, { msgTimeoutMs: 60_000 })
  const findings = () =>
    findingsOf(cluster.listening).map(({ code, cause }) => `${code}:${cause.split(':').at(-1)}`)
  await publish(keys(20))
  const consumer = consumerOn(relay, { ready: 0 })
  await pass(20_000)
  assert.deepEqual(findings(), ['DELIVERY_STALLED: its consumers there have RDY 0, or do not read'])
  consumer.connection.send('RDY 1\n')
  await pass(15_000)
  assert.deepEqual(findings(), [
    'DELIVERY_STALLED: its consumers are busy with the messages in flight',
  ])
})

test('a stall is timed from the start of the current leader, and named again', async () => {
  const { cluster, leader, relay, other, publish, pass } = await stage()
  const isNamed = () =>
    findingsOf(cluster.listening).some(({ code }) => code === 'DELIVERY_STALLED')
  await publish(keys(5))
  for (const node of [leader, relay, other]) consumerOn(node, { ready: 0 })
  await pass(30_000)
  assert.ok(isNamed())
  leader.kill()
  assert.ok(await cluster.timeline.until(() => leaderOf(cluster) !== undefined, 20_000))
  assert.ok(!isNamed(), 'the history was in the memory of the old leader')
  await pass(NAMED_AFTER_MOVE_MS)
  assert.ok(isNamed())
})
