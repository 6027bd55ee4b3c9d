// Queue on an in-memory broker.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { Random, SEED, until } from '@tsq/testing'
import { z } from 'zod'

import { type AdminError, Producer, Queue, type QueueOptions } from '../../src/index.ts'
import { collect, gate, setUp } from './set-up.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

test('a job sees its id, and an id stays taken for the whole of a 14-day delay', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queue = open()
  const ids: string[] = []
  queue.work(({ id }) => ids.push(id))
  const { id } = await queue.add('now')
  assert.deepEqual(await queue.add('a', { id: 'x', delay: '14d' }), { id: 'x', status: 'added' })
  await broker.advance(13 * DAY_MS)
  assert.equal((await queue.add('a', { id: 'x', delay: '1d' })).status, 'duplicate')
  await assert.rejects(queue.add(2, { id: 'x' }), { code: 'ID_TAKEN' })
  const found = await queue.find('x')
  assert.deepEqual([found?.state, found?.data, ids], ['delayed', 'a', [id]])
  assert.ok(found!.due! > new Date(Date.now() + 13 * DAY_MS))
  await broker.advance(DAY_MS)
  assert.deepEqual([ids, reports], [[id, 'x'], []])
})

test('a job is replaced or cancelled by its id, which is then free', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const seen = collect(queue)
  const replace = async (data: string) =>
    (await queue.add(data, { id: 'x', delay: '1d', replace: true })).status
  assert.deepEqual([await replace('a'), await replace('b')], ['added', 'replaced'])
  await queue.add('c', { id: 'y', delay: new Date(Date.now() + HOUR_MS) })
  assert.deepEqual([await queue.cancel('y'), await queue.cancel('y')], ['cancelled', 'not_found'])
  assert.equal(await queue.find('y'), undefined)
  assert.equal((await queue.add('y', { id: 'y' })).status, 'added')
  await broker.advance(1_000)
  assert.equal(await queue.cancel('y'), 'finished')
  await broker.advance(2 * DAY_MS)
  assert.deepEqual(seen, ['y', 'b'])
})

test('overlapping calls for an id have the results of awaited ones', async (t) => {
  const random = new Random(SEED)
  const schema = z.number().refine(() => sleep(random.between(0, 2), true))
  const queue = (await setUp(t)).open({ schema })
  const pending = new Map<string, number>()
  const calls = Array.from({ length: 80 }, (_, data): [Promise<unknown>, unknown] => {
    const id = `${random.between(0, 3)}`
    const isPending = pending.has(id)
    const action = random.pick(['add', 'replace', 'cancel'])
    if (action === 'cancel')
      return [queue.cancel(id), pending.delete(id) ? 'cancelled' : 'not_found']
    const replace = action === 'replace'
    if (replace || !isPending) pending.set(id, data)
    const call = queue.add(data, { id, replace, delay: '1d' }).then(
      ({ status }) => status,
      ({ code }: { code: string }) => code,
    )
    return [call, isPending ? (replace ? 'replaced' : 'ID_TAKEN') : 'added']
  })
  for (const [id, data] of pending) calls.push([queue.find(id).then((job) => job?.data), data])
  assert.deepEqual(
    await Promise.all(calls.map(([call]) => call)),
    calls.map(([, result]) => result),
  )
})

test('calls in a transaction reach the driver at once, so that no rollback overtakes them', async (t) => {
  const ids: unknown[] = []
  const transaction = {
    query: async (_: string, values: unknown[]) =>
      ids.push(values.find((one) => String(one).startsWith('job'))),
  }
  const queue = (await setUp(t)).open({ schema: z.number(), outbox: { db: transaction } })
  const calls = [
    queue.add(1, { id: 'job1', transaction }),
    queue.cancel('job2', { transaction }),
    queue.add(3, { id: 'job3', replace: true, transaction }),
  ]
  assert.deepEqual(ids, ['job1', 'job2', 'job3'])
  await Promise.all(calls)
})

test('a pool without a free connection fails the call with its cause, and blocks no later one', async (t) => {
  const db = { query: () => new Promise(() => {}) }
  const { broker, open } = await setUp(t)
  const queue = open({ outbox: { db }, timeoutMs: 30_000 })
  await queue.add(0)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const failed = assert.rejects(
    queue.add(1, { id: 'x' }),
    /outbox.db has not responded.*pool of its own/,
  )
  const later = queue.add(2)
  await new Promise(setImmediate)
  t.mock.timers.tick(30_000)
  t.mock.timers.reset()
  await Promise.all([failed, later])
  const seen = collect(queue)
  await broker.advance(0)
  assert.deepEqual(seen, [0, 2])
})

