// Reused ids, replacements that wait, the limits on dead jobs, and support work through Queue.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { until } from '@tsq/testing'

import { openBroker, Producer, Queue, type QueueOptions } from '../../src/index.ts'

async function setUp(t: TestContext, options: QueueOptions = {}) {
  const broker = await openBroker({ inMemory: true })
  const queue = new Queue('mail', { connection: broker, attempts: 1, ...options })
  queue.on('failed', () => {})
  t.after(async () => {
    await queue.close()
    await broker.close()
  })
  const reaches = (id: string, state: string): Promise<unknown> =>
    until(`${id} is ${state}`, async () => (await queue.find(id))?.state === state)
  const idsOf = async (query: Parameters<Queue['list']>[0]): Promise<string[]> =>
    (await queue.list(query)).jobs.map(({ id }) => id)
  return { broker, queue, reaches, idsOf }
}

test('with reuseId, an id is taken only while its job is pending', async (t) => {
  const { queue, reaches } = await setUp(t)
  const sync = async (data: number) => (await queue.add(data, { id: 'sync', reuseId: true })).status
  assert.deepEqual([await sync(1), await sync(2)], ['added', 'duplicate'])
  const seen: unknown[] = []
  queue.work(({ data }) => seen.push(data))
  await reaches('sync', 'finished')
  await assert.rejects(queue.add(3, { id: 'sync' }), { code: 'ID_TAKEN' })
  assert.equal(await sync(4), 'added')
  await reaches('sync', 'finished')
  assert.deepEqual(seen, [1, 4])
})

test('the dead job of an earlier use of an id does not hide the latest one', async (t) => {
  const { queue, reaches } = await setUp(t)
  queue.work(({ data }) => assert.ok(data))
  for (const isGood of [false, true]) {
    await queue.add(isGood, { id: 'sync', reuseId: true })
    await reaches('sync', isGood ? 'finished' : 'dead')
  }
})

test('with replace, the last change runs after the running job', async (t) => {
  const { broker, queue, reaches, idsOf } = await setUp(t)
  const events: string[] = []
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  const index = async ({ data }: { data: unknown }): Promise<void> => {
    events.push(`start ${String(data)}`)
    await released
    events.push(`end ${String(data)}`)
  }
  queue.work(index, { concurrency: 5 })
  const change = async (data: number) =>
    (await queue.add(data, { id: 'doc', replace: true })).status
  assert.equal(await change(1), 'added')
  await reaches('doc', 'running')
  assert.deepEqual([await change(2), await change(3)], ['replaced', 'replaced'])
  assert.deepEqual(await idsOf({}), ['doc', 'doc'])
  release()
  await broker.advance(10)
  await reaches('doc', 'finished')
  assert.deepEqual(events, ['start 1', 'end 1', 'start 3', 'end 3'])
})

test('keepDead bounds the dead jobs by count and by age', async (t) => {
  const { broker, queue, reaches, idsOf } = await setUp(t, { keepDead: { count: 2, for: '1d' } })
  queue.work(() => Promise.reject(new Error('no')))
  for (const id of ['a', 'b', 'c']) await queue.add(0, { id })
  await reaches('c', 'dead')
  await broker.advance(20 * 3_600_000)
  assert.deepEqual(await idsOf({ state: 'dead' }), ['b', 'c'])
  await broker.advance(8 * 3_600_000)
  assert.deepEqual(await idsOf({ state: 'dead' }), [])
  for (const keepDead of [5, true, { age: '1d' }, { for: 3_600 }, { for: '3600' }, { count: -1 }])
    assert.throws(() => new Queue('mail', { keepDead } as never), /keepDead must be like/)
})

test('jobs are listed by state and by a field, in pages', async (t) => {
  const { queue, idsOf } = await setUp(t, { fairBy: 'key' })
  const numbers = [...Array(9).keys()]
  await queue.addBulk(
    numbers.map((n) => ({
      id: `${n}`,
      data: { customer: n % 2 },
      name: 'bill',
      key: 'k',
      delay: n < 6 ? '1h' : 0,
    })),
  )
  assert.deepEqual(await idsOf({ state: 'waiting' }), ['6', '7', '8'])
  assert.deepEqual(await idsOf({ where: 'json:/customer=1' }), ['1', '3', '5', '7'])
  const first = await queue.list({ state: 'delayed', limit: 3 })
  assert.deepEqual(first.jobs[0], await queue.find('0'))
  assert.deepEqual([first.jobs[0]!.name, first.jobs[0]!.key], ['bill', 'k'])
  await queue.cancel('2')
  const second = await queue.list({ state: 'delayed', limit: 3, after: first.next })
  assert.deepEqual(
    [second.jobs.map(({ id }) => id), second.next, second.complete],
    [['3', '4', '5'], undefined, true],
  )
  for (const query of [
    { state: 'failed' },
    { limit: 1_001 },
    { limit: 0 },
    { where: 'customer' },
    { start: 0 },
  ])
    await assert.rejects(queue.list(query as never), /state|limit|where|start/)
})

test('promote, retry and drop act on a job in their state, and report any other', async (t) => {
  const { queue, reaches } = await setUp(t)
  let runs = 0
  queue.work(() => Promise.reject(new Error(`run ${++runs}`)))
  await queue.add({ to: 'ann' }, { id: 'a', delay: '14d' })
  assert.deepEqual([await queue.retry('a'), await queue.drop('a')], ['delayed', 'delayed'])
  assert.equal(await queue.promote('a'), 'promoted')
  await reaches('a', 'dead')
  assert.deepEqual([await queue.promote('a'), await queue.retry('a')], ['dead', 'retried'])
  await until('it has failed again', async () => (await queue.find('a'))?.error === 'Error: run 2')
  const [dead] = (await queue.list({ state: 'dead' })).jobs
  assert.deepEqual(
    [dead!.id, dead!.data, dead!.attempts, dead!.error],
    ['a', { to: 'ann' }, 1, 'Error: run 2'],
  )
  assert.equal(await queue.drop('a'), 'dropped')
  for (const method of ['promote', 'retry', 'drop'] as const)
    assert.equal(await queue[method]('b'), 'not_found')
})

test("a job without an id of its own goes by nsqd's", async (t) => {
  const { broker, queue, reaches, idsOf } = await setUp(t)
  await queue.ready()
  await using producer = new Producer({ nsqd: broker })
  for (const body of ['1', '2']) await producer.publish('mail', body, { delayMs: 60_000 })
  queue.work(() => Promise.reject(new Error('no')))
  const [first, second] = await idsOf({})
  assert.deepEqual(
    [await queue.promote(first!), await queue.cancel(second!)],
    ['promoted', 'cancelled'],
  )
  await reaches(first!, 'dead')
  assert.deepEqual(await idsOf({ state: 'dead' }), [first])
  assert.equal(await queue.drop(first!), 'dropped')
})
