// What happens to a run that reaches max_run_time, or is told to stop.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { until } from '@tsq/testing'

import {
  Admin,
  Consumer,
  type Job,
  openBroker,
  Producer,
  Queue,
  type QueueOptions,
} from '../../src/index.ts'

const LIMIT_MS = 20_000

interface Run {
  readonly job: Job
  resolve(): void
  reject(error: Error): void
}

/** A queue whose handlers end when the test says so. */
async function setUp(t: TestContext, concurrency: number, options: QueueOptions = {}) {
  const broker = await openBroker({ inMemory: true })
  const queue = new Queue('mail', {
    connection: broker,
    retry: '1s..1s',
    closeTimeoutMs: 0,
    settings: { max_run_time: `${LIMIT_MS}ms` },
    ...options,
  })
  t.after(async () => {
    await queue.close()
    await broker.close()
  })
  const runs: Run[] = []
  const reports: string[] = []
  queue.on('failed', ({ message }, { id, attempts }) =>
    reports.push(`${id} ${attempts} ${message}`),
  )
  queue.on('error', ({ message }) => reports.push(message))
  queue.work((job) => new Promise<void>((resolve, reject) => runs.push({ job, resolve, reject })), {
    concurrency,
  })
  const started = (count: number): Promise<void> => until('runs', () => runs.length === count)
  const advance = (ms: number): Promise<void> => broker.advance(ms, { waitMs: 0 })
  return { broker, queue, runs, reports, started, advance }
}

test('a hung run fails, frees its slot, and ends as a dead letter with that cause', async (t) => {
  const { queue, runs, reports, started, advance } = await setUp(t, 1, { attempts: 2 })
  await queue.add(0, { id: 'x' })
  await started(1)
  const { signal } = runs[0]!.job
  await advance(LIMIT_MS - 2_000)
  assert.deepEqual([signal.aborted, reports], [false, []])
  await advance(4_000)
  await started(2)
  await advance(LIMIT_MS)
  const cause = /the handler ran longer than max_run_time/
  for (const { job } of runs) assert.match(String(job.signal.reason), cause)
  assert.deepEqual(
    reports.map((text) => text.replace(/message.*max_run_time.*/, 'limit')),
    ['x 1 limit', 'x 2 limit'],
  )
  assert.match((await queue.find('x'))!.error!, cause)
  await queue.add(0, { id: 'next' })
  await started(3)
})

test('a lease that ends because a test advances the clock is not blamed on a silent worker', async (t) => {
  const { queue, started, advance } = await setUp(t, 1, { attempts: 1, settings: {} })
  await queue.add(0, { id: 'x' })
  await started(1)
  await advance(120_000)
  const { state, error } = (await queue.find('x'))!
  assert.deepEqual([state, error], ['dead', undefined])
})

const OUTCOMES: Record<string, (run: Run) => void> = {
  success: (run) => run.resolve(),
  failure: (run) => run.reject(new Error('late')),
  'dead letter': ({ job }) => job.deadLetter('late'),
  postponement: ({ job }) => job.postpone('1h'),
}
for (const [name, end] of Object.entries(OUTCOMES)) {
  test(`the ${name} of an abandoned run does not affect the next`, async (t) => {
    const { queue, runs, reports, started, advance } = await setUp(t, 1)
    await queue.add(0, { id: 'x' })
    await started(1)
    await advance(LIMIT_MS + 2_000)
    await started(2)
    end(runs[0]!)
    await queue.add(0, { id: 'waits' })
    await advance(2_000)
    assert.deepEqual(
      [(await queue.find('x'))?.state, runs.length, reports.length],
      ['running', 2, 1],
    )
    runs[1]!.resolve()
    await started(3)
    assert.equal((await queue.find('x'))?.state, 'finished')
  })
}

test('a handler that stops quietly at its signal has failed too, once', async (t) => {
  const { queue, runs, reports, started, advance } = await setUp(t, 1, { attempts: 1 })
  await queue.add(0, { id: 'x' })
  await started(1)
  runs[0]!.job.signal.addEventListener('abort', () => runs[0]!.resolve())
  await advance(LIMIT_MS + 2_000)
  assert.deepEqual([(await queue.find('x'))?.state, reports.length], ['dead', 1])
})

test('with 100 abandoned runs a worker takes no jobs, until one ends', async (t) => {
  const { queue, runs, reports, started, advance } = await setUp(t, 50, { attempts: 2 })
  await queue.addBulk(Array.from({ length: 50 }, (_, data) => ({ data })))
  await started(50)
  await advance(LIMIT_MS + 2_000)
  await started(100)
  await advance(LIMIT_MS)
  assert.equal(reports.filter((text) => /^100 handlers .* takes no messages/.test(text)).length, 1)
  await queue.add(0, { id: 'x' })
  await advance(1_000)
  assert.equal((await queue.find('x'))?.state, 'waiting')
  runs[0]!.resolve()
  await started(101)
})

