// Node's calls refuse other work under a taken id, and say how to go on.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { replacing } from '@tsq/admin/changes'

import { EventBus, IdTakenError, Producer } from '../../src/index.ts'
import { collect, gate, setUp } from './set-up.ts'

const TAKEN = { name: 'IdTakenError', code: 'ID_TAKEN', retryable: false }

test('a queue refuses a job with other data, and names its options', async (t) => {
  const queue = (await setUp(t)).open({ keepResults: true, attempts: 1 })
  queue.work(({ data }) => data)
  await queue.add(7, { id: 'report' })
  assert.equal(await queue.result('report'), 7)
  await assert.rejects(queue.add(8, { id: 'report' }), {
    ...TAKEN,
    ids: ['report'],
    message: /^the id "report" is taken .*skipIfTaken: true.*replace: true.*reuseId: true/,
  })
  await assert.rejects(queue.add(7, { id: 'report', name: 'other' }), TAKEN)
  const statuses = [
    await queue.add(7, { id: 'report', delay: '1m' }),
    await queue.add(8, { id: 'report', skipIfTaken: true }),
    await queue.add(8, { id: 'report', reuseId: true }),
  ].map(({ status }) => status)
  assert.deepEqual(statuses, ['duplicate', 'duplicate', 'added'])
  assert.equal(await queue.result('report'), 8)
  await assert.rejects(queue.add(1, { skipIfTaken: true }), /skipIfTaken needs an id/)
  await assert.rejects(queue.add(1, { id: 'a', skipIfTaken: true, replace: true }), /give either/)
})

test('a job that adds its own id with other data is told, and so is the correction of a dead job', async (t) => {
  const queue = (await setUp(t)).open<number>({ keepResults: true, attempts: 1 })
  queue.work(({ id, data }) => queue.add(data + 1, { id }))
  await queue.add(1, { id: 'page' })
  await assert.rejects(queue.result('page'), { reason: 'dead' })
  assert.match((await queue.find('page'))!.error!, /the id "page" is taken/)
  await assert.rejects(queue.add(5, { id: 'page' }), TAKEN)
})

test('another due time is refused, but not a retry that states the same time or distance', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  await using bus = new EventBus({ connection: broker })
  const inMinutes = (minutes: number): Date => new Date(broker.clock!.wallMs!() + minutes * 60_000)
  const calls = [
    (delay: Date | string) => queue.add(1, { id: 'reminder', delay }),
    (delay: Date | string) => bus.publish('shop', 1, { id: 'reminder', delay }),
  ]
  for (const call of calls) {
    const first = inMinutes(14)
    await call(first)
    await broker.advance(180_000)
    for (const delay of [first, inMinutes(14), '21m']) await call(delay)
    for (const minutes of [-60, 0, 7, 21]) await assert.rejects(call(inMinutes(minutes)), TAKEN)
  }
  const skipped = await queue.add(1, { id: 'reminder', delay: inMinutes(21), skipIfTaken: true })
  assert.deepEqual([skipped.status, (await queue.counts()).delayed], ['duplicate', 1])
})

test('a time that has passed is a duplicate of a job that is due, and of no later one', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const inMinutes = (minutes: number): Date => new Date(broker.clock!.wallMs!() + minutes * 60_000)
  const first = inMinutes(5)
  await queue.add(1, { id: 'later', delay: first })
  await queue.add(1, { id: 'now', delay: inMinutes(0) })
  await broker.advance(600_000)
  for (const id of ['later', 'now']) {
    await queue.update(id, { priority: 1 })
    for (const delay of [first, inMinutes(0), inMinutes(-60)])
      assert.equal((await queue.add(1, { id, delay })).status, 'duplicate')
    await assert.rejects(queue.add(1, { id, delay: inMinutes(60) }), TAKEN)
  }
})

test('a replacement by an operator and an update keep the stated due time', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open()
  const inDays = (days: number): Date => new Date(broker.clock!.wallMs!() + days * 86_400_000)
  const changes = {
    replaced: (publishId: string) =>
      replacing(admin, { topic: queue.name, publishId, body: '1' }, {}).apply(),
    updated: (id: string) => queue.update(id, { priority: 1 }),
  }
  for (const [id, change] of Object.entries(changes)) {
    const first = inDays(14)
    await queue.add(1, { id, delay: first })
    await change(id)
    for (const days of [0, 21])
      await assert.rejects(queue.add(1, { id, delay: inDays(days) }), TAKEN)
    await broker.advance(180_000)
    await queue.update(id, { priority: 2 })
    for (const delay of [first, inDays(14)])
      assert.equal((await queue.add(1, { id, delay })).status, 'duplicate')
  }
})

