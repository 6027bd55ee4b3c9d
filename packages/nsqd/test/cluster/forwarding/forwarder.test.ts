// A connection's pipelined publishes, when the batch with the first one is in trouble.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TOPIC } from '../simulation/clients.ts'
import { clusterWith, idsOf, leaderOf, subscribe, untilStored } from '../support.ts'

/** Without deduplication, which would hide a message that is stored twice. */
async function connected() {
  const values = { partitions: 1, dedupe_by: null, dedupe_count: null }
  const cluster = await clusterWith(values, { directForwarding: false })
  const leader = leaderOf(cluster)!
  const sender = cluster.listening.find((node) => node !== leader)!
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  const responses: string[] = []
  const connection = sender.connect({
    onOk: () => responses.push('OK'),
    onClosed: () => responses.push('closed'),
  })
  const publish = (id: number) => connection.send(`PUB ${TOPIC}\n`, JSON.stringify({ id, key: 0 }))
  await cluster.timeline.pass(500)
  return { cluster, timeline: cluster.timeline, leader, sender, deliveries, responses, publish }
}

test('a batch does not overtake one that has to be retransmitted', async () => {
  const { timeline, sender, deliveries, responses, publish } = await connected()
  sender.link.cutUntilMs = timeline.now + 100
  publish(1)
  await timeline.pass(100)
  publish(2)
  await timeline.pass(2_000)
  assert.deepEqual(responses, ['OK', 'OK'])
  assert.deepEqual(idsOf(deliveries), [1, 2])
})

test('the next leader gets neither a batch of unknown outcome nor the publishes behind it', async () => {
  const { cluster, timeline, leader, deliveries, responses, publish } = await connected()
  publish(1)
  await untilStored(cluster, '"id":1')
  leader.clock.pauseFor(Infinity)
  publish(2)
  await timeline.pass(15_000)
  assert.deepEqual(responses, ['closed'])
  assert.deepEqual(idsOf(deliveries), [1])
})
