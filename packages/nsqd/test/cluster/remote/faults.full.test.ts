import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Scheduler } from '@tsq/testing/simulation'

import { TOPIC } from '../simulation/clients.ts'
import { MSG_TIMEOUT_MS } from '../simulation/node.ts'
import { CHANNEL } from '../support.ts'
import { consumerOn, stage } from './support.ts'

test('a key stays in flight while its relay is cut off, until the response arrives', async () => {
  const { leader, relay, publish, pass, isolate } = await stage({}, { msgTimeoutMs: 60_000 })
  await publish([0, 0])
  const remote = consumerOn(relay)
  await pass(200)
  const local = consumerOn(leader)
  isolate(relay, 12_000)
  await pass(11_000)
  assert.deepEqual(local.seen(), [])
  remote.respond('FIN')
  await pass(6_000)
  assert.deepEqual([remote.seen(), local.seen()], [['1/1'], ['2/1']])
})

test('the keys of a relay are released once it counts as failed, long before their timeout', async () => {
  const { leader, relay, publish, pass, isolate } = await stage({}, { msgTimeoutMs: 40_000 })
  await publish([0])
  const remote = consumerOn(relay)
  await pass(200)
  const local = consumerOn(leader)
  isolate(relay, 25_000)
  await pass(15_000)
  assert.deepEqual(local.seen(), [])
  await pass(4_000)
  assert.deepEqual(local.seen(), ['1/2'])
  await publish([0])
  await pass(20_000)
  remote.respond('FIN')
  await pass(1_000)
  assert.deepEqual(
    [remote.seen(), local.seen()],
    [['1/1'], ['1/2']],
    'a late response frees no key',
  )
})

test('a leader releases no key for a silence that it may have caused itself', async () => {
  const { cluster, leader, relay, publish, pass, isolate } = await stage(
    {},
    { msgTimeoutMs: 60_000 },
  )
  await publish([0, 0])
  const remote = consumerOn(relay)
  await pass(200)
  const local = consumerOn(leader)
  for (const node of cluster.listening) isolate(node, 30_000)
  await pass(40_000)
  assert.deepEqual(local.seen(), [])
  remote.respond('FIN')
  await pass(3_000)
  assert.deepEqual(local.seen(), ['2/1'])
})

test('a relay that reopens its topics releases no key, since its handlers run on', async () => {
  const { cluster, leader, relay, publish, pass } = await stage({}, { msgTimeoutMs: 60_000 })
  await publish([0])
  const remote = consumerOn(relay)
  await pass(200)
  const local = consumerOn(leader)
  await cluster.timeline.wait(relay.broker.replicated.close())
  relay.broker.replicated.open()
  await pass(3_000)
  assert.ok(remote.connection.isClosed)
  assert.deepEqual([remote.seen(), local.seen()], [['1/1'], []])
})

test('a leader that has reopened its topics still prefers its own consumer', async () => {
  const { cluster, leader, relay, publish, pass } = await stage()
  const remote = consumerOn(relay, { finishes: true })
  await pass(200)
  const before = leader.broker.find(TOPIC)
  await cluster.timeline.wait(leader.broker.replicated.close())
  leader.broker.replicated.open()
  assert.notEqual(leader.broker.find(TOPIC), before)
  const local = consumerOn(leader)
  await pass(1_500)
  await publish([0, 1])
  await pass(300)
  assert.deepEqual([local.seen(), remote.seen()], [['1/1'], []])
})

test('a handler has its whole timeout after a slow fetch, even if the relay dies', async () => {
  const { leader, relay, publish, pass, untilFetched } = await stage()
  await publish([0])
  const remote = consumerOn(relay)
  await untilFetched()
  relay.clock.pauseFor(800)
  await pass(900)
  relay.kill()
  const local = consumerOn(leader)
  await pass(MSG_TIMEOUT_MS - 200)
  assert.deepEqual([remote.seen(), local.seen()], [['1/1'], []])
  await pass(1_000)
  assert.deepEqual(local.seen(), ['1/2'])
})

test('a message that its relay never accepted costs no attempt', async () => {
  const { leader, relay, publish, pass, untilFetched } = await stage({ max_attempts: 1 })
  await publish([0])
  const remote = consumerOn(relay)
  await untilFetched()
  relay.kill()
  const local = consumerOn(leader)
  await pass(MSG_TIMEOUT_MS + 1_500)
  assert.deepEqual([remote.seen(), local.seen()], [[], ['1/1']])
})

for (const command of ['RDY 0', 'CLS', 'a disconnect']) {
  test(`${command} during a fetch returns the message without an attempt`, async () => {
    const { cluster, leader, relay, other, channel, publish, pass } = await stage()
    await publish([0])
    const remote = consumerOn(relay, { ready: 0 })
    await pass(200)
    leader.clock.pauseFor(300)
    remote.connection.send('RDY 1\n')
    await pass(100)
    assert.equal(relay.broker.find(TOPIC)!.channels.get(CHANNEL)!.subscribers[0]!.room(), 0)
    if (command === 'a disconnect') remote.connection.destroy()
    else remote.connection.send(`${command}\n`)
    await pass(400)
    const next = consumerOn(other)
    await pass(200)
    assert.deepEqual([remote.seen(), next.seen()], [[], ['1/1']])
    assert.equal(channel.depth.stats().requeueCount, 0)
    assert.deepEqual(cluster.history.violations, [])
  })
}

