// The options and the outcomes of single jobs.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { NamedQueue } from '../../src/index.ts'
import { collect, setUp } from './set-up.ts'

const HOUR_MS = 3_600_000

test('each name has its handler and its data type, also in a replacement and a schedule', async (t) => {
  const { broker, open } = await setUp(t)
  await using queue = new NamedQueue<{ greet: string; sum: number[] }>('mail', {
    connection: broker,
    attempts: 1,
    schedules: { hourly: { every: '1h', name: 'sum', data: [7] } },
  })
  const seen: unknown[] = []
  queue.on('failed', ({ message }) => seen.push(message))
  await queue.add('ann', { name: 'greet', delay: 0 })
  await queue.addBulk([
    { name: 'sum', data: [1, 2] },
    { name: 'greet', data: 'bo', id: 'x', replace: true },
  ])
  // @ts-expect-error The data belongs to another name.
  void (() => queue.add([1], { name: 'greet' }))
  // @ts-expect-error A handler is missing.
  void (() => queue.work({ greet: () => 0 }))
  await open().addBulk([{ data: 1, name: 'toString' }, { data: 2 }])
  queue.work({
    greet: ({ data }) => seen.push(data.toUpperCase()),
    sum: ({ name, data }) => seen.push(`${name} ${data.reduce((a, b) => a + b)}`),
  })
  await broker.advance(HOUR_MS)
  assert.deepEqual(seen, ['ANN', 'sum 3', 'BO', 'sum 7'])
})

test('a schedule gives its jobs a priority, attempts and a backoff', async (t) => {
  const { broker, admin, open, reports } = await setUp(t)
  const hourly = { every: '1h', data: 'tick', priority: -1, attempts: 2, retry: 700 }
  const queue = open({ settings: { retry_jitter: 0 }, schedules: { hourly } })
  await queue.add('earlier')
  await admin.runSchedule('mail.hourly')
  const seen: string[] = []
  queue.work(({ data, isLastAttempt }) => {
    seen.push(`${String(data)} ${isLastAttempt}`)
    if (data === 'tick') throw new Error('no')
  })
  await broker.advance(600)
  assert.deepEqual(seen.splice(0), ['tick false', 'earlier false'])
  await broker.advance(200)
  assert.deepEqual([seen, (await queue.counts()).dead], [['tick true'], 1])
  const { priority, maxAttempts, retry } = await admin.schedule('mail.hourly')
  assert.deepEqual([priority, maxAttempts, retry], [-1, 2, '700ms..700ms'])

  // The same declaration changes nothing.
  reports.length = 0
  await open({ schedules: { hourly } }).ready()
  assert.deepEqual(reports, [])
})

test("a schedule's options are checked, and one that has no effect is reported", async (t) => {
  const { admin, open, reports } = await setUp(t)
  const timing = { every: '1h', data: 1 }
  for (const wrong of [{ priority: Number.NaN }, { attempts: 0 }, { retry: 'soon' }])
    assert.throws(() => open({ schedules: { a: { ...timing, ...wrong } } }), /schedule a: /)
  const set = (fields: object) =>
    admin.setSchedule('b', { topic: 'mail', body: '1', every: '1h', ...fields })
  for (const priority of [2 ** 21 + 1, 0.5, '1', Infinity])
    await assert.rejects(set({ priority }), /invalid (definition: )?priority/)
  for (const maxAttempts of [0, 65_536, Number.NaN])
    await assert.rejects(set({ maxAttempts }), /invalid (definition: )?max_?attempts/i)
  for (const retry of ['5s', '2s..1s', 5]) await assert.rejects(set({ retry }), /invalid retry/)

  await admin.setTopicSettings('mail', { priorities: 'no' })
  await open({ schedules: { a: { ...timing, priority: 1, attempts: 2 } } }).ready()
  assert.deepEqual(reports, ['priorities=yes is not applied: an operator has set priorities=no'])
  const { warnings } = await set({ priority: 1, retry: 'off' })
  assert.deepEqual(warnings, [
    'schedule b: priority has no effect until the channel has priorities=yes',
  ])
})

test('the first job with a priority turns priorities on, also after a deletion', async (t) => {
  const { broker, admin, open, settings, reports } = await setUp(t)
  const queue = open({ fairBy: 'key' })
  await queue.add({}, { priority: 0 })
  assert.equal((await settings())['priorities'], 'no')
  await queue.add({}, { priority: 1 })
  await admin.deleteTopic('mail')
  await queue.addBulk([
    { data: 'low', priority: 9 },
    { data: 'a1', key: 'a' },
    { data: 'a2', key: 'a' },
    { data: 'b1', key: 'b' },
    { data: 'urgent', key: 'c', priority: -1, id: 'x', replace: true },
  ])
  await broker.advance(0)
  const seen = collect(queue)
  await broker.advance(0)
  assert.deepEqual([seen, reports], [['urgent', 'a1', 'b1', 'a2', 'low'], []])
})

