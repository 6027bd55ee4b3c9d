// What a queue knows of its jobs after they have ended.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { latestOfEachId } from '../../src/dead/reused-ids.ts'
import type { ListOptions, Queue } from '../../src/index.ts'
import { collect, gate, setUp } from './set-up.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const SYNC = { id: 'sync', reuseId: true }

/** Each job of all pages, as its state and its data. */
async function finishedIn(queue: Queue, options: ListOptions = {}): Promise<string[]> {
  const { jobs, next, complete } = await queue.list({ state: 'finished', ...options })
  assert.ok(complete)
  const rest = next === undefined ? [] : await finishedIn(queue, { ...options, after: next })
  return [...jobs.map(({ state, data }) => `${state} ${JSON.stringify(data)}`), ...rest]
}

test('a record has the data, times, attempts and worker, and lasts from the end of the job', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ keepFinished: '7d', retry: '1h', fairBy: 'key' })
  queue.work(({ attempts }) => assert.ok(attempts === 2, new Error('busy')))
  await queue.add({ user: 17 }, { id: 'trial', delay: '14d', name: 'remind', key: 'k' })
  await broker.advance(20 * DAY_MS)
  const { added, started, finished, worker, ...job } = (await queue.find('trial'))!
  assert.deepEqual(job, {
    id: 'trial',
    state: 'finished',
    outcome: 'completed',
    data: { user: 17 },
    attempts: 2,
    due: undefined,
    error: 'Error: busy',
    name: 'remind',
    key: 'k',
  })
  assert.equal(Math.round((Number(started) - Number(added)) / HOUR_MS), 14 * 24 + 1)
  assert.ok(started! <= finished!)
  assert.match(worker!, /\w/)
  assert.deepEqual((await queue.list({ state: 'finished' })).jobs, [await queue.find('trial')])
  assert.deepEqual(await queue.recordsSince(), finished)
  assert.equal(await queue.cancel('trial'), 'finished')
  await broker.advance(3 * DAY_MS)
  assert.deepEqual([await queue.find('trial'), (await queue.counts()).finished], [undefined, 0])
})

test('with a reused id, find gives the latest run, and the list has all, newest first', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open({ keepFinished: { count: 4 } })
  collect(queue)
  for (let n = 1; n <= 5; n++) {
    await queue.add([n, n % 2], SYNC)
    await broker.advance(2 * HOUR_MS)
  }
  assert.deepEqual((await queue.find('sync'))!.data, [5, 1])
  const all = [5, 4, 3, 2].map((n) => `finished [${n},${n % 2}]`)
  assert.deepEqual(await finishedIn(queue, { limit: 3 }), all)
  assert.deepEqual(await finishedIn(queue, { limit: 1, where: 'json:/1=0' }), [all[1], all[3]])
  const { messages } = await admin.listMessages('mail', 'workers', { state: 'finished' })
  assert.deepEqual((await queue.find(messages[2]!.id))!.data, [3, 1])
  await assert.rejects(admin.findMessage('mail', { publishId: 'never' }), {
    message: new RegExp(`records go back to ${messages[3]!.record!.finished}$`),
  })
})

for (const isPaused of [false, true]) {
  test(`a cancelled, replaced or expired job says so${isPaused ? ', in a paused topic' : ''}`, async (t) => {
    const { broker, admin, open } = await setUp(t)
    const queue = open({ keepFinished: '7d', settings: { ttl: '1h' } })
    await queue.counts()
    if (isPaused) await admin.pauseTopic('mail')
    await queue.add(1, { id: 'a' })
    assert.deepEqual([await queue.cancel('a'), await queue.cancel('a')], ['cancelled', 'not_found'])
    await queue.add(2, { id: 'b' })
    await queue.add(3, { id: 'b', replace: true })
    await broker.advance(3 * HOUR_MS)
    assert.deepEqual(await finishedIn(queue), ['expired 3', 'replaced 2', 'cancelled 1'])
    const [a, b] = [await queue.find('a'), await queue.find('b')]
    assert.deepEqual(
      [a?.state, a?.attempts, a?.started, b?.state],
      ['cancelled', 0, undefined, 'expired'],
    )
  })
}

