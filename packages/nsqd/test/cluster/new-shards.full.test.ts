import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterWith } from './support.ts'

test('new shards are created and claimed while an election delays every listing by 4 s', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const { nats, timeline } = cluster
  await nats.shards.create('11', 1, 'key')
  nats.elect(['11'], 60_000)
  await timeline.pass(1_000)
  const startMs = timeline.now
  await cluster.change({ kind: 'set', values: { partitions: 6 } }, 'other')
  assert.ok(timeline.now - startMs < 4_000, `${timeline.now - startMs} ms`)
})
