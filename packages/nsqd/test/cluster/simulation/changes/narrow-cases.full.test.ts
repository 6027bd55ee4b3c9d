// The combinations in which a change is most easily confirmed too early, whatever the seed chooses.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { REQUESTS } from './requests.ts'
import { expectationOf, runChange } from './scenario.ts'
import { SITUATIONS } from './situations.ts'
import { QUEUE, World } from './world.ts'

const CLOSING = 'a closing term waits for a publish'

for (const [route, state, silenceMs, isConfirmed] of [
  ['POST /message/cancel', 'the shard is served', 3_000, true],
  ['POST /message/cancel', 'the shard is served', 20_000, false],
  ['POST /message/cancel', CLOSING, 20_000, false],
  ['POST /message/promote', CLOSING, 3_000, true],
  ['POST /message/replace', 'the shard is served', 3_000, true],
  ['POST /message/replace', 'the stream of a node that is gone is restored', 3_000, false],
  ['POST /finish', 'the shard is served', 0, true],
  ['POST /reject', "the node's own log is served", 0, true],
  ['POST /dead/drop to one node', CLOSING, 20_000, false],
  ['POST /channel/empty to one node', "the node's own log is served", 3_000, true],
] as const) {
  test(`${route} while ${state}, whose stream is silent for ${silenceMs} ms`, async () => {
    const request = REQUESTS.find(({ name }) => name === route)!
    const situation = SITUATIONS.find(({ name }) => name === state)!
    const expected = await expectationOf(SEED, request)
    const result = await runChange(SEED, request, expected, situation, silenceMs)
    assert.deepEqual(result.violations, [])
    // A node that refused everything would lose nothing either.
    if (isConfirmed) assert.ok(result.isConfirmed)
  })
}

test('the repetition of an overdue empty waits for the first, and discards nothing more', async () => {
  const world = await World.start(SEED, false)
  const { holder, cluster } = world
  const line = `POST /channel/empty?${QUEUE}&request_id=once`
  cluster.nats.elect([holder.replication.streamName!], 40_000)
  assert.equal((await world.send(holder, line)).status, 503)
  assert.equal((await world.send(holder, line)).status, 503)
  await cluster.timeline.pass(20_000)
  await world.must(holder, 'POST /pub?topic=q&id=added', {})
  await world.must(holder, line)
  const { added, waiting } = await world.observe()
  assert.deepEqual([added, waiting], ['pending', undefined])
})

for (const isPartitioned of [false, true]) {
  test(`concurrent cancellations take no more records than adds, ${isPartitioned ? 'with' : 'without'} partitions`, async () => {
    const world = await World.start(SEED, isPartitioned)
    const { holder, cluster } = world
    const recordsFor = async (line: string): Promise<number> => {
      await cluster.timeline.pass(5_000)
      const streams = isPartitioned ? cluster.nats.shards : cluster.nats.nodes
      const stream = streams.byName.get(isPartitioned ? '0' : holder.replication.streamName!)!
      const before = stream.last
      const sent = Array.from({ length: 8 }, (_, i) => world.request(holder, `${line}${i}`, {}))
      const count = Promise.all(sent).then((replies) => {
        assert.ok(replies.every(({ status }) => status === 200))
        return stream.last - before
      })
      return cluster.timeline.wait(count)
    }
    const adds = await recordsFor('POST /pub?topic=q&id=')
    const cancellations = await recordsFor('POST /message/cancel?topic=q&publish_id=')
    // A heartbeat may be in flight.
    assert.ok(cancellations <= Math.max(adds, 2), `${cancellations} records against ${adds}`)
  })
}