test('a failed run whose replacement was cancelled is found as dead, and can be retried', async (t) => {
  for (const options of [{}, { keepFinished: '1h' }]) {
    const { broker, open } = await setUp(t)
    const queue = open<number>(options)
    const [started, failing] = [gate(), gate()]
    const seen: number[] = []
    queue.work(async ({ data }) => {
      if (seen.push(data) > 1) return
      started.open()
      await failing.opened
      throw new Error('declined')
    })
    await queue.add(1, { id: 'a' })
    await started.opened
    await queue.add(2, { id: 'a', replace: true })
    assert.equal(await queue.cancel('a'), 'running')
    failing.open()
    await broker.advance(600_000)
    const job = await queue.find('a')
    assert.deepEqual([job?.state, job?.data, seen], ['dead', 1, [1]])
    assert.match(job!.error!, /declined/)
    assert.equal(await queue.retry('a'), 'retried')
    await broker.advance(1_000)
    assert.deepEqual(seen, [1, 1])
  }
})

test('a run that has booked its next one is dead if it is handed back or fails', async (t) => {
  for (const end of ['postpone', 'close', 'throw'] as const) {
    const { broker, open } = await setUp(t)
    const [old, queue] = [open<number>({ closeTimeoutMs: 0 }), open<number>()]
    const [booked, never] = [gate(), gate()]
    old.work(async (job) => {
      await old.add(job.data + 1, { id: job.id, replace: true, delay: '1d' })
      booked.open()
      if (end === 'throw') throw new Error('declined')
      return end === 'postpone' ? job.postpone(0) : never.opened
    })
    await queue.add(1, { id: 'bill' })
    await booked.opened
    if (end !== 'close') await broker.advance(1_000)
    await old.close()
    const seen = collect(queue)
    await broker.advance(600_000)
    const { jobs } = await queue.list({ state: 'dead' })
    assert.deepEqual([jobs.map(({ data }) => data), seen], [[1], []], end)
    assert.match(jobs[0]!.error!, end === 'throw' ? /declined/ : /replaced while it ran/)
    await broker.advance(86_400_000)
    assert.deepEqual(seen, [2], end)
  }
})

test('a bulk adds all other jobs, and names the refused ones', async (t) => {
  const queue = (await setUp(t)).open({ keepResults: true })
  await queue.add(0, { id: 'parent', children: [{ data: 1 }] })
  const jobs = [
    { data: 1, id: 'a' },
    { data: 2, id: 'a' },
    { data: 0, id: 'parent', children: [{ data: 2 }] },
    { data: 0, id: 'parent', children: [{ data: 2 }], skipIfTaken: true },
    { data: 3 },
  ]
  await assert.rejects(queue.addBulk(jobs), { ...TAKEN, ids: ['a', 'parent'], indexes: [1, 2] })
  assert.equal((await queue.counts()).waiting, 3)
})

test('a refusal neither fails nor repeats the publishes that share its connection', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  await queue.ready()
  await using producer = new Producer({ nsqd: broker })
  const results = await Promise.allSettled([
    producer.publish('mail', '1', { id: 'a' }),
    producer.publish('mail', '2', { id: 'a' }),
    producer.publish('mail', '3'),
    producer.publishMany('mail', ['4', '5', '6'], { ids: ['b', 'a', 'c'] }),
    producer.publishForId('mail', '7', { id: 'a', skipIfTaken: true }),
    producer.publish('mail', '8'),
  ])
  const refused = results.map((one) =>
    one.status === 'rejected' && one.reason instanceof IdTakenError
      ? [one.reason.ids, one.reason.indexes].join(' at ')
      : one.status,
  )
  assert.deepEqual(refused, [
    'fulfilled',
    'a at 0',
    'fulfilled',
    'a at 1',
    'fulfilled',
    'fulfilled',
  ])
  assert.equal(producer.stats.connects, 1)
  const { jobs } = await queue.list()
  assert.deepEqual(
    jobs.map(({ data }) => data),
    [1, 3, 4, 6, 8],
  )
})

test('a bus refuses another event with a taken id', async (t) => {
  const { broker } = await setUp(t)
  await using bus = new EventBus({ connection: broker })
  for (const _ of [1, 2]) await bus.publish('orders', { type: 'created' }, { id: 17 })
  const message = /^the id "17" is taken by another event .*skipIfTaken: true/
  await assert.rejects(bus.publish('orders', { type: 'paid' }, { id: 17 }), { ...TAKEN, message })
  await bus.publish('orders', { type: 'paid' }, { id: 17, skipIfTaken: true })
})