test("a date is on the broker's clock, and a time in the past is now", async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const seen = collect(queue)
  const due = new Date(Date.now() + 3 * HOUR_MS)
  await broker.advance(2 * HOUR_MS)
  await queue.addBulk([
    { data: 'date', delay: due },
    { data: 'overdue', delay: -5 },
  ])
  await broker.advance(0.9 * HOUR_MS)
  assert.deepEqual(seen, ['overdue'])
  await broker.advance(0.2 * HOUR_MS)
  assert.deepEqual(seen, ['overdue', 'date'])
})

test('a max_run_time below the message timeout ends a job', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 1, closeTimeoutMs: 0, settings: { max_run_time: '20s' } })
  let isRunning = false
  queue.work(() => new Promise(() => (isRunning = true)))
  await queue.add(1, { id: 'x' })
  await until('the job runs', () => isRunning)
  await broker.advance(25_000, { waitMs: 0 })
  assert.equal((await queue.find('x'))?.state, 'dead')
})

test("an older instance that reconnects keeps a newer one's declaration", async (t) => {
  const { broker, admin, open, settings } = await setUp(t, { maxDeferTimeoutMs: HOUR_MS })
  const daily = { every: '24h', data: 1 }
  const older = open({ attempts: 2, schedules: { old: daily } })
  await older.add(1)
  await open({ attempts: 3, schedules: { new: daily } }).ready()
  // nsqd closes the connection after a refusal.
  await assert.rejects(older.add(1, { delay: '2h' }))
  await older.add(1)
  await broker.advance(0)
  const names = (await admin.listSchedules()).schedules.map(({ name }) => name)
  assert.deepEqual([(await settings())['max_attempts'], names], ['3', ['mail.new']])
})

test('a running job is not stopped by a replacement or a cancellation, and concurrency needs no other option', async (t) => {
  const queue = (await setUp(t)).open()
  const { opened, open } = gate()
  let running = 0
  queue.work(() => (running++, opened), { concurrency: 10 })
  await queue.addBulk(Array.from({ length: 11 }, (_, i) => ({ data: i, id: `${i}` })))
  await until('ten jobs run', () => running === 10)
  assert.equal((await queue.add(0, { id: '0', replace: true })).status, 'replaced')
  assert.deepEqual([await queue.cancel('0'), await queue.cancel('10')], ['running', 'cancelled'])
  open()
})

test('a failure affects only its job, which ends as a dead letter', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queue = open()
  const seen: unknown[] = []
  queue.work(({ data }) => {
    if (data === 'bad') throw new Error('no such user')
    seen.push(data)
  })
  await queue.addBulk([{ data: 'bad', id: 'x' }, { data: 'good' }])
  await broker.advance(0)
  assert.deepEqual(seen, ['good'])
  await broker.advance(HOUR_MS)
  assert.deepEqual(reports, Array(5).fill('x: no such user'))
  const { state, attempts, data, error } = (await queue.find('x'))!
  assert.deepEqual([state, attempts, data], ['dead', 5, 'bad'])
  assert.match(error!, /no such user/)
})

test('retries of 12 hours need no flag, and have jitter', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ retry: '12h..12h', attempts: 2 })
  let retried = 0
  queue.work(({ attempts }) => (attempts === 1 ? Promise.reject(new Error('down')) : retried++))
  await queue.addBulk(Array.from({ length: 60 }, (_, data) => ({ data })))
  await broker.advance(8.9 * HOUR_MS)
  assert.equal(retried, 0)
  await broker.advance(1.6 * HOUR_MS)
  assert.ok(retried > 0 && retried < 60, `${retried}`)
  await broker.advance(1.6 * HOUR_MS)
  assert.equal(retried, 60)
})

test('a handler postpones or rejects its job', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queue = open({ attempts: 1 })
  let runs = 0
  queue.work(({ postpone, deadLetter }) => (++runs < 3 ? postpone('2d') : deadLetter('enough')))
  await queue.add(1, { id: 'x' })
  await broker.advance(3 * DAY_MS)
  assert.equal(runs, 2)
  await broker.advance(2 * DAY_MS)
  assert.deepEqual([(await queue.find('x'))?.error, reports], ['enough', ['x: enough']])
})