test('a worker that starts after a deletion declares the queue again', async (t) => {
  const { broker, admin, open, settings } = await setUp(t)
  const queue = open({ attempts: 7 })
  await queue.ready()
  await admin.deleteTopic('mail')
  collect(queue)
  await broker.advance(1_000)
  assert.equal(Number((await settings())['max_attempts']), 7)
})

test("a job's options reach its row in the outbox, and an operator's veto is reported", async (t) => {
  const { broker, admin, open, reports, settings } = await setUp(t)
  const rows: unknown[][] = []
  const transaction = { query: async (_: string, values: unknown[]) => rows.push(values) }
  await admin.setTopicSettings('mail', { priorities: 'no' })
  await open({ outbox: { db: transaction } }).add(1, {
    name: 'n',
    priority: 2,
    attempts: 3,
    transaction,
  })
  await broker.advance(0)
  assert.match(String(rows), /"name":"n","##priority":"2","##max_attempts":"3"/)
  assert.equal((await settings())['message_retries'], 'yes')
  assert.deepEqual(reports, ['an option of a job has no effect, because priorities=no is set'])
})

test('a job has its own attempts and backoff, and knows its last attempt', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 2, retry: '1h..1h' })
  const seen: string[] = []
  queue.work(({ id, attempts, isLastAttempt }) => {
    seen.push(`${id}${attempts}${isLastAttempt ? '!' : ''}`)
    throw new Error('down')
  })
  await queue.addBulk([
    { data: 0, id: 'a' },
    { data: 0, id: 'b', attempts: 1 },
    { data: 0, id: 'c', attempts: 3, retry: '1s' },
  ])
  await broker.advance(5_000)
  assert.deepEqual(seen.splice(0), ['a1', 'b1!', 'c1', 'c2', 'c3!'])
  await broker.advance(3 * HOUR_MS)
  assert.deepEqual([seen, (await queue.counts()).dead], [['a2!'], 3])
})

test("isLastAttempt follows an operator's change", async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open({ attempts: 2 })
  const seen: boolean[] = []
  queue.work(({ isLastAttempt }) => Promise.reject(new Error(`${seen.push(isLastAttempt)}`)))
  await queue.ready()
  await admin.setChannelSettings('mail', 'workers', { max_attempts: 3 })
  await broker.advance(2_000)
  await queue.add(1)
  await broker.advance(HOUR_MS)
  assert.deepEqual(seen, [false, false, true])
})

test('isLastAttempt is right for the first job after each change', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open({ attempts: 2 })
  const seen: boolean[] = []
  queue.work(({ isLastAttempt }) => seen.push(isLastAttempt))
  await queue.ready()
  await broker.advance(2_000)
  for (const limit of [1, 3, 1, 0]) {
    await admin.setChannelSettings('mail', 'workers', { max_attempts: limit })
    await queue.add(limit)
    await broker.advance(10)
  }
  assert.deepEqual(seen, [true, false, true, false])
})

for (const orderBy of [undefined, 'key'] as const) {
  test(`busy jobs that are replaced unless they wait take turns with a backlog, with orderBy ${orderBy}`, async (t) => {
    const { broker, open } = await setUp(t)
    const queue = open({ orderBy })
    const runs: unknown[] = []
    let endRun!: () => void
    const keyed = (key: string) => ({ key: orderBy && key })
    const addOther = (key: string) => queue.addBulk([{ data: 'other', ...keyed(key) }])
    for (const key of ['a', 'b', 'c']) await addOther(key)
    const worker = queue.work(({ data }) => {
      runs.push(data)
      return new Promise<void>((resolve) => (endRun = resolve))
    })
    for (let step = 1; step <= 20; step++) {
      await until('the next run', () => runs.length === step)
      for (const id of ['x', 'y']) {
        // The next run can begin a moment before the last run's replacement is due.
        await until(`${id} is due`, async () => (await queue.find(id))?.state !== 'delayed')
        if ((await queue.find(id))?.state !== 'waiting')
          await queue.add(id, { id, ...keyed(id), replace: 'after' })
      }
      if (runs.at(-1) === 'other') await addOther(`${step}`)
      await broker.advance(500, { waitMs: 0 })
      if (step === 20) worker.pause()
      endRun()
    }
    assert.deepEqual(new Set(runs.slice(-6)), new Set(['x', 'y', 'other']), runs.join())
  })
}

