// The requests of the libraries for Python and Go, through different nodes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { World } from '../growing/world.ts'

async function cluster(): Promise<World> {
  const world = new World()
  for (const machine of [world.b, world.c]) await world.cluster.timeline.wait(machine.start())
  await world.cluster.timeline.pass(10_000)
  return world
}

test('an event with different fallback ids is stored in one partition, once', async () => {
  const world = await cluster()
  const settings = { partitions: 6, dedupe_by: 'json:/id' }
  await world.must(world.b, 'PUT /channel/declare?topic=t&channel=c', { settings })
  await world.cluster.timeline.pass(10_000)
  for (let n = 0; n < 10; n++) {
    const publish = (mark: string) =>
      `POST /pub?topic=t&id=${mark}${n}000000-0a1b-8c3d-8a1b-2c3d74737100`
    await world.must(n % 2 === 0 ? world.b : world.c, publish('a'), { id: 'e1' })
    for (const machine of [world.b, world.c]) await world.must(machine, publish('b'), { n })
  }
  const counts = await world.must(world.b, 'GET /channel/counts?topic=t&channel=c&cluster=true')
  assert.equal(counts.waiting, 1 + 10)
})

test("a partitioned queue's second channel gets one warning", async () => {
  const world = await cluster()
  const warned = []
  for (const channel of ['critical', 'low']) {
    for (const machine of [world.b, world.c]) {
      const line = `PUT /channel/declare?topic=q&channel=${channel}&queue=true&cluster=true`
      const { warnings } = await world.must(machine, line)
      warned.push(warnings.filter((text) => text.includes('every job')).length)
      await world.cluster.timeline.pass(5_000)
    }
  }
  assert.deepEqual(warned, [0, 0, 1, 0])
})
