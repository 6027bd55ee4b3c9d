// A taken id refuses only its own message, on one node and through a node that forwards it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'
import { batch } from '@tsq/testing'

import { joinedWorld, type World } from '../growing/world.ts'

const EVENTS = 'topic=e&channel=c'
const IDS = ['a', 'b', 'c', 'd', 'e', 'f']
const SETUPS = {
  'one partition': { partitions: 1 },
  partitions: { partitions: 3 },
  'tracked partitions': { partitions: 3, dedupe_by: 'id', track_ids: true },
}

function message(id: string, body: string): Buffer {
  return withHeaders(Buffer.from(JSON.stringify({ '##id': id })), Buffer.from(body))
}

/** Sends all commands at once. Returns the start of each response, and `closed` if nsqd ends the connection. */
async function pipeline(world: World, commands: readonly (Buffer | Buffer[])[], knows = true) {
  const responses: string[] = []
  const connection = world.first.connect({
    onResponse: (data) => responses.push(data.toString()),
    onError: (text) => responses.push(text.slice(0, text.indexOf(']') + 1)),
    onClosed: () => responses.push('closed'),
  })
  connection.send('IDENTIFY\n', JSON.stringify({ taken_ids: knows }))
  for (const one of commands) {
    if (Array.isArray(one)) connection.send('MPUB_EXT e\n', batch(one))
    else connection.send('PUB_EXT e\n', one)
  }
  await world.cluster.timeline.pass(3_000)
  return responses.slice(1)
}

async function worldWith(settings: object): Promise<World> {
  const world = await joinedWorld()
  await world.set(settings, 'e')
  await world.must(world.b, `POST /channel/create?${EVENTS}&cluster=true`)
  await world.cluster.timeline.pass(2_000)
  assert.deepEqual(await pipeline(world, [IDS.map((id) => message(id, '1'))]), ['OK'])
  return world
}

async function waitingIn(world: World): Promise<number> {
  return (await world.must(world.b, `GET /channel/counts?${EVENTS}&cluster=true`)).waiting
}

/** The status of a publish of other content under each id. */
async function statusesOf(world: World, machine: World['a'], query = ''): Promise<number[]> {
  const statuses = new Set<number>()
  for (const id of IDS)
    statuses.add((await world.send(machine, `POST /pub?topic=e&id=${id}${query}`, {})).status)
  return [...statuses]
}

for (const [name, settings] of Object.entries(SETUPS)) {
  test(`${name}: each command of a pipeline gets its own response`, async () => {
    const world = await worldWith(settings)
    const many = [message('a', '1'), message('b', '2'), message('c', '2'), message('y', '1')]
    const responses = await pipeline(world, [
      message('w', '1'),
      message('a', '2'),
      message('a', '1'),
      message('x', '1'),
      [...many, message('y', '2')],
      [message('z', '1')],
    ])
    const [one, some] = ['E_ID_TAKEN PUB_EXT [0]', 'E_ID_TAKEN MPUB_EXT [1-2,4]']
    assert.deepEqual(responses, ['OK', one, 'OK', 'OK', some, 'OK'])
    assert.deepEqual(await pipeline(world, [message('a', '2')], false), [
      'E_BAD_MESSAGE PUB_EXT ID_TAKEN [0]',
      'closed',
    ])

    assert.deepEqual(await statusesOf(world, world.a), [409])
    assert.deepEqual(await statusesOf(world, world.a, '&skip_if_taken=true'), [200])
    const messages = [
      { id: 'a', body: '1' },
      { id: 'b', body: '2' },
      { id: 'c', body: '2', skip_if_taken: true },
      { id: 'v', body: '1' },
    ]
    const reply = await world.send(world.a, 'POST /pub/batch?topic=e', { messages })
    const results = reply.messages as readonly { duplicate?: boolean; taken?: boolean }[]
    assert.deepEqual(
      [reply.status, ...results.map(({ duplicate, taken }) => (taken ? 'taken' : duplicate))],
      [409, true, 'taken', true, false],
    )
    assert.equal(await waitingIn(world), IDS.length + 5)
  })
}

test('a client that does not know the refusal has no later command answered, and can repeat it', async () => {
  const world = await worldWith({ partitions: 1 })
  const responses = await pipeline(world, [message('a', '2'), message('x', '1')], false)
  assert.deepEqual(responses, ['E_BAD_MESSAGE PUB_EXT ID_TAKEN [0]', 'closed'])
  // The later command was already on its way to the leader.
  assert.deepEqual(await pipeline(world, [message('x', '1')], false), ['OK'])
  assert.equal(await waitingIn(world), IDS.length + 1)
})

test('partitions refuse other content after a change of their count, and after a failover', async () => {
  const world = await worldWith({ partitions: 3 })
  await world.set({ partitions: 5 }, 'e')
  await world.cluster.timeline.pass(10_000)
  assert.deepEqual(await statusesOf(world, world.b), [409])
  await world.destroyFirst()
  assert.deepEqual(await statusesOf(world, world.c), [409])
  assert.equal(await waitingIn(world), IDS.length)
})