test('a worker with more than 100 slots takes jobs until as many runs are abandoned', async (t) => {
  const { queue, runs, reports, started, advance } = await setUp(t, 101, { attempts: 1 })
  const fullReports = () => reports.filter((text) => /handlers .* takes no messages/.test(text))
  await queue.addBulk(Array.from({ length: 100 }, (_, data) => ({ data })))
  await started(100)
  await advance(LIMIT_MS + 2_000)
  assert.deepEqual(fullReports(), [])
  await queue.add(100)
  await started(101)
  await advance(LIMIT_MS + 2_000)
  assert.match(fullReports().join(), /^101 handlers/)
  await queue.add(0, { id: 'x' })
  await advance(1_000)
  assert.equal((await queue.find('x'))?.state, 'waiting')
  runs[0]!.resolve()
  await started(102)
})

test("a consumer with leases goes by the channel's present limit, also for a batch", async (t) => {
  const broker = await openBroker({ inMemory: true })
  const admin = new Admin({ nsqd: broker })
  const settings = { max_run_time: `${LIMIT_MS}ms` }
  await admin.declare('mail', 'send', { settings })
  const where = { nsqd: broker, topic: 'mail', channel: 'send' }
  const consumer = new Consumer({ ...where, leases: true })
  t.after(async () => {
    await consumer.close()
    await broker.close()
  })
  const errors: string[] = []
  const signals: AbortSignal[] = []
  consumer.on('handlerError', ({ message }) => errors.push(message))
  consumer.runBatch((batch) => new Promise(() => signals.push(...batch.map((one) => one.signal))), {
    size: 2,
  })
  await using producer = new Producer({ nsqd: broker })
  await producer.publishMany('mail', ['a', 'b'])
  await until('the batch', () => signals.length === 2)
  await broker.advance(LIMIT_MS + 100, { waitMs: 0 })
  assert.match(errors.join('\n'), /^[^\n]*max_run_time \(20000 ms\)$/)
  assert.ok(signals.every(({ aborted }) => aborted))
})

test("a message that waits for a handler is returned before that uses up the channel's limit", async (t) => {
  const broker = await openBroker({ inMemory: true })
  const settings = { max_run_time: `${LIMIT_MS}ms` }
  await new Admin({ nsqd: broker }).declare('mail', 'send', { settings })
  const where = { nsqd: broker, topic: 'mail', channel: 'send', leases: true, msgTimeoutMs: 5_000 }
  const busy = new Consumer({ ...where, maxInFlight: 2, concurrency: 1, closeTimeoutMs: 0 })
  t.after(async () => {
    await busy.close()
    await broker.close()
  })
  let running: AbortSignal | undefined
  busy.run(({ signal }) => new Promise(() => (running ??= signal)))
  await using producer = new Producer({ nsqd: broker })
  await producer.publishMany('mail', ['a', 'b'])
  await until('both deliveries', () => busy.stats.messagesReceived === 2)
  await using idle = new Consumer(where)
  const handled = await new Promise((resolve) => idle.run((message) => resolve(message.text())))
  assert.deepEqual([handled, running!.aborted], ['b', false])
})

test('a run that was told to stop does not finish its job, although its lease has survived', async (t) => {
  const { queue, runs, started } = await setUp(t, 1)
  await queue.add(0)
  await started(1)
  const { signal, message } = runs[0]!.job
  // As the holder's own clock does during an outage of nsqd.
  const { watcher } = message as unknown as { watcher: { abort(reason: Error): void } }
  watcher.abort(new Error('overdue'))
  assert.equal(signal.aborted, true)
  runs[0]!.resolve()
  await started(2)
  assert.equal(runs[1]!.job.attempts, 1)
})

test('close() does not wait for a run that has failed at its limit', async (t) => {
  const options = { attempts: 1, closeTimeoutMs: 3_600_000 }
  const { queue, reports, started, advance } = await setUp(t, 1, options)
  await queue.add(0, { id: 'x' })
  await started(1)
  await advance(LIMIT_MS)
  await until('the failure', () => reports.length > 0)
  let isClosed = false
  void queue.close().then(() => (isClosed = true))
  await until('the queue is closed', () => isClosed)
})

test('a run whose signal has aborted for another cause loses its slot at its limit too', async (t) => {
  const { queue, runs, started, advance } = await setUp(t, 1, { attempts: 1 })
  await queue.addBulk([{ data: 0 }, { data: 1 }])
  await started(1)
  const { signal, message } = runs[0]!.job
  const { watcher } = message as unknown as { watcher: { abort(reason: Error): void } }
  watcher.abort(new Error('overdue'))
  await advance(LIMIT_MS)
  await started(2)
  assert.deepEqual([String(signal.reason), message.hasResponded], ['Error: overdue', true])
})