test('the clock waits for the declaration, and for a scheduled job with real I/O', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const schema = z.object({ due: z.coerce.date() })
  const queue = open({ schema, schedules: { daily: { every: '24h', data: { due: '{{due}}' } } } })
  const seen: number[] = []
  queue.work(async ({ data }) => seen.push(await sleep(50, data.due.getUTCHours())))
  await broker.advance(DAY_MS)
  assert.deepEqual(seen, [0])
  const names = async () => (await admin.listSchedules()).schedules.map(({ name }) => name)
  await open().ready()
  assert.deepEqual(await names(), ['mail.daily'])
  await open({ schedules: {} }).ready()
  assert.deepEqual(await names(), [])
})

test('a schema guards both ends, and a slow one does not reorder adds', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const schema = z.number().refine((ms) => sleep(ms, true))
  const queue = open({ schema })
  await assert.rejects(queue.addBulk([{ data: 1 }, { data: 'x' as never }]), {
    code: 'ERR_VALIDATION',
  })
  await Promise.all([queue.add(20), queue.add(0)])
  await using producer = new Producer({ nsqd: broker })
  await producer.publish('mail', '"text"', { id: 'foreign' })
  const seen = collect(queue)
  await broker.advance(0)
  assert.deepEqual(seen, [20, 0])
  assert.match(reports.join(), /^foreign: invalid message/)
  await broker.advance(HOUR_MS)
  const { state, attempts, error } = (await queue.find('foreign'))!
  assert.deepEqual([state, attempts], ['dead', 5])
  assert.match(error!, /invalid message/)
})

test('a job that an older schema rejects is still there for the next version', async (t) => {
  const { broker, open } = await setUp(t)
  const [older, newer] = [open({ schema: z.enum(['a']) }), open({ schema: z.enum(['a', 'b']) })]
  const before = collect(older)
  await newer.add('b')
  await broker.advance(60_000)
  await older.close()
  const after = collect(newer)
  await broker.advance(HOUR_MS)
  assert.deepEqual([before, after], [[], ['b']])
})

test('a bulk keeps its order, and each job has an id and a result', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const plain = await queue.addBulk(Array.from({ length: 1_500 }, (_, data) => ({ data })))
  assert.equal((await queue.find(plain[1_200]!.id))?.data, 1_200)
  const mixed = await queue.addBulk([
    { data: 'a', id: 'x' },
    { data: 'a', id: 'x' },
    { data: 'c', id: 'x', replace: true },
    { data: 'd' },
  ])
  assert.deepEqual(
    mixed.map(({ status }) => status),
    ['added', 'duplicate', 'replaced', 'added'],
  )
  const seen = collect(queue)
  await broker.advance(0)
  assert.deepEqual(seen, [...plain.keys(), 'c', 'd'])
  assert.deepEqual(await queue.addBulk([]), [])
})

test('on an ordered queue, a replacement may have another key or none', async (t) => {
  const { open } = await setUp(t)
  const queue = open({ orderBy: 'key' })
  await queue.add(1, { id: 'x', key: 'a' })
  for (const key of ['b', undefined]) {
    assert.equal((await queue.add(2, { id: 'x', key, replace: true })).status, 'replaced')
    assert.equal((await queue.find('x'))!.key, key)
  }
})

test('attempts beyond the fifth are hidden only from clients that would discard the job', async (t) => {
  const { broker, open, settings } = await setUp(t)
  const queue = open({ attempts: 7, retry: '1s..1s' })
  const seen: number[] = []
  queue.work(({ attempts }) => Promise.reject(new Error(`${seen.push(attempts)}`)))
  await queue.add(1)
  await broker.advance(10_000)
  assert.deepEqual([seen.join(''), (await settings())['max_reported_attempts']], ['1234567', '5'])
})

test('order and rate are declared with the queue', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ orderBy: 'key', rate: '3/h' })
  const seen: unknown[] = []
  queue.work(async ({ data }) => seen.push(await sleep(Number(data), data)), { concurrency: 5 })
  await queue.addBulk([30, 10, 0, 1].map((data) => ({ data, key: 'ann' })))
  await broker.advance(HOUR_MS / 2)
  assert.deepEqual(seen, [30, 10, 0])
  await broker.advance(HOUR_MS)
  assert.equal(seen.length, 4)
})

test("an omitted option changes nothing, and an operator's value wins", async (t) => {
  const { admin, open, reports, settings } = await setUp(t)
  await open({ attempts: 3, fairBy: 'key' }).ready()
  await open().ready()
  assert.deepEqual(
    [(await settings())['max_attempts'], (await settings())['fair_by']],
    ['3', 'key'],
  )
  await open({ attempts: null }).ready()
  assert.equal((await settings())['max_attempts'], '5')
  await admin.setChannelSettings('mail', 'workers', { max_attempts: 9 })
  await open({ attempts: 4 }).ready()
  assert.equal((await settings())['max_attempts'], '9')
  assert.deepEqual(reports.slice(1), [
    'max_attempts=4 is not applied: an operator has set max_attempts=9',
  ])
})