test('rerun runs a job again in its own channel, but never beside a pending one', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const [queue, audit] = [open({ keepFinished: '7d' }), open({ channel: 'audit' })]
  const [seen, audited] = [collect(queue), collect(audit)]
  await audit.counts()
  await queue.add(1, { id: 'a', delay: '1m', name: 'n' })
  await broker.advance(120_000)
  const { id } = await admin.findMessage('mail', { publishId: 'a' })
  assert.deepEqual([await audit.rerun('a'), await queue.rerun('b')], ['finished', 'not_found'])
  await queue.pause()
  assert.deepEqual([await queue.rerun('a'), await queue.rerun('a')], ['added', 'waiting'])
  assert.equal((await admin.rerun('mail', 'workers', id!)).result, 'pending')
  await queue.resume()
  await broker.advance(1_000)
  assert.deepEqual([seen, audited], [[1, 1], [1]])
  assert.deepEqual(await finishedIn(queue, { name: 'n' }), ['finished 1', 'finished 1'])
  await assert.rejects(admin.rerun('mail', 'audit', id!), { code: 'MESSAGE_NOT_FOUND' })
})

test('without the option nothing is kept, and the list says why it is empty', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open()
  collect(queue)
  await queue.add(1)
  await broker.advance(1_000)
  assert.deepEqual(
    (await admin.stats()).topics.map(({ name }) => name),
    ['mail'],
  )
  const { jobs, complete, warnings } = await queue.list({ state: 'finished' })
  assert.deepEqual([jobs, complete], [[], false])
  assert.match(warnings.join(), /keepFinished/)
  for (const keepFinished of [7, '7', true, {}, { count: 0 }, { age: '1d' }, { for: 60 }])
    assert.throws(() => open({ keepFinished: keepFinished as never }), /keepFinished must be/)
})

for (const keepFinished of [undefined, '1h']) {
  test(`a dead job does not hide a later success, with keepFinished: ${keepFinished}`, async (t) => {
    const { broker, admin, open } = await setUp(t)
    const queue = open({ attempts: 1, keepFinished })
    const slow = gate()
    queue.work(async ({ data, id }) => {
      if (id === 'slow') await slow.opened
      assert.ok(data)
    })
    await queue.add(false, SYNC)
    await broker.advance(2 * HOUR_MS)
    assert.equal((await queue.find('sync'))?.state, 'dead')
    await queue.add(true, SYNC)
    // This one dies after its successor was added.
    await queue.add(false, { id: 'slow' })
    await until('it runs', async () => (await queue.find('slow'))?.state === 'running')
    await queue.add(true, { id: 'slow', replace: 'after' })
    slow.open()
    await broker.advance(3 * HOUR_MS)
    assert.deepEqual([await queue.find('sync'), await queue.find('slow')], [undefined, undefined])
    assert.deepEqual([await queue.retry('sync'), (await queue.counts()).dead], ['not_found', 2])
    // This is how `tsq dead return` chooses.
    await assert.rejects(
      latestOfEachId(admin, 'mail', 'workers', { publishId: 'sync' }),
      /a later message has that id/,
    )
  })
}

test('a success does not hide a later failure, even once that is discarded', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 1, keepFinished: '7d', keepDead: { for: '1d' } })
  queue.work(({ data }) => assert.ok(data))
  for (const data of [true, false]) {
    await queue.add(data, SYNC)
    await broker.advance(2 * HOUR_MS)
  }
  assert.equal((await queue.find('sync'))?.state, 'dead')
  await broker.advance(2 * DAY_MS)
  assert.deepEqual(
    [(await queue.find('sync'))?.state, await finishedIn(queue)],
    ['dropped', ['dropped false', 'finished true']],
  )
})

