// The stated limits of jobs with children, and of the schedules that a queue stores.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { LoneQueue, YEARLY } from '../schedules/queue/lone-queue.ts'
import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const KIB = 1024
const MIB = 1024 * KIB

const x = (length: number) => 'x'.repeat(length)
const json = JSON.stringify
const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i))
const withChild = (child: object) => ({ body: 'p', children: [{ body: 'x', ...child }] })

function familyOfSize(bytes: number): object {
  const withLast = (body: string) => ({
    body: 'p',
    children: [...times(4, () => ({ body: x(MIB) })), { body }],
  })
  return withLast(x(bytes - json(withLast('')).length))
}

const FAMILIES: Record<string, readonly [limit: number, make: (n: number) => object, RegExp]> = {
  children: [
    10_000,
    (n) => ({
      body: 'p',
      children: times(n, () => ({ body: x(100), headers_json: '{"name":"n"}', delay_ms: 1_000 })),
    }),
    /up to 10000 jobs/,
  ],
  parent: [MIB, (n) => ({ ...withChild({}), body: x(n) }), /MSG_TOO_BIG/],
  child: [MIB, (n) => withChild({ body: x(n) }), /child 0 is too big/],
  'child with headers': [
    MIB,
    (n) => withChild({ body: x(n - 9), headers_json: '{"a":"b"}' }),
    /child 0 is too big/,
  ],
  'all together': [5 * MIB, familyOfSize, /5242881 bytes, and --max-body-size is 5242880/],
  "child's headers": [
    61,
    (n) => withChild({ headers_json: json(Object.fromEntries(times(n, (i) => [`h${i}`, 'v']))) }),
    /too many or too large headers/,
  ],
  "size of a child's headers": [
    31 * KIB,
    (n) => withChild({ headers_json: json({ a: x(n - 8) }) }),
    /too many or too large headers/,
  ],
}

test('jobs with children', async (t) => {
  const { httpAddress } = await runNsqd(t)
  const settings = json({ settings: { keep_results: true } })
  await call(httpAddress, 'PUT', '/channel/declare?topic=q&channel=c&queue=true', settings)
  const add = async (id: string, family: object) => {
    const calls = [{ op: 'add', topic: 'q', channel: 'c', id, ...family }]
    return (await call(httpAddress, 'POST', '/calls', json({ calls }))).body
  }
  for (const [name, [limit, make, refusal]] of Object.entries(FAMILIES)) {
    await t.test(`${name}: ${limit}`, async () => {
      assert.match(await add(name, make(limit)), /"result":"added"/)
      assert.match(await add(`${name} beyond`, make(limit + 1)), refusal)
    })
  }
})

test("a queue's schedule has an id of up to 200 bytes, and a body of up to 16 KiB", async () => {
  const queue = await LoneQueue.start(SEED)
  assert.equal(await queue.set('ü'.repeat(100), YEARLY), 'added')
  assert.equal(await queue.set(`${'ü'.repeat(100)}x`, YEARLY), 'INVALID_CALL')
  assert.equal(await queue.set('a', { ...YEARLY, body: x(16 * KIB) }), 'added')
  assert.equal(await queue.set('b', { ...YEARLY, body: x(16 * KIB + 1) }), 'INVALID_SCHEDULE')
})

test('a queue with 2,000,000 schedules takes no new one, but still changes them', async (t) => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('first', YEARLY)
  let count = 1_999_999
  t.mock.getter(queue.part.schedules!, 'count', () => count)
  assert.equal(await queue.set('last', YEARLY), 'added')
  count += 1
  assert.equal(await queue.set('beyond', YEARLY), 'TOO_MANY_SCHEDULES')
  assert.equal(await queue.set('last', { ...YEARLY, body: 'changed' }), 'replaced')
  assert.deepEqual((await queue.ids()).toSorted(), ['first', 'last'])
})
