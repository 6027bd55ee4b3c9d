// Changing a pending job with `Queue.update`.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { until } from '@tsq/testing'

import { openBroker, Queue, type QueueOptions } from '../../src/index.ts'

const DAY_MS = 86_400_000
const validate = (value: unknown) => (value === 1 ? { value } : { issues: [{ message: 'no' }] })

async function setUp(t: TestContext, options: QueueOptions = {}) {
  const broker = await openBroker({ inMemory: true })
  const open = () => new Queue('mail', { connection: broker, ...options }).on('failed', () => {})
  const [queue, other] = [open(), open()]
  t.after(() => Promise.all([queue.close(), other.close()]).then(() => broker.close()))
  /** Runs `action` once, between an update's read and its replacement. */
  const interpose = (action: () => Promise<unknown>): void => {
    const request = broker.request.bind(broker)
    broker.request = async (...args) => {
      if (args[2]?.includes('"op":"replace"') !== true) return request(...args)
      broker.request = request
      await action()
      return request(...args)
    }
  }
  return { broker, queue, other, interpose }
}

test('an update keeps what it does not change', async (t) => {
  const { broker, queue } = await setUp(t, { orderBy: 'key' })
  const options = { name: 'send', key: 'ann', priority: 3, attempts: 2, retry: '1h', delay: '2d' }
  await queue.add(1, { id: 'a', ...options })
  let expected = (await queue.find('a'))!
  for (const changes of [{ data: 2 }, { priority: -1 }, { data: null }, { data: 3 }]) {
    assert.equal(await queue.update('a', changes), 'updated')
    const found = (await queue.find('a'))!
    assert.ok(Math.abs(Number(found.due) - Number(expected.due)) <= 1)
    expected = { ...expected, ...changes, due: found.due, added: found.added! }
    assert.deepEqual(found, expected)
  }
  assert.equal(await queue.update('a', { delay: '1d', priority: 0 }), 'updated')
  assert.equal((await queue.find('a'))!.priority, undefined)
  const runs: unknown[] = []
  queue.work({ send: ({ data }) => assert.fail(`run ${runs.push(data)}`) })
  await broker.advance(DAY_MS - 60_000)
  assert.deepEqual(runs, [])
  await broker.advance(30 * 60_000)
  assert.deepEqual(runs, [3])
  await broker.advance(DAY_MS)
  assert.deepEqual([runs, await queue.update('a', { data: 4 })], [[3, 3], 'dead'])
})

test('an update does not bring back a job that is cancelled or run meanwhile', async (t) => {
  const { queue, other, interpose } = await setUp(t)
  await queue.add(1, { id: 'a' })
  interpose(() => other.cancel('a'))
  assert.equal(await queue.update('a', { data: 2 }), 'not_found')
  await queue.add(3, { id: 'a' })
  const runs: unknown[] = []
  interpose(() => {
    other.work(({ data }) => runs.push(data))
    return until('it has run', async () => (await other.find('a'))?.state === 'finished')
  })
  assert.equal(await queue.update('a', { data: 4 }), 'finished')
  assert.deepEqual(runs, [3])
})

test('two updates at once both take effect', async (t) => {
  const { queue, other, interpose } = await setUp(t)
  await queue.add(1, { id: 'a' })
  interpose(() => other.update('a', { data: 2 }))
  assert.equal(await queue.update('a', { delay: '1h' }), 'updated')
  const { state, data } = (await queue.find('a'))!
  assert.deepEqual([state, data], ['delayed', 2])
})

test('an invalid update changes nothing', async (t) => {
  const { queue } = await setUp(t, {
    schema: { '~standard': { version: 1, validate } },
  })
  await queue.add(1, { id: 'a' })
  await assert.rejects(queue.update('a', { data: 2 }), { name: 'ValidationError' })
  await assert.rejects(queue.update('a', { priority: 0.5 }), /priority must be/)
  await assert.rejects(queue.update('a', { to: 'ann' } as never), /to/)
  assert.equal(await queue.update('a', { priority: 1 }), 'updated')
  assert.equal((await queue.find('a'))!.data, 1)
})

test('an update that changes the order of a key says so', async (t) => {
  const { queue } = await setUp(t, { orderBy: 'key' })
  const warnings: string[] = []
  queue.on('warning', (text) => warnings.push(text))
  await queue.add(1, { id: 'first', key: 'k' })
  await queue.add(1, { id: 'delayed', key: 'k', delay: '1h' })
  await queue.add(1, { id: 'keyless' })
  for (const id of ['first', 'delayed', 'keyless']) await queue.update(id, { data: 2 })
  assert.deepEqual(warnings, [
    'update has moved job first behind any other jobs with its orderBy value',
  ])
})
