// The messages of a numbered batch are recognized when they come again, wherever their topic is by then.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { batchIdOf, NUMBERED_HEADER_BYTES, numberedIdOf, withHeaders } from '@tsq/protocol'
import { batch } from '@tsq/testing'

import { joinedWorld, type World } from '../growing/world.ts'

const EVENTS = 'topic=e&channel=c'
const ID = batchIdOf('0123456789abcdef01')
const BODIES = Array.from({ length: 12 }, (_, i) => String(i))

const headed = (headers: string): Buffer[] =>
  BODIES.map((body) => withHeaders(Buffer.from(headers), Buffer.from(body)))

/** Sends one command to the first machine, and returns the response. */
async function ask(
  world: World,
  line: string,
  bodies: readonly (string | Buffer)[],
  numbers = true,
) {
  const responses: string[] = []
  const connection = world.first.connect({
    onResponse: (data) => responses.push(data.toString()),
    onError: (text) => responses.push(text),
    onClosed: () => undefined,
  })
  connection.send(
    'IDENTIFY\n',
    JSON.stringify({ feature_negotiation: true, numbered_batches: numbers }),
  )
  connection.send(`${line}\n`, batch(bodies))
  assert.ok(await world.cluster.timeline.until(() => responses.length === 2, 10_000))
  return responses[1]!
}

async function eventsIn(settings: object) {
  const world = await joinedWorld()
  await world.set(settings, 'e')
  await world.must(world.b, `POST /channel/create?${EVENTS}&cluster=true`)
  await world.cluster.timeline.pass(2_000)
  assert.equal(await ask(world, `MPUB e ${ID}`, BODIES), 'OK')
  /** Returns how many messages are stored afterwards. */
  const resend = async (machine: World['a']): Promise<number> => {
    for (const i of BODIES.keys())
      await world.must(machine, `POST /pub?topic=e&id=${numberedIdOf(ID, i)}`)
    return (await world.must(world.b, `GET /channel/counts?${EVENTS}&cluster=true`)).waiting
  }
  return { world, resend }
}

test('a partitioned topic stores a batch once, through any node and after a failover', async () => {
  const { world, resend } = await eventsIn({ partitions: 3 })
  assert.equal(await resend(world.b), BODIES.length)
  await world.destroyFirst()
  assert.equal(await resend(world.c), BODIES.length)
})

test('a partitioned topic keeps the headers and the delay of a batch, and stores it once', async () => {
  const { world } = await eventsIn({ partitions: 3 })
  const line = `MPUB_EXT e ${batchIdOf('f'.repeat(18))}`
  for (const _ of [1, 2]) assert.equal(await ask(world, line, headed('{"##defer":"600000"}')), 'OK')
  const counts = await world.must(world.b, `GET /channel/counts?${EVENTS}&cluster=true`)
  assert.deepEqual([counts.waiting, counts.deferred], [BODIES.length, BODIES.length])
})

test('a replicated topic stores a batch once, also after a restart', async () => {
  const { world, resend } = await eventsIn({ max_attempts: 3 })
  assert.equal(await resend(world.a), BODIES.length)
  await world.cluster.timeline.wait(world.a.stop())
  await world.resume(world.a)
  assert.equal(await resend(world.a), BODIES.length)
})

test('a topic that has moved into partitions knows the batches of its former log', async () => {
  const world = await joinedWorld()
  await world.must(world.a, `POST /topic/create?topic=e`)
  await world.must(world.a, `POST /channel/create?${EVENTS}`)
  assert.equal(await ask(world, `MPUB e ${ID}`, BODIES), 'OK')
  const grow = () => world.must(world.b, 'POST /topic/grow?topic=e&partitions=3')
  for (let i = 0; i < 100 && (await grow()).state === 'copying';) i++
  await world.cluster.timeline.pass(5_000)
  for (const i of BODIES.keys())
    await world.must(world.c, `POST /pub?topic=e&id=${numberedIdOf(ID, i)}`)
  const { waiting } = await world.must(world.b, `GET /channel/counts?${EVENTS}&cluster=true`)
  assert.equal(waiting, BODIES.length)
})

test('a batch that cannot be numbered is refused, and other clients may send any parameter', async () => {
  const world = await joinedWorld()
  const large = 'x'.repeat(1_048_576 - NUMBERED_HEADER_BYTES + 1)
  const many = Array.from({ length: 10_001 }, () => 'x')
  assert.match(await ask(world, `MPUB e ${numberedIdOf(ID, 1)}`, BODIES), /^E_INVALID/)
  assert.match(await ask(world, 'MPUB e "}', BODIES), /^E_INVALID/)
  assert.match(await ask(world, `MPUB e ${ID}`, many), /^E_BAD_BODY/)
  assert.match(await ask(world, `MPUB e ${ID}`, [large]), /^E_BAD_MESSAGE/)
  for (const headers of [
    '',
    '{}',
    ' {"a":1}',
    '{"a":1,"##id":"x"}',
    `{"a":"${'x'.repeat(32_700)}"}`,
  ])
    assert.match(await ask(world, `MPUB_EXT e ${ID}`, headed(headers)), /^E_BAD/)
  assert.equal(await ask(world, 'MPUB e "}', BODIES, false), 'OK')
})
