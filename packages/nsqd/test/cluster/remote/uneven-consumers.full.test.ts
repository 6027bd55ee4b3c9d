import assert from 'node:assert/strict'
import { test } from 'node:test'

import { consumerOn, stage } from './support.ts'

const keys = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

test("idle consumers elsewhere help a leader's consumer that stays behind", async () => {
  const { leader, relay, channel, publish, pass } = await stage()
  await publish(keys(40))
  const slow = consumerOn(leader)
  await pass(100)
  const idle = consumerOn(relay, { finishes: true })
  // Long enough for the relay to repeat its watch, and for the slow consumer to finish only half.
  for (let i = 0; i < 20; i++) {
    await pass(400)
    if (i < slow.received.length) slow.respond('FIN')
  }
  await pass(100)
  assert.equal(channel.pendingCount, 0)
  assert.equal(slow.received.length + idle.received.length, 40)
})

test('consumers that are busy on every node keep the direct path', async () => {
  const { cluster, publish, pass } = await stage({ partitions: 3 })
  await publish(keys(150))
  const consumers = cluster.nodes.map((node) => consumerOn(node))
  for (let i = 0; i < 30; i++) {
    await pass(400)
    for (const consumer of consumers) consumer.respond('FIN')
  }
  for (const { received } of consumers)
    assert.equal(new Set(received.map(({ id }) => id.slice(0, 6))).size, 1)
})

test("a message goes elsewhere at once while the leader's consumer runs a long job", async () => {
  const { leader, relay, publish, pass } = await stage()
  const busy = consumerOn(leader)
  const idle = consumerOn(relay)
  await pass(100)
  await publish([1])
  await pass(3_000)
  assert.deepEqual(busy.seen(), ['1/1'])
  await publish([2])
  await pass(100)
  assert.deepEqual(idle.seen(), ['2/1'])
})
