// Streams without a NATS leader, temporarily or permanently.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryStreams } from './stream/memory-streams.ts'
import { ADOPTED_MS, bodies, pass, TestNode, twoNodes } from './nodes.ts'

test('a node that starts during a NATS election resumes its own stream and its adopted ones', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  assert.equal(second.replication.adopted.length, 1)
  // As before a purge.
  second.replication.announce()
  await pass([second], 1_000)
  const names = [first, second].map(({ replication }) => replication.streamName!)
  // The first record of each stream.
  for (const name of names) await replicaStreams.purge(name, 2)
  const back = second.afterKill()
  const { list } = back.link
  // Leaders are elected just after the listing that lacks them.
  back.link.list = async () => {
    for (const name of names) replicaStreams.leaderless.add(name)
    const views = await list()
    replicaStreams.leaderless.clear()
    back.link.list = list
    return views
  }
  await pass([back], 10_000)
  assert.equal(back.replication.streamName, names[1], back.notes.join('\n'))
  assert.equal(back.replication.adopted[0]?.streamName, names[0], back.notes.join('\n'))
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
})

test('a permanently leaderless stream does not block the adoption of others', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  await replicaStreams.create('9_broken', 9, 'key')
  replicaStreams.leaderless.add('9_broken')
  const back = second.afterKill()
  await pass([first, back], 5_000)
  first.link.isCut = true
  await pass([back], ADOPTED_MS)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], back.notes.join('\n'))
})

test('a leaderless stream that blocks the epoch reservation is named in the log', async () => {
  const replicaStreams = new MemoryStreams()
  await replicaStreams.create('9_broken', 9, 'key')
  replicaStreams.leaderless.add('9_broken')
  const node = new TestNode(1, replicaStreams)
  await pass([node], 5_000)
  assert.match(node.notes.join('\n'), /stay closed for now - stream TSQ_9_broken has no leader/)
})