test('a stalled relay does not deliver a message that has timed out meanwhile', async () => {
  const { leader, relay, publish, pass, untilFetched } = await stage({}, { msgTimeoutMs: 200 })
  await publish([0, 0])
  const remote = consumerOn(relay)
  await untilFetched()
  relay.clock.pauseFor(1_800)
  const local = consumerOn(leader, { finishes: true })
  await pass(2_500)
  assert.deepEqual([remote.seen(), local.seen()], [[], ['1/1', '2/1']])
})

test('a relay that stalls between receiving a message and sending it does not deliver it', async (t) => {
  const { leader, relay, publish, pass, untilFetched } = await stage({}, { msgTimeoutMs: 200 })
  await publish([0, 0])
  const remote = consumerOn(relay)
  await untilFetched()
  const { turn } = relay.broker
  const addFetched = turn.addFetched.bind(turn)
  const stall: typeof addFetched = (fetched) => {
    relay.clock.pauseFor(1_800)
    addFetched(fetched)
  }
  t.mock.method(turn, 'addFetched', stall, { times: 1 })
  const local = consumerOn(leader, { finishes: true })
  await pass(2_500)
  assert.deepEqual([remote.seen(), local.seen()], [[], ['1/1', '2/1']])
})

test("a relay delivers nothing after the leader's lease has ended", async () => {
  const { cluster, leader, relay, publish, pass, untilFetched } = await stage()
  await publish([0])
  const remote = consumerOn(relay, { ready: 0 })
  await pass(200)
  const led = leader.coordinator.shards.led.get(0)!
  cluster.nats.noQuorumUntilMs = Infinity
  await cluster.timeline.until(() => led.mandateLeftMs < 300, 5_000, 10)
  remote.connection.send('RDY 1\n')
  await untilFetched()
  relay.clock.pauseFor(500)
  await pass(1_000)
  assert.deepEqual(remote.seen(), [])
})

test('messages cross a link on which a fetch takes over a second', async (t) => {
  const { cluster, relay, publish, pass } = await stage({}, { directForwarding: false })
  await publish([0, 0, 0])
  // A round trip between two nodes has four such legs.
  t.mock.method(cluster.nats.clientPaths, 'send', (receiver: Scheduler, arrive: () => void) => {
    receiver.after(275, arrive)
  })
  const remote = consumerOn(relay, { finishes: true })
  await pass(15_000)
  assert.deepEqual(remote.seen(), ['1/1', '2/1', '3/1'])
})

test('a fetch from a frozen leader holds the RDY for only a second', async () => {
  const { leader, relay, publish, pass } = await stage()
  await publish([0])
  const remote = consumerOn(relay, { ready: 0 })
  await pass(200)
  leader.clock.pauseFor(1_500)
  remote.connection.send('RDY 1\n')
  await pass(1_100)
  assert.equal(relay.broker.find(TOPIC)!.channels.get(CHANNEL)!.subscribers[0]!.room(), 1)
  await pass(1_000)
  assert.deepEqual(remote.seen(), ['1/1'])
})

for (const role of ['relay', 'leader'] as const) {
  test(`a ${role} that shuts down waits for the remote handler, and delivers no more`, async () => {
    const staged = await stage()
    const { cluster, relay, other, publish, pass } = staged
    // A leader waits only if it has no successor.
    const standDown = (value: boolean): void => {
      for (const { coordinator } of [relay, other]) coordinator.shards.standsDown = () => value
    }
    standDown(role === 'leader')
    await pass(1_100)
    await publish([0, 0])
    const first = consumerOn(relay, { ready: 2 })
    await pass(200)
    const stopped = staged[role].stop()
    await publish([1])
    await pass(3_000)
    standDown(false)
    first.connection.send('RDY 0\n')
    first.respond('FIN')
    await cluster.timeline.wait(stopped)
    const second = consumerOn(other, { finishes: true })
    await pass(role === 'leader' ? 10_000 : 1_000)
    assert.deepEqual([first.seen(), second.seen().toSorted()], [['1/1'], ['2/1', '3/1']])
  })
}

test('delivery resumes after an outage in which the batches were given up', async () => {
  const { relay, publish, pass, isolate } = await stage({}, {})
  const remote = consumerOn(relay, { finishes: true })
  await pass(200)
  isolate(relay, 70_000)
  await publish([0])
  await pass(80_000)
  await publish([0])
  await pass(20_000)
  await publish([0])
  await pass(200)
  assert.deepEqual(remote.seen(), ['1/1', '2/1', '3/1'])
})
