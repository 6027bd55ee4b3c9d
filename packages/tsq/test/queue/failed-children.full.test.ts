// A parent whose child has failed, on an embedded broker.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { AddOptions, Job, Queue } from '../../src/index.ts'
import { gate, setUp } from './set-up.ts'

const KEEPS = { keepResults: true, attempts: 1 }

/** Adds the parent `doc`, and returns the ids of its children. */
async function addFamily(
  queue: Queue,
  pages: readonly unknown[],
  options: AddOptions = {},
): Promise<string[]> {
  const children = pages.map((data) => ({ name: 'page', data }))
  await queue.add({}, { id: 'doc', name: 'merge', children, ...options })
  return (await queue.list({ name: 'page', limit: 1_000 })).jobs.map(({ id }) => id)
}

async function merge(job: Job): Promise<unknown[]> {
  return (await job.children()).map(({ state, result }) => result ?? state)
}

for (const [name, options] of Object.entries({
  'a plain queue': {},
  'a fair queue': { fairBy: 'key', settings: { max_per_key: 1 } },
} as const)) {
  test(`a parent dies with the reason of its dead child, and runs after that child's retry: ${name}`, async (t) => {
    const queue = (await setUp(t)).open({ ...KEEPS, ...options })
    const ids = await addFamily(
      queue,
      ['A', 'torn', 'C'],
      'fairBy' in options ? { key: 'ann' } : {},
    )
    const repaired = gate()
    let [isTorn, merges] = [true, 0]
    queue.work(
      {
        page: async (job) => {
          if (job.data !== 'torn') return job.data
          return isTorn ? job.deadLetter('unreadable') : repaired.opened.then(() => 'B')
        },
        merge: (job) => (merges++, merge(job)),
      },
      { concurrency: 3 },
    )
    const error = `child ${ids[1]} is dead: unreadable`
    for (let round = 0; round < 2; round++) {
      await assert.rejects(queue.result('doc'), { reason: 'dead', message: new RegExp(error) })
      const parent = (await queue.find('doc'))!
      assert.deepEqual([parent.state, parent.error, parent.attempts], ['dead', error, 0])
      if (round === 0) assert.equal(await queue.retry('doc'), 'retried')
    }
    isTorn = false
    for (const id of [ids[1]!, 'doc']) assert.equal(await queue.retry(id), 'retried')
    assert.deepEqual((await queue.find('doc'))!.children, { total: 3, ended: 2 })
    repaired.open()
    assert.deepEqual(await queue.result('doc'), ['A', 'B', 'C'])
    assert.equal(merges, 1)
  })
}

test('a parent dies of a cancelled child without a worker, and runs after a rerun of that child', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  const [id] = await addFamily(queue, ['A'])
  await queue.cancel(id!)
  await assert.rejects(queue.result('doc'), { reason: 'dead', message: /child \w+ was cancelled/ })
  queue.work({ page: ({ data }) => data, merge })
  assert.equal(await queue.rerun(id!), 'added')
  await queue.retry('doc')
  assert.deepEqual(await queue.result('doc'), ['A'])
})

const FAILURES = {
  'has expired': { settings: { ttl: '1m' } },
  'is lost': { settings: { max_depth: 1, when_full: 'drop_oldest' } },
  'has finished, but its result was not stored': {},
}

for (const [reason, options] of Object.entries(FAILURES)) {
  test(`a parent dies of a child that ${reason}`, async (t) => {
    const { open, broker } = await setUp(t)
    const queue = open({ ...KEEPS, ...options })
    await addFamily(queue, ['A'])
    if (reason === 'is lost') await queue.add(0, { name: 'other' })
    await broker.advance(600_000)
    queue.work({ page: () => 'x'.repeat(1_100_000), other: () => {}, merge })
    await assert.rejects(queue.result('doc'), { reason: 'dead', message: new RegExp(reason) })
  })
}

test('a dropped child fails its parent, however many children lie before it', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  const pages = Array.from({ length: 150 }, (_, page) => page)
  const ids = await addFamily(queue, pages)
  const dropped = gate()
  const died = new Promise((resolve) => queue.on('dead', resolve))
  const page = (job: Job) => {
    if (job.data === 148) job.deadLetter('unreadable')
    return job.data === 149 ? dropped.opened : job.data
  }
  queue.work({ page, merge }, { concurrency: 50 })
  await died
  assert.equal(await queue.drop(ids[148]!), 'dropped')
  dropped.open()
  const message = new RegExp(`child ${ids[148]} was dead, and was dropped: unreadable`)
  await assert.rejects(queue.result('doc'), { reason: 'dead', message })
})

test('returning all dead jobs repairs a family', async (t) => {
  const { open, admin } = await setUp(t)
  const queue = open(KEEPS)
  await addFamily(queue, ['A', 'B'])
  let isDown = true
  queue.work({ page: (job) => (isDown ? job.deadLetter('down') : job.data), merge })
  await assert.rejects(queue.result('doc'), { reason: 'dead' })
  const { count } = await admin.listDeadLetters('mail', 'workers', { why: 'child failed' })
  assert.equal(count, 1)
  isDown = false
  assert.equal((await admin.returnDeadLetters('mail', 'workers')).count, 3)
  assert.deepEqual(await queue.result('doc'), ['A', 'B'])
})
