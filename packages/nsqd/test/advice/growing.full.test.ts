import assert from 'node:assert/strict'
import { test } from 'node:test'

import { testAdvice } from '@tsq/admin/testing'

import { joinedWorld, World } from '../cluster/growing/world.ts'
import { findingsOf } from '../support/status.ts'

testAdvice('NOT_PARTITIONED.grow', async (follow) => {
  const world = await World.start()
  await world.join()
  await follow(
    () => findingsOf(world.cluster.listening),
    async () => {
      await world.grow()
      await world.cluster.timeline.pass(5_000)
    },
  )
})

test('a topic of events is named if it asks for an order or ids, unless it has declined partitions', async () => {
  const world = await joinedWorld()
  const settings = {
    ordered: { order_by: 'json:/key' },
    unique: { dedupe_by: 'json:/id' },
    declined: { order_by: 'json:/key', partitions: 0 },
    off: { order_by: 'off', dedupe_by: 'off' },
    channel: {},
  }
  for (const [topic, values] of Object.entries(settings)) {
    await world.must(world.b, `POST /topic/create?topic=${topic}&cluster=true`)
    await world.must(world.b, `POST /channel/create?topic=${topic}&channel=c&cluster=true`)
    await world.set(values, topic)
  }
  const ofChannel = 'PUT /topic/settings?topic=channel&channel=c&cluster=true'
  await world.must(world.b, ofChannel, { order_by: 'json:/key' })
  await world.cluster.timeline.pass(5_000)
  const named = findingsOf(world.cluster.listening)
    .filter(({ code }) => code === 'NOT_PARTITIONED')
    .map(({ cause }) => cause.split(' is ')[0]!)
  assert.deepEqual(named.toSorted(), ['queue q', 'topic channel', 'topic ordered', 'topic unique'])
})