test("an operator's flag stays the ceiling of a delay", async (t) => {
  const queue = (await setUp(t, { maxDeferTimeoutMs: HOUR_MS })).open()
  await assert.rejects(queue.add(1, { delay: '2h' }), /out of range 0-3600000/)
  assert.equal((await queue.add(1, { delay: '1h' })).status, 'added')
})

test('a deleted topic is declared again', async (t) => {
  const { admin, open, settings } = await setUp(t)
  const queue = open({ attempts: 3 })
  const seen = collect(queue)
  await queue.add(1)
  await until('the job has run', () => seen.length === 1)
  await admin.deleteTopic('mail')
  const attempts = async () => (await settings().catch(() => undefined))?.['max_attempts']
  await until('the setting is back', async () => (await attempts()) === '3')
})

test('a queue without a worker declares a deleted topic again when a call is refused', async (t) => {
  const { admin, open, settings } = await setUp(t)
  const queue = open({ attempts: 3 })
  const add = async (options: object) => (await queue.add(1, options)).status
  const addThree = async () =>
    (await queue.addBulk([1, 2, 3].map((data) => ({ data, delay: '14d' })))).length
  await queue.ready()
  for (const isRecreated of [false, true]) {
    for (const [call, expected] of [
      [() => queue.find('x'), undefined],
      [() => queue.cancel('x'), 'not_found'],
      [() => add({ id: 'x', replace: true }), 'added'],
      [() => add({ id: 'x', replace: true, delay: '14d' }), 'added'],
      [() => add({ id: 'x', delay: '14d' }), 'added'],
      [addThree, 3],
    ] as const) {
      await admin.deleteTopic('mail')
      if (isRecreated) await admin.createTopic('mail')
      assert.equal(await call(), expected)
      assert.equal((await settings())['max_attempts'], '3')
    }
  }
})

test('after its topic is deleted, a queue without a worker adds each id once and in order', async (t) => {
  const { broker, admin, open, reports } = await setUp(t)
  const queue = open()
  await queue.add('deleted')
  await admin.deleteTopic('mail')
  const results = await Promise.all(['a', 'b', 'a', 'c'].map((id) => queue.add(id, { id })))
  assert.deepEqual(
    results.map(({ status }) => status),
    ['added', 'added', 'duplicate', 'added'],
  )
  const seen = collect(queue)
  await broker.advance(0)
  assert.deepEqual([seen, reports], [['a', 'b', 'c'], []])
})

test('a deleted topic gets the options of each instance, whichever declares it first', async (t) => {
  const { admin, open, settings } = await setUp(t)
  const queue = open({ attempts: 9 })
  await queue.add(1)
  await admin.deleteTopic('mail')
  await open({ fairBy: 'key' }).ready()
  await queue.add(2)
  await until('the setting is back', async () => (await settings())['max_attempts'] === '9')
  assert.equal((await settings())['fair_by'], 'key')
})

test('a publish that waits for a declaration times out with that cause, and creates no topic', async (t) => {
  const { broker, admin } = await setUp(t)
  await using producer = new Producer({ nsqd: broker, declaredOnly: 'all', queueTimeoutMs: 50 })
  producer.on('error', () => {})
  await producer.connect()
  await assert.rejects(producer.publish('mail', 'x'), (error: Error) => {
    assert.equal(error.name, 'QueueTimeoutError')
    assert.match(String(error.cause), /E_UNDECLARED topic mail/)
    return true
  })
  await assert.rejects(admin.topicSettings('mail'), { code: 'TOPIC_NOT_FOUND' })
})

test("a refusal that an operator's setting causes is reported with its code", async (t) => {
  const { admin, open } = await setUp(t)
  const queue = open()
  await queue.ready()
  await admin.setTopicSettings('mail', { dedupe_by: 'body' })
  await assert.rejects(queue.add(1, { id: 'x', replace: true }), { code: 'NOT_SUPPORTED' })
  await assert.rejects(queue.find('x'), ({ result }: AdminError) => {
    assert.equal(result?.failed[0]?.code, 'IDS_NOT_TRACKED')
    return true
  })
})

