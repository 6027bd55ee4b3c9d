import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodies, pass, type TestNode, twoNodes } from '../nodes.ts'
import { takeOver } from '../successor.ts'

type Nodes = Awaited<ReturnType<typeof twoNodes>>

/** Publishes a fourth message in a record of its own, and removes that record from all replicas. */
async function loseRecord({ replicaStreams, first }: Nodes): Promise<string> {
  for (const body of ['four', 'five']) {
    first.broker.publish('t', body)
    await pass([first], 250)
  }
  const streamName = first.replication.streamName!
  const { records } = replicaStreams.byName.get(streamName)!
  records.delete([...records].find(([, record]) => record.includes('four'))![0])
  return streamName
}

async function deliverAll(node: Pick<TestNode, 'broker' | 'clock'>): Promise<string[]> {
  const reader = node.broker.subscribe('t', 'c')
  await pass([node], 1_000)
  return bodies(reader)
}

for (const isNoticed of [false, true]) {
  test(`another node reads around a damaged replica (noticed by NATS: ${isNoticed})`, async () => {
    const { replicaStreams, first } = await twoNodes()
    first.link.isCut = true
    const streamName = first.replication.streamName!
    const numbers = new Set(replicaStreams.byName.get(streamName)!.records.keys())
    replicaStreams.damage(streamName, { numbers, isNoticed })
    const second = await takeOver(first)
    assert.deepEqual(await deliverAll(second), ['one', 'two', 'three'])
    assert.equal(second.lostRecords, 0)
  })
}

test('a node that finds lost records in its own stream keeps its backlog and the stream', async () => {
  const nodes = await twoNodes()
  const streamName = await loseRecord(nodes)
  const back = nodes.first.afterKill()
  await pass([back], 50_000)
  assert.equal(back.replication.totals.lostRecords, 1)
  assert.equal(back.replication.streamName, undefined)
  assert.equal(nodes.replicaStreams.byName.get(streamName)?.first, 1)
  assert.deepEqual(await deliverAll(back), ['one', 'two', 'three', 'four', 'five'])
})

test('after a power cut a node restores its messages around a damaged replica', async () => {
  const { replicaStreams, first } = await twoNodes()
  const streamName = first.replication.streamName!
  const numbers = new Set(replicaStreams.byName.get(streamName)!.records.keys())
  replicaStreams.damage(streamName, { numbers, isNoticed: false })
  const back = first.afterPowerCut()
  await pass([back], 2_000)
  assert.deepEqual(await deliverAll(back), ['one', 'two', 'three'])
  assert.equal(back.replication.totals.lostRecords, 0)
})
