// Habits from other job queues, and the recipes that the guide to BullMQ gives for them.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'

import { until } from '@tsq/testing'

import { type Job, Producer } from '../../src/index.ts'
import { collect, setUp } from './set-up.ts'

test('an add with the name first is refused, and says which order it takes', async (t) => {
  const queue = (await setUp(t)).open()
  const add = queue.add.bind(queue) as (...args: unknown[]) => Promise<unknown>
  for (const rest of [[{ to: 'ann' }], ['ann'], [{ id: '7' }, { delay: 5 }], [{}, {}]]) {
    await assert.rejects(add('welcome', ...rest), {
      code: 'ERR_ARGUMENT',
      message: /the data comes first: add\(data, \{ name \}\)$/,
    })
  }
  assert.equal((await queue.counts()).waiting, 0)
  assert.deepEqual(await add({}, { id: '7' }, undefined), { id: '7', status: 'added' })
})

test('a URL, a UUID or a hash is data, whichever character it begins with', async (t) => {
  const queue = (await setUp(t)).open<string>()
  const hexadecimal = Array.from({ length: 16 }, (_, digit) => digit.toString(16)).flatMap(
    (first) => [`${first}50e8400-e29b-41d4-a716-446655440000`, `${first}07f1f77bcf86cd799439011`],
  )
  for (const [i, data] of [...hexadecimal, 'https://example.com/a', 's3://bucket/key'].entries())
    assert.equal((await queue.add(data, { id: `id-${i}` })).status, 'added', data)
})

test('a logged job shows its fields, even if its body is not JSON', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const jobs: Job[] = []
  queue.work((job) => jobs.push(job))
  await queue.add({ to: 'ann' }, { id: 'a', name: 'welcome' })
  await using producer = new Producer({ nsqd: broker })
  await producer.publish('mail', 'plain')
  await until('both have run', () => jobs.length === 2)
  assert.deepEqual(JSON.parse(JSON.stringify(jobs)), [
    { id: 'a', name: 'welcome', attempts: 1, data: { to: 'ann' } },
    { id: jobs[1]!.id, attempts: 1, data: 'plain' },
  ])
  assert.match(inspect(jobs[0]), /id: 'a',[^]*data: \{ to: 'ann' \}/)
})

test('a handler passes new data to its next attempt by replacing its job', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open<{ done: string[]; left: number }>()
  const steps: string[] = []
  queue.work(async ({ id, data: { done, left } }) => {
    if (!done.includes('mail')) steps.push('mail')
    steps.push('invoice')
    if (left === 1) throw new Error('no invoice')
    const data = { done: ['mail'], left: left - 1 }
    await queue.add(data, { id, replace: true, delay: '1m', attempts: 1 })
  })
  await queue.add({ done: [], left: 3 }, { id: 'order' })
  await broker.advance(180_000)
  assert.deepEqual(steps, ['mail', 'invoice', 'invoice', 'invoice'])
  assert.deepEqual(await queue.counts(), { waiting: 0, delayed: 0, running: 0, dead: 1 })
})

test("a schedule's interval may be in milliseconds, like a delay", async (t) => {
  const { broker, open } = await setUp(t)
  const seen = collect(open({ schedules: { clean: { every: 1_800_000, data: 1 } } }))
  await broker.advance(3_600_000)
  assert.deepEqual(seen, [1, 1])
  await assert.rejects(
    open({ schedules: { clean: { every: 30, data: 1 } } }).ready(),
    /whole seconds/,
  )
})

test("with a queue's retry of 0, a failed job runs again at once", async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ retry: 0, attempts: 3 })
  const handler = t.mock.fn(() => Promise.reject(new Error('no')))
  queue.work(handler)
  await queue.add(1)
  await broker.advance(100)
  assert.equal(handler.mock.callCount(), 3)
})
