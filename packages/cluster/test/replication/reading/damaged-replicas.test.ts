import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ADOPTED_MS, bodies, finishAll, pass, TestNode, twoNodes } from '../nodes.ts'

type Nodes = Awaited<ReturnType<typeof twoNodes>>

/** Publishes a fourth message in a record of its own, and removes that record from all replicas. */
async function loseRecord({ replicaStreams, first, second }: Nodes): Promise<string> {
  for (const body of ['four', 'five']) {
    first.broker.publish('t', body)
    await pass([first, second], 250)
  }
  const streamName = first.replication.streamName!
  const { records } = replicaStreams.byName.get(streamName)!
  records.delete([...records].find(([, record]) => record.includes('four'))![0])
  return streamName
}

async function deliverAll(node: TestNode): Promise<string[]> {
  const reader = node.broker.subscribe('t', 'c')
  await pass([node], 1_000)
  finishAll(node, reader)
  await pass([node], 60_000)
  return bodies(reader)
}

for (const isNoticed of [false, true]) {
  test(`an adopter reads around a damaged replica (noticed by NATS: ${isNoticed})`, async () => {
    const { replicaStreams, first, second } = await twoNodes()
    first.link.isCut = true
    const streamName = first.replication.streamName!
    const numbers = new Set(replicaStreams.byName.get(streamName)!.records.keys())
    replicaStreams.damage(streamName, { numbers, isNoticed })
    await pass([second], ADOPTED_MS)
    assert.deepEqual(await deliverAll(second), ['one', 'two', 'three'])
    assert.equal(second.replication.totals.lostRecords, 0)
    assert.equal(replicaStreams.byName.has(streamName), false)
  })
}

test('an adopter waits, and logs why, while the only replica with a record is unavailable', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  replicaStreams.damage(first.replication.streamName!, {
    numbers: new Set([1, 2, 3]),
    isNoticed: false,
  })
  const { recover } = second.link
  second.link.recover = () => Promise.reject(new Error('waiting for nats-2'))
  await pass([second], ADOPTED_MS + 60_000)
  assert.equal(second.replication.adopted[0]?.state, 'reading')
  assert.equal(second.notes.filter((text) => text.includes('waiting for nats-2')).length, 1)
  second.link.recover = recover
  await pass([second], 2_000)
  assert.deepEqual(await deliverAll(second), ['one', 'two', 'three'])
})

test('an adopted stream with lost records is neither purged, deleted nor adopted again', async () => {
  const nodes = await twoNodes()
  const { replicaStreams, first, second } = nodes
  const streamName = await loseRecord(nodes)
  first.link.isCut = true
  await pass([second], ADOPTED_MS + 5_000)
  assert.deepEqual(await deliverAll(second), ['one', 'two', 'three', 'five'])
  assert.equal(second.replication.totals.lostRecords, 1)
  assert.equal(replicaStreams.byName.get(streamName)?.first, 1)

  const [restarted, third] = [second.afterKill(), new TestNode(3, replicaStreams)]
  await pass([restarted, third], 2 * ADOPTED_MS)
  for (const { replication } of [restarted, third]) {
    assert.equal(replication.adopted.length, 0)
    const silent = replication.silent.map(({ from, why }) => [from, why])
    assert.deepEqual(silent, [['b1:4151', 'damaged']])
  }

  // Its node's disk is the last copy.
  await replicaStreams.delete(streamName)
  const back = first.afterKill()
  await pass([back, restarted, third], 10_000)
  assert.ok((await deliverAll(back)).includes('four'), back.notes.join('\n'))
})

test('a node that finds lost records in its own stream starts a new one, and keeps the old', async () => {
  const nodes = await twoNodes()
  const { replicaStreams, first, second } = nodes
  const streamName = await loseRecord(nodes)
  const back = first.afterKill()
  await pass([back, second], 2 * ADOPTED_MS)
  assert.equal(back.replication.totals.lostRecords, 1)
  assert.notEqual(back.replication.streamName, streamName)
  assert.equal(replicaStreams.byName.get(streamName)?.first, 1)
  assert.equal(second.replication.adopted.length, 0)

  back.link.isCut = true
  await pass([second], ADOPTED_MS)
  assert.deepEqual(await deliverAll(second), ['one', 'two', 'three', 'four', 'five'])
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
