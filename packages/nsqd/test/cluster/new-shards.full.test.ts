import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import type { SimulatedNode } from './simulation/node.ts'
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

test('a request to several nodes creates no further shards on the one that plans last', async () => {
  const { nats, timeline, listening } = await clusterWith({ partitions: 1 })
  const [fast, slow] = listening
  const change = { kind: 'set', values: { partitions: 3 } } as const
  const sendTo = ({ coordinator }: SimulatedNode) =>
    coordinator.operations.change('other' as TopicName, change, { requestId: 'same' })
  // After a failed write it plans again, and by then the catalog has the topic's partitions.
  const { catalog } = slow!.coordinator
  const update = catalog.update.bind(catalog)
  let isOvertaken = false
  catalog.update = async () => {
    catalog.update = update
    await sendTo(fast!)
    isOvertaken = true
    throw new Error('timeout')
  }
  await timeline.wait(sendTo(slow!))
  assert.ok(isOvertaken)
  assert.equal((await timeline.wait(nats.shards.list())).length, 4)
})