test('each way for a run to end emits completed or failed at most once', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queue = open({ attempts: 1 }).on('completed', ({ id }) => reports.push(`${id} completed`))
  const error = new Error('declined')
  const errors: Error[] = []
  queue.on('failed', (thrown) => errors.push(thrown))
  const ids = ['returns', 'postpones', 'rejects', 'rejectsMessage', 'both', 'backsOff']
  await queue.addBulk(ids.map((id) => ({ data: 0, id, name: id })))
  queue.work({
    returns: () => 0,
    postpones: (job) => job.postpone('1d'),
    rejects: (job) => job.deadLetter(error),
    rejectsMessage: (job) => job.message.deadLetter(),
    both: (job) => {
      job.deadLetter('first')
      throw error
    },
    backsOff: async ({ message }) => {
      message.requeue(1_000)
      await new Promise(setImmediate)
      message.finish()
      throw error
    },
  })
  await broker.advance(HOUR_MS)
  assert.deepEqual(reports, [
    'returns completed',
    'rejects: declined',
    'rejectsMessage: the handler has called deadLetter()',
    'both: first',
    'backsOff: declined',
  ])
  assert.equal(errors[0], error)
  assert.match((await queue.find('backsOff'))!.error!, /declined/)
})

test("a handler's own backoff applies whether it returns or throws", async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  let runs = 0
  queue.work(({ message }) => {
    message.requeue(HOUR_MS)
    if (++runs === 1) throw new Error('down')
  })
  await queue.add(1)
  await broker.advance(2.5 * HOUR_MS)
  assert.equal(runs, 3)
})

test('another worker emits failed for a job whose worker was lost', async (t) => {
  const { broker, open, reports } = await setUp(t)
  await open({ attempts: 1 }).add({ n: 1 }, { id: 'x', name: 'poison' })
  for (let run = 0; run < 5; run++) {
    const crashing = open({ closeTimeoutMs: 0 })
    const opened = t.mock.method(broker, 'connect')
    await new Promise((resolve) => crashing.work(() => new Promise(() => resolve(0))))
    opened.mock.mockImplementation(() => assert.fail('the process has ended'))
    for (const { result } of opened.mock.calls) result!.destroy()
    await crashing.close()
    opened.mock.restore()
    await broker.advance(11_000)
  }
  reports.length = 0
  const jobs: unknown[] = []
  const next = open().on('failed', (_, { name, data, attempts }) =>
    jobs.push([name, data, attempts]),
  )
  next.work(() => assert.fail('it has no attempt left'))
  await broker.advance(HOUR_MS)
  assert.deepEqual(reports, ['x: its worker crashed or fell silent during the last attempt'])
  assert.deepEqual(jobs, [['poison', { n: 1 }, 1]])
})

test('jobs with one due Date keep their order, however long each add takes', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ orderBy: 'key' })
  const seen = collect(queue)
  const delay = new Date(Date.now() + HOUR_MS)
  // Each add seems to take less time than the last, so a mere delay would end sooner.
  const clock = broker.clock as { wallMs(): number }
  const wallMs = clock.wallMs.bind(clock)
  for (let i = 0; i < 10; i++) {
    clock.wallMs = () => wallMs() + 100 * i
    await queue.add(i, { key: 'ann', delay, id: `${i}`, replace: i % 2 === 1 })
  }
  clock.wallMs = wallMs
  await broker.advance(2 * HOUR_MS)
  assert.deepEqual(seen, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
})

test('invalid options of a job are refused with their cause', async (t) => {
  const queue = (await setUp(t)).open()
  for (const [options, cause] of [
    [{ name: '' }, /name must be a string/],
    ...[0.5, '1', NaN, null, 2 ** 21 + 1].map(
      (priority) => [{ priority }, /priority must be an integer/] as const,
    ),
    [{ attempts: 0 }, /attempts must be an integer from 1/],
    ...['5', 5, '2s..1s', '1s..', '1s..2s..3s', {}, null].map(
      (retry) => [{ retry }, /retry must be/] as const,
    ),
  ] as const)
    await assert.rejects(queue.add(1, options as object), cause)
  for (const handlers of [{}, { concurrency: 2 }, null])
    assert.throws(() => queue.work(handlers as never), /the handler comes first/)
})
