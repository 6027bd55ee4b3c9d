// What a topic without dedupe_by does with ids in a cluster, and what a seek keeps there.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { joinedWorld, type World } from './growing/world.ts'

const EVENTS = 'topic=e&channel=c'
const IDS = ['a', 'b', 'c', 'd', 'e', 'f']

async function eventsIn(settings: object) {
  const world = await joinedWorld()
  await world.set(settings, 'e')
  await world.must(world.b, `POST /channel/create?${EVENTS}&cluster=true`)
  await world.cluster.timeline.pass(2_000)
  const publish = async (...machines: World['a'][]): Promise<void> => {
    for (const machine of machines)
      for (const id of IDS) await world.must(machine, `POST /pub?topic=e&id=${id}`)
  }
  const waiting = async (): Promise<number> =>
    (await world.must(world.b, `GET /channel/counts?${EVENTS}&cluster=true`)).waiting
  return { world, publish, waiting }
}

test('a partitioned topic stores an id once, through any node and after a failover', async () => {
  const { world, publish, waiting } = await eventsIn({ partitions: 3 })
  await publish(world.a, world.b, world.c)
  assert.equal(await waiting(), IDS.length)
  await world.destroyFirst()
  await publish(world.b, world.c)
  assert.equal(await waiting(), IDS.length)
})

test('a partitioned topic can give up that default, and cannot return to it', async () => {
  const { world, publish, waiting } = await eventsIn({ partitions: 3 })
  await world.set({ dedupe_by: 'off' }, 'e')
  await world.cluster.timeline.pass(2_000)
  await publish(world.a, world.b)
  assert.equal(await waiting(), 2 * IDS.length)
  await assert.rejects(world.set({ dedupe_by: null }, 'e'), /is fixed at off/)
})

test('a replicated topic stores an id once on its node, also after a restart', async () => {
  const { world, publish, waiting } = await eventsIn({ max_attempts: 3 })
  await publish(world.c, world.c)
  await world.cluster.timeline.wait(world.c.stop())
  await world.resume(world.c)
  const before = await waiting()
  await publish(world.c)
  assert.deepEqual([before, await waiting()], [IDS.length, IDS.length])
})

test('a seek keeps the unfinished messages of every partition, unless it asks to skip them', async () => {
  const { world, publish, waiting } = await eventsIn({ partitions: 3 })
  await publish(world.a)
  await world.cluster.timeline.pass(60_000)
  for (const [query, left] of [
    ['', IDS.length],
    ['&cluster=true', IDS.length],
    ['&cluster=true&keep_unread=false', 0],
  ] as const) {
    await world.must(world.b, `POST /channel/seek?${EVENTS}&to=10s${query}`)
    await world.cluster.timeline.pass(2_000)
    assert.equal(await waiting(), left, query)
  }
})
