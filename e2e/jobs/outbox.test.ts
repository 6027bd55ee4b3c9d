// Jobs in PostgreSQL transactions.

import assert from 'node:assert/strict'
import { after, type TestContext, test } from 'node:test'

import { until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { Admin, openBroker, Queue, startOutboxRelay } from 'tsq'

import { connect, emptied, outboxCommand } from '../outbox/setup.ts'

const DAY_MS = 86_400_000
const skip = postgresMissing()
const postgres = skip === false ? await TestPostgres.start() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
const postgresUrl = postgres?.url ?? ''
const logger = { debug() {}, info() {}, warn() {}, error() {} }

async function setUp(t: TestContext, table: string, flags: { maxDeferTimeoutMs?: number } = {}) {
  await outboxCommand('create', `--postgres-url=${postgresUrl}`, `--table=${table}`)
  const [db, transaction] = [await connect(postgresUrl), await connect(postgresUrl)]
  const broker = await openBroker({ inMemory: true, ...flags })
  const queue = new Queue<string>('mail', {
    connection: broker,
    outbox: { db, table },
    fairBy: 'key',
  })
  t.after(async () => {
    await queue.close()
    await Promise.all([broker.close(), db.end(), transaction.end()])
  })
  await queue.ready()
  const seen: string[] = []
  queue.work(({ data }) => seen.push(data))
  const within = async (end: string, work: () => Promise<unknown>): Promise<void> => {
    await transaction.query('BEGIN')
    await work()
    await transaction.query(end)
  }
  const relay = async (wait = () => emptied(db, table)): Promise<void> => {
    await using _relay = await startOutboxRelay({ postgresUrl, table, nsqd: broker, logger })
    await wait()
  }
  return { broker, db, queue, seen, transaction, within, relay }
}

test('jobs in the outbox are found, replaced and cancelled', { skip }, async (t) => {
  const { broker, queue, seen, transaction, within, relay } = await setUp(t, 'tsq.first')
  await within('ROLLBACK', () => queue.add('never', { id: 'a', transaction }))
  assert.equal(await queue.find('a'), undefined)
  const jobs = ['a', 'b', 'c'].map((id) => ({ id, data: `${id}1`, key: `key of ${id}` }))
  await within('COMMIT', () => queue.addBulk(jobs, { transaction }))
  const found = await queue.find('a')
  assert.deepEqual([found?.state, found?.data], ['outbox', 'a1'])
  assert.equal(
    (await queue.add('a1', { id: 'a', key: 'key of a', delay: '1s' })).status,
    'duplicate',
  )
  assert.equal((await queue.add('a', { id: 'a', skipIfTaken: true })).status, 'duplicate')
  await assert.rejects(queue.add('a', { id: 'a' }), { code: 'ID_TAKEN' })
  assert.equal((await queue.add('a3', { id: 'a', replace: true, delay: '14d' })).status, 'outbox')
  assert.equal((await queue.find('a'))?.data, 'a3')
  assert.deepEqual([await queue.cancel('b'), await queue.cancel('c')], ['outbox', 'outbox'])
  assert.deepEqual([await queue.find('b'), await queue.cancel('b')], [undefined, 'not_found'])
  assert.equal((await queue.add('c', { id: 'c' })).status, 'outbox')

  await relay()
  assert.equal((await queue.find('a'))?.state, 'delayed')
  await broker.advance(15 * DAY_MS)
  assert.deepEqual(seen, ['c', 'a3'])
})

const inDays = (days: number): Date => new Date(Date.now() + days * DAY_MS)

test('an add with another due time than its row in the outbox is refused', { skip }, async (t) => {
  const { queue, transaction, within } = await setUp(t, 'tsq.due_times')
  await within('COMMIT', () => queue.add('a', { id: 'a', delay: inDays(14), transaction }))
  assert.equal((await queue.add('a', { id: 'a', delay: inDays(14) })).status, 'duplicate')
  await assert.rejects(queue.add('a', { id: 'a', delay: inDays(21) }), { code: 'ID_TAKEN' })
})

test('a row whose id is taken is set aside, and holds up no other', { skip }, async (t) => {
  const { broker, db, queue, seen, transaction, within, relay } = await setUp(t, 'tsq.taken')
  const jobs = [
    { data: 'first', id: 'a' },
    { data: 'first', id: 'a' },
    { data: 'other', id: 'a' },
    { data: 'skipped', id: 'a', skipIfTaken: true },
    { data: 'last', id: 'b' },
  ].map((job) => ({ ...job, key: 'k' }))
  await within('COMMIT', () => queue.addBulk(jobs, { transaction }))
  await relay()
  await broker.advance(0)
  assert.deepEqual(seen, ['first', 'last'])
  const { rows } = await db.query('SELECT body, left(reason, 8) AS code FROM tsq.taken_failed')
  assert.deepEqual(rows, [{ body: '"other"', code: 'ID_TAKEN' }])
})

test('a row that was set aside for its due time hides the earlier job', { skip }, async (t) => {
  const table = 'tsq.aside_due'
  const { broker, db, transaction, within, relay } = await setUp(t, table)
  const options = { connection: broker, keepResults: true, outbox: { db, table } }
  await using queue = new Queue<string>('reminders', options)
  queue.work(({ data }) => data)
  const [first, second] = [14, 21].map((days) => new Date(Date.now() + days * DAY_MS))
  const id = 'r'
  await queue.add('a', { id, delay: first })
  await within('COMMIT', () => queue.add('a', { id, delay: second, transaction }))
  await relay()
  const setAside = { reason: 'not_found', message: /set it aside.*another due time/ }
  const calls = [() => queue.result(id), () => queue.find(id), () => queue.watch(id).next()]
  for (const call of calls) await assert.rejects(call, setAside)

  await queue.promote(id)
  await using direct = new Queue<string>('reminders', { connection: broker, keepResults: true })
  assert.equal(await direct.result(id), 'a')
  for (const call of calls) await assert.rejects(call, setAside)
  await queue.add('a', { id, delay: second, reuseId: true })
  assert.deepEqual((await queue.find(id))?.due, second)
})

test('no call answers with the earlier job for one that was set aside', { skip }, async (t) => {
  const table = 'tsq.aside'
  const { broker, db, transaction, within, relay } = await setUp(t, table)
  const options = { connection: broker, keepResults: true, outbox: { db, table } }
  await using queue = new Queue<{ month: string }>('exports', options)
  queue.work(({ data }) => data.month)
  const id = 'export'
  await queue.add({ month: 'January' }, { id })
  assert.equal(await queue.result(id), 'January')
  await within('COMMIT', () => queue.add({ month: 'February' }, { id, transaction }))
  const setAside = { reason: 'not_found', message: /set it aside.*ID_TAKEN/ }
  await Promise.all([assert.rejects(queue.result(id), setAside), relay()])
  const calls = [() => queue.result(id), () => queue.find(id), () => queue.watch(id).next()]
  for (const call of calls) await assert.rejects(call, setAside)

  await db.query(`CREATE ROLE shop; GRANT USAGE ON SCHEMA tsq TO shop;
    GRANT SELECT, INSERT ON ${table} TO shop; SET ROLE shop`)
  for (const call of calls) await assert.rejects(call, /needs SELECT on tsq.aside_failed/)
  await db.query(`RESET ROLE; GRANT SELECT ON ${table}_failed TO shop; SET ROLE shop`)

  await queue.add({ month: 'February' }, { id, reuseId: true })
  assert.equal(await queue.result(id), 'February')
  await broker.advance(DAY_MS)
  await queue.add({ month: 'March' }, { id })
  assert.deepEqual([await queue.result(id), (await queue.find(id))?.state], ['March', 'finished'])
})

for (const [at, orderBy] of (
  ['key', 'json:/account', 'json:/bank,json:/account'] as const
).entries()) {
  test(`a direct add follows the rows that it shares ${orderBy} with`, { skip }, async (t) => {
    const table = `tsq.ordered${at}`
    const { broker, db, transaction, within, relay } = await setUp(t, table)
    type Entry = { bank: number; account: string; step: string }
    const options = { connection: broker, outbox: { db, table } }
    await using writer = new Queue<Entry>('ledger', { ...options, orderBy })
    await writer.ready()
    await using queue = new Queue<Entry>('ledger', options)
    const job = (account: string, step: string) => ({
      data: { bank: 1, account, step },
      ...(orderBy === 'key' && { key: account }),
    })
    const add = async (account: string, step: string, more = {}): Promise<string> => {
      const { data, ...own } = job(account, step)
      return (await queue.add(data, { ...own, ...more })).status
    }
    await within('COMMIT', () => writer.addBulk([job('ann', 'charge')], { transaction }))
    const statuses = await Promise.all([add('ann', 'refund'), add('ann', 'close', { id: 'c' })])
    assert.deepEqual(statuses, ['outbox', 'outbox'])
    assert.equal(await add('ann', 'remind', { delay: '1d' }), 'added')
    // With several fields, the queue does not tell one value from another.
    assert.equal(await add('bob', 'other'), orderBy.includes(',') ? 'outbox' : 'added')
    await relay()
    assert.equal(await add('ann', 'reopen'), 'added')
    const steps: string[] = []
    queue.work(({ data }) => data.account === 'ann' && steps.push(data.step))
    await broker.advance(0)
    assert.deepEqual(steps, ['charge', 'refund', 'close', 'reopen'])
  })
}

test(
  'jobs in the outbox are updated and promoted, and keep their other options',
  { skip },
  async (t) => {
    const table = 'tsq.updates'
    const { broker, db, queue, seen, transaction, within, relay } = await setUp(t, table)
    const options = { name: 'n', key: 'k', priority: 3, delay: '1d' }
    const jobs = ['a', 'b', 'c', 'd'].map((id) => ({ id, data: `${id}1`, ...options }))
    await within('COMMIT', () => queue.addBulk(jobs, { transaction }))
    assert.equal(await queue.update('a', { delay: '14d' }), 'outbox')
    assert.equal(await queue.update('b', { data: 'b2' }), 'outbox')
    assert.equal(await queue.update('b', { priority: 5 }), 'outbox')
    assert.equal(await queue.promote('c'), 'outbox')

    // Another instance cancels the job after the update has read it.
    const query = async (text: string, values: unknown[]): Promise<unknown> => {
      if (text.startsWith('INSERT')) await queue.cancel('d')
      return db.query(text, values)
    }
    await using slow = new Queue('mail', { connection: broker, outbox: { db: { query }, table } })
    assert.equal(await slow.update('d', { data: 'd2' }), 'not_found')

    const before = await queue.find('b')
    await relay()
    for (const job of [before, await queue.find('b')])
      assert.deepEqual([job?.data, job?.name, job?.key, job?.priority], ['b2', 'n', 'k', 5])
    await broker.advance(0.9 * DAY_MS)
    assert.deepEqual(seen, ['c1'])
    await broker.advance(13 * DAY_MS)
    assert.deepEqual(seen, ['c1', 'b2'])
    await broker.advance(DAY_MS)
    assert.deepEqual(seen, ['c1', 'b2', 'a1'])
  },
)

test('a transaction cancels or replaces a job in nsqd only if it commits', { skip }, async (t) => {
  const { broker, queue, seen, transaction, within, relay } = await setUp(t, 'tsq.second')
  await queue.addBulk(['a', 'b', 'c'].map((id) => ({ id, data: `${id}1`, delay: '1d' })))
  await within('ROLLBACK', () => queue.cancel('a', { transaction }))
  await within('COMMIT', async () => {
    await queue.cancel('b', { transaction })
    await queue.add('c2', { id: 'c', replace: true, transaction })
  })
  await relay()
  await broker.advance(2 * DAY_MS)
  assert.deepEqual(seen, ['c2', 'a1'])
})

test(
  'a job is cancelled by a row of a later batch, and by an overlapping call',
  { skip },
  async (t) => {
    const { broker, queue, seen, transaction, within, relay } = await setUp(t, 'tsq.backlog')
    await within('COMMIT', async () => {
      await queue.addBulk(
        ['a', 'b'].map((id) => ({ id, data: `${id}1` })),
        { transaction },
      )
      await queue.addBulk(
        Array.from({ length: 1_100 }, () => ({ data: 'later', delay: '1d' })),
        { transaction },
      )
      await queue.cancel('a', { transaction })
      await queue.add('b2', { id: 'b', replace: true, transaction })
      await Promise.all([
        queue.add('c', { id: 'c', transaction }),
        queue.cancel('c', { transaction }),
      ])
    })
    await relay()
    await broker.advance(0)
    assert.deepEqual(seen, ['b2'])
  },
)

test("a cancellation has its job's body, which may hold the order key", { skip }, async (t) => {
  const { db, queue, transaction, within } = await setUp(t, 'tsq.routed')
  await within('COMMIT', () =>
    queue.add('ann', { id: 'a', replace: true, delay: '1d', transaction }),
  )
  await queue.cancel('a')
  const { rows } = await db.query('SELECT body FROM tsq.routed')
  assert.deepEqual(
    rows.map(({ body }) => body),
    Array(3).fill('"ann"'),
  )
})

test(
  'a cancellation outside a transaction reaches nsqd while no relay runs',
  { skip },
  async (t) => {
    const { broker, queue, seen, transaction, within } = await setUp(t, 'tsq.unrelayed')
    await queue.add('a1', { id: 'a', delay: '1h' })
    await within('COMMIT', () => queue.add('a2', { id: 'a', replace: true, transaction }))
    await queue.cancel('a')
    await broker.advance(DAY_MS)
    assert.deepEqual(seen, [])
  },
)

test('rows wait until their queue is declared, and delay no other topic', { skip }, async (t) => {
  const table = 'tsq.early'
  const { broker, db, queue, seen, transaction, within, relay } = await setUp(t, table)
  const options = { connection: broker, outbox: { db, table } }
  const early = new Queue<string>('early', options)
  await within('COMMIT', async () => {
    for (const id of ['a', 'a', 'b']) await early.add(id, { id, transaction })
    await early.cancel('b', { transaction })
    await queue.add('other', { transaction })
  })
  await early.close()
  await new Admin({ nsqd: broker }).deleteTopic('early')
  await relay(() => until('the other topic has its job', () => seen.length === 1))
  assert.equal((await db.query(`SELECT FROM ${table}`)).rowCount, 4)
  await using declared = new Queue<string>('early', options)
  declared.work(({ data }) => seen.push(data))
  await relay()
  await broker.advance(0)
  assert.deepEqual(seen, ['other', 'a'])
})

test("rows that wait for nsqd's delay limit keep their effect", { skip }, async (t) => {
  const flags = { maxDeferTimeoutMs: DAY_MS }
  const { broker, db, queue, seen, transaction, within, relay } = await setUp(t, 'tsq.third', flags)
  const distant = { delay: '14d', transaction }
  await queue.add('b1', { id: 'b', delay: '1h' })
  await within('COMMIT', () => queue.add('a1', { id: 'a', ...distant }))
  await relay(async () => {
    await queue.cancel('a')
    await within('COMMIT', () => queue.add('b2', { id: 'b', replace: true, ...distant }))
    await until('one row is left', async () => {
      const { rows } = await db.query('SELECT body FROM tsq.third')
      return rows.map(({ body }) => body).join() === '"b2"'
    })
  })
  await broker.advance(DAY_MS)
  assert.deepEqual([seen, await queue.find('a')], [[], undefined])
})

test(
  'records say when a job entered the outbox, and that it was cancelled there',
  { skip },
  async (t) => {
    const { broker, queue, seen, transaction, within, relay } = await setUp(t, 'tsq.recorded')
    await using recording = new Queue('mail', { connection: broker, keepFinished: '7d' })
    recording.on('warning', () => {})
    await recording.add('ran', { id: 'ran' })
    await broker.advance(DAY_MS)
    await within('COMMIT', async () => {
      for (const id of ['kept', 'gone']) await queue.add(id, { id, name: 'n', transaction })
      await queue.add('later', { id: 'later', delay: '5d', transaction })
      for (const id of ['ran', 'gone']) await queue.cancel(id, { transaction })
    })
    assert.deepEqual(
      [(await queue.find('ran'))?.state, await queue.promote('ran'), await queue.update('ran', {})],
      ['finished', 'finished', 'finished'],
    )
    const times = () =>
      Promise.all(['kept', 'later'].map(async (id) => (await queue.find(id))!.added!.getTime()))
    const before = await times()
    await broker.advance(DAY_MS)
    await relay()
    await broker.advance(0)
    assert.deepEqual([await times(), seen], [before, ['ran', 'kept']])
    const { state, data, name, attempts } = (await queue.find('gone'))!
    assert.deepEqual([state, data, name, attempts], ['cancelled', 'gone', 'n', 0])
    assert.equal((await queue.counts()).finished, 3)

    await queue.rerun('gone')
    await broker.advance(0)
    assert.deepEqual(seen, ['ran', 'kept', 'gone'])
    assert.ok(Number((await queue.find('gone'))!.added) >= before[0]! + DAY_MS)
  },
)
