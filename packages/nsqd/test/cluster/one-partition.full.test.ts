// A queue has one partition.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'

import { World } from './growing/world.ts'

const declaring = (topic: string): string => `PUT /channel/declare?topic=${topic}&channel=c`

test('a declaration that asks for several partitions gets one, and an operator is refused', async () => {
  const world = await World.start()
  await world.join()
  const declarations = {
    usual: [{ settings: REQUIRED, defaults: SERVER_DEFAULTS }, /^$/],
    former: [{ settings: REQUIRED, defaults: { ...SERVER_DEFAULTS, partitions: 6 } }, /^$/],
    stated: [
      { settings: { ...REQUIRED, partitions: 4 }, defaults: SERVER_DEFAULTS },
      /^partitions=4 is not applied: a queue has one partition$/,
    ],
  } as const
  for (const [topic, [declaration, warning]] of Object.entries(declarations)) {
    const { settings, warnings } = await world.must(world.b, declaring(topic), declaration)
    assert.equal(settings['partitions'], 1, topic)
    assert.match(warnings.join(), warning)
  }
  for (const line of [
    'PUT /topic/settings?topic=usual',
    'POST /topic/grow?topic=usual&partitions=2',
  ]) {
    const reply = await world.send(world.c, line, { partitions: 2 })
    assert.equal(reply.status, 400)
    assert.match(JSON.stringify(reply), /usual is a queue, and a queue has one partition/)
  }
  const events = await world.must(world.b, `${declaring('shop')}&events=true`, {
    settings: { order_by: 'key' },
  })
  assert.equal(events.settings['partitions'], 1)
  const resized = await world.must(world.b, 'PUT /topic/settings?topic=shop', { partitions: 2 })
  assert.equal(resized.settings['partitions'], 2)
})