test('a dead job that is dropped or evicted has a record, unless its id was used again', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 1, keepFinished: '7d', keepDead: { count: 1 } })
  queue.work(({ data }) => assert.ok(data === 'good', new Error('550')))
  for (const [id, data] of [
    ['a', 1],
    ['a', 'good'],
    ['b', 2],
    ['c', 3],
  ] as const) {
    await queue.add(data, { id, reuseId: true })
    await broker.advance(1_000)
  }
  assert.deepEqual([await queue.drop('c'), await queue.drop('c')], ['dropped', 'not_found'])
  assert.deepEqual(await finishedIn(queue), ['dropped 3', 'dropped 2', 'finished "good"'])
  for (const id of ['b', 'c']) {
    const { state, attempts, error, started } = (await queue.find(id))!
    assert.ok(started instanceof Date)
    assert.deepEqual([state, attempts, error], ['dropped', 1, 'Error: 550'])
  }
  assert.deepEqual(await queue.recordsSince(), (await queue.find('a'))!.finished)
  assert.equal(await queue.rerun('c'), 'added')
})

test('the records go back only to the last jobs that were discarded unread', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open({ keepFinished: '7d' })
  await queue.add(1, { id: 'a' })
  const { added } = (await queue.find('a'))!
  assert.equal(await queue.recordsSince(), undefined)
  await broker.advance(HOUR_MS)
  await admin.emptyChannel('mail', 'workers')
  await broker.advance(HOUR_MS)
  assert.equal(Math.round((Number(await queue.recordsSince()) - Number(added)) / HOUR_MS), 1)
})

test('a job has times in every state, and its record tells of a retry or a rerun', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 1, keepFinished: '7d' })
  const find = async () => (await queue.find('a'))!
  await queue.add(1, { id: 'a' })
  const { added } = await find()
  await broker.advance(HOUR_MS)
  const hoursTo = (time?: Date): number => Math.round((Number(time) - Number(added)) / HOUR_MS)
  const slow = gate()
  let runs = 0
  queue.work(() => slow.opened.then(() => assert.ok(++runs > 1, new Error('550'))))
  await until('it runs', async () => (await find()).state === 'running')
  const running = await find()
  slow.open()
  await broker.advance(HOUR_MS)
  const dead = await find()
  assert.deepEqual(
    [running.started, dead.added, dead.started, dead.died].map(hoursTo),
    [1, 0, 1, 1],
  )
  for (const [how, expected] of [
    ['retry', 'Error: 550'],
    ['rerun', undefined],
  ] as const) {
    await queue[how]('a')
    await broker.advance(1_000)
    const { state, repeat, error } = await find()
    assert.deepEqual([state, repeat, error], ['finished', how, expected])
  }
})

test('the rerun of a cancelled job holds its id', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ keepFinished: '7d' })
  const seen = collect(queue)
  await queue.add(1, { id: 'a', delay: '1d' })
  await queue.cancel('a')
  await queue.rerun('a')
  await broker.advance(1_000)
  assert.deepEqual([seen, (await queue.add(1, { id: 'a' })).status], [[1], 'duplicate'])
})

test('the rerun of a job without an id of its own goes by the same id', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open({ keepFinished: '7d', schedules: { tick: { every: '1h', data: 1 } } })
  const ids: string[] = []
  queue.work(({ id }) => ids.push(id))
  await queue.counts()
  await broker.advance(HOUR_MS + 1_000)
  const id = ids[0]!
  await queue.pause()
  assert.deepEqual([await queue.rerun(id), await queue.rerun(id)], ['added', 'waiting'])
  assert.equal((await admin.rerun('mail', 'workers', id)).result, 'pending')
  await queue.resume()
  await broker.advance(1_000)
  assert.deepEqual(
    [ids.filter((one) => one === id).length, (await queue.find(id))?.repeat],
    [2, 'rerun'],
  )
})

test('a job that fails and is then removed has the start and the worker of its last run', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ keepFinished: '7d', retry: '5h', settings: { ttl: '2h' } })
  queue.work(() => assert.fail('busy'))
  for (const id of ['cancelled', 'replaced', 'expired']) await queue.add(1, { id })
  await broker.advance(HOUR_MS)
  await queue.cancel('cancelled')
  await queue.add(2, { id: 'replaced', replace: true, delay: '5d' })
  await broker.advance(DAY_MS)
  const { jobs } = await queue.list({ state: 'finished' })
  assert.deepEqual(
    jobs.map(({ state }) => state),
    ['expired', 'replaced', 'cancelled'],
  )
  for (const { added, started, worker } of jobs) {
    assert.equal(Math.round((Number(started) - Number(added)) / HOUR_MS), 0)
    assert.match(worker!, /\w/)
  }
})