test("queues that close together take the calls of each other's running jobs", async (t) => {
  const { broker, open, reports } = await setUp(t)
  const [queue, next] = [open(), new Queue('next', { connection: broker })]
  const { opened, open: release } = gate()
  let isRunning = false
  queue.work(async () => {
    isRunning = true
    await opened
    await next.add(2, { id: 'x' })
  })
  await queue.add(1)
  await until('the job runs', () => isRunning)
  const [first, second] = [next.close(), queue.close()]
  await first
  release()
  await second
  assert.deepEqual(reports, [])
  await assert.rejects(next.add(3), { code: 'ERR_CLOSED' })
  await using later = new Queue('next', { connection: broker })
  assert.equal((await later.find('x'))?.state, 'waiting')
})

test('close waits for a running job, which may add another, but not for ever', async (t) => {
  const { open } = await setUp(t)
  const [queue, impatient] = [open(), open({ closeTimeoutMs: 10, channel: 'other' })]
  await Promise.all([queue.ready(), impatient.ready()])
  const { opened, open: release } = gate()
  const signals: AbortSignal[] = []
  queue.work(async ({ signal }) => {
    signals[0] = signal
    await opened
    await queue.add(2, { id: 'next' })
  })
  impatient.work(({ signal }) => new Promise(() => (signals[1] = signal)))
  await queue.add(1, { id: 'first' })
  await until('both run', () => signals.filter(Boolean).length === 2)
  const closing = queue.close()
  await impatient.close()
  release()
  await closing
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [false, true],
  )
  const later = open()
  assert.equal((await later.find('first'))?.state, 'finished')
  assert.equal((await later.find('next'))?.state, 'waiting')
  await assert.rejects(queue.add(3), { code: 'ERR_CLOSED' })
  assert.throws(() => queue.work(() => 0), { code: 'ERR_CLOSED' })
})

test('bad input is refused with its cause', async (t) => {
  const { open } = await setUp(t)
  for (const [options, cause] of [
    [{ backoff: 1 }, /unknown option "backoff"/],
    [{ connection: { host: 'a', port: 1 } }, /connection must be an HTTP address/],
    [{ attempts: 0 }, /at least 1/],
    [{ attempts: 1, settings: { max_attempts: 2 } }, /either attempts or/],
    [{ settings: { dedupe_by: 'body' } }, /set by Queue/],
    [{ schedules: { a: { every: '1h' } } }, /needs data/],
    [{ outbox: {} }, /outbox\.db/],
    [{ timeoutMs: NaN }, /timeoutMs must be/],
  ] as const)
    assert.throws(() => open(options as QueueOptions), cause)
  assert.throws(() => new Queue('a b'), /name must have/)
  await assert.rejects(open({ retry: 'soon' }).add(1), /retry/)
  await assert.rejects(open({ attempts: NaN }).ready(), /max_attempts/)
  await assert.rejects(open({ schedules: { a: { cron: 'x', data: 1 } } }).ready(), /cron/)
  const queue = open()
  for (const [options, cause] of [
    [{ jobId: 'a' }, /unknown option "jobId"/],
    [{ id: 7 }, /id must be a string/],
    [{ delay: '5' }, /invalid delay 5/],
    [{ delay: -Infinity }, /invalid delay/],
    [{ delay: new Date(NaN) }, /invalid delay/],
    [{ replace: true }, /needs an id/],
    [{ transaction: { query: () => 0 } }, /needs the queue option outbox/],
  ] as const)
    await assert.rejects(queue.add(1, options as object), cause)
  await assert.rejects(queue.add(undefined), /cannot be undefined/)
  await assert.rejects(queue.add('x'.repeat(2 ** 20)), /too big/)
  assert.throws(() => queue.work(() => 0, { concurrency: 0 }), /positive integer/)
})

test('of overlapping adds behind a cancellation in the outbox, only the first becomes a row', async (t) => {
  const rows = [{ id: 'x', key: null, body: null, due: null, cancels: true, replaces: false }]
  const query = async (text: string) => {
    await sleep(1)
    if (text.startsWith('INSERT')) rows.push({ ...rows[0]!, cancels: false })
    return [...rows]
  }
  const queue = (await setUp(t)).open({ outbox: { db: { query } } })
  const jobs = [1, 2].map((data) => ({ data, id: 'x', skipIfTaken: true }))
  const single = await Promise.all(jobs.map(({ data, ...options }) => queue.add(data, options)))
  rows.length = 1
  for (const results of [single, await queue.addBulk(jobs)])
    assert.deepEqual(
      results.map(({ status }) => status),
      ['outbox', 'duplicate'],
    )
})
