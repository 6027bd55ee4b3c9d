// Streams that nobody leads for a while, or for good.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryStreams } from './stream/memory-streams.ts'
import { ADOPTED_MS, bodies, pass, TestNode, twoNodes } from './nodes.ts'

test('a node that starts while NATS elects leaders goes on with its home and those it adopted', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.way.isCut = true
  await pass([second], ADOPTED_MS)
  assert.equal(second.replication.adopted.length, 1)
  // As before a purge.
  second.replication.announce()
  await pass([second], 1_000)
  const names = [first, second].map(({ replication }) => replication.home!)
  // The record with which each began.
  for (const name of names) await replicaStreams.purge(name, 2)
  const back = second.afterKill()
  const { list } = back.way
  // Leaders are there right behind the list that lacks them.
  back.way.list = async () => {
    for (const name of names) replicaStreams.leaderless.add(name)
    const views = await list()
    replicaStreams.leaderless.clear()
    back.way.list = list
    return views
  }
  await pass([back], 10_000)
  assert.equal(back.replication.home, names[1], back.notes.join('\n'))
  assert.equal(back.replication.adopted[0]?.home, names[0], back.notes.join('\n'))
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
})

test('a home that nobody leads for good does not keep a node from adopting others', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  await replicaStreams.create('9_broken', 9, 'key')
  replicaStreams.leaderless.add('9_broken')
  const back = second.afterKill()
  await pass([first, back], 5_000)
  first.way.isCut = true
  await pass([back], ADOPTED_MS)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], back.notes.join('\n'))
})

test('where it must be read to tell which ids are free, the operator is told its name', async () => {
  const replicaStreams = new MemoryStreams()
  await replicaStreams.create('9_broken', 9, 'key')
  replicaStreams.leaderless.add('9_broken')
  const node = new TestNode(1, replicaStreams)
  await pass([node], 5_000)
  assert.match(node.notes.join('\n'), /stay closed for now - nobody leads the stream TSQ_9_broken/)
})
