// Counting, pausing and holding back a queue, controlling a worker, and competing declarations.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { collect, gate, setUp } from './set-up.ts'

const HOUR_MS = 3_600_000
const FAR = '2099-01-01T00:00:00.000Z'

test('counts has each state, and a pause holds for every instance', async (t) => {
  const { broker, admin, open } = await setUp(t)
  const [queue, other] = [open(), open()]
  assert.deepEqual(await queue.counts(), { waiting: 0, delayed: 0, running: 0, dead: 0 })
  const { opened, open: release } = gate()
  other.work(({ data, deadLetter }) => (data === 'bad' ? deadLetter() : opened))
  await queue.addBulk([
    { data: 'bad' },
    { data: 1 },
    { data: 2 },
    { data: 3 },
    { data: 4, delay: '1d' },
  ])
  await broker.advance(0, { waitMs: 0 })
  assert.deepEqual(await queue.counts(), { waiting: 2, delayed: 1, running: 1, dead: 1 })
  const [, , , isPaused] = await Promise.all([
    queue.pause(),
    queue.resume(),
    queue.pause(),
    queue.isPaused(),
  ])
  release()
  await broker.advance(HOUR_MS)
  assert.deepEqual(
    [isPaused, await other.isPaused(), (await queue.counts()).waiting],
    [true, true, 2],
  )
  await other.resume()
  await broker.advance(0)
  assert.deepEqual([await queue.isPaused(), (await queue.counts()).waiting], [false, 0])
  await admin.deleteTopic('mail')
  assert.equal((await queue.counts()).delayed, 0)
})

test('a worker is paused, and its concurrency changed, at any time', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const running: (() => void)[] = []
  const worker = queue.work(
    ({ attempts }) => new Promise<void>((end) => attempts === 1 && running.push(end)),
  )
  const count = async () => (await broker.advance(0, { waitMs: 0 }), running.length)
  const endAll = () => running.splice(0).map((end) => end())
  worker.pause()
  worker.concurrency = 2
  await queue.addBulk(Array.from({ length: 20 }, (_, data) => ({ data })))
  assert.deepEqual([worker.isPaused, await count()], [true, 0])
  worker.resume()
  assert.equal(await count(), 2)
  worker.concurrency = 5
  assert.equal(await count(), 5)
  worker.concurrency = 1
  endAll()
  assert.equal(await count(), 1)
  assert.throws(() => (worker.concurrency = 0), /positive integer/)
  worker.pause()
  endAll()
  assert.equal(await count(), 0)
})

test('a handler holds back every worker until a ban ends, and uses no attempt', async (t) => {
  const { broker, open, reports } = await setUp(t)
  const queues = [open({ attempts: 1 }), open()]
  let isBanned = true
  let refused = 0
  const done: unknown[] = []
  await queues[0]!.addBulk(Array.from({ length: 50 }, (_, data) => ({ data })))
  for (const queue of queues)
    queue.work(
      ({ data, holdQueue }) => (isBanned ? (refused++, void holdQueue('1m')) : done.push(data)),
      { concurrency: 2 },
    )
  await broker.advance(59_000)
  assert.ok(refused > 0 && refused <= 4, `${refused}`)
  isBanned = false
  await broker.advance(5_000)
  assert.deepEqual([done.length, reports], [50, []])
})

test('the longest hold wins, whatever its version, and null ends it', async (t) => {
  const { broker, admin, open } = await setUp(t)
  await open({ version: 2 }).ready()
  const queue = open()
  const seen = collect(queue)
  await Promise.all([queue.hold('2h'), queue.hold('1h'), queue.hold(0)])
  await queue.add(1)
  await broker.advance(1.5 * HOUR_MS)
  assert.deepEqual(seen, [])
  await queue.hold(null)
  await until('the job runs', () => seen.length === 1)
  await admin.setChannelSettings('mail', 'workers', { hold_until: FAR })
  await queue.hold('1h')
  await assert.rejects(queue.hold(null), /an operator has set hold_until=2099/)
})

for (const scope of ['channel', 'topic']) {
  for (const value of ['off', '2001-01-01T00:00:00Z']) {
    test(`hold_until=${value} on the ${scope} ends the current hold, and no later one`, async (t) => {
      const { broker, admin, open } = await setUp(t)
      const queue = open()
      const seen = collect(queue)
      for (const [round, delay] of ['3h', '1h', '2h'].entries()) {
        await queue.hold(delay)
        await queue.add(round)
        await broker.advance(60_000)
        assert.equal(seen.length, round)
        if (scope === 'topic') await admin.setTopicSettings('mail', { hold_until: value })
        else await admin.setChannelSettings('mail', 'workers', { hold_until: value })
        await broker.advance(0)
        assert.equal(seen.length, round + 1)
      }
    })
  }
}

test("a hold neither shortens the topic's, nor brings it back for an exempt channel", async (t) => {
  const { broker, admin, open } = await setUp(t)
  const queue = open()
  await queue.add(1)
  await admin.setTopicSettings('mail', { hold_until: FAR })
  await queue.hold('1h')
  const seen = collect(queue)
  await broker.advance(2 * HOUR_MS)
  assert.deepEqual(seen, [])
  await admin.setChannelSettings('mail', 'workers', { hold_until: 'off' })
  await broker.advance(0)
  await queue.hold('1h')
  await queue.add(2)
  await broker.advance(0.9 * HOUR_MS)
  assert.deepEqual(seen, [1])
  await broker.advance(0.2 * HOUR_MS)
  assert.deepEqual(seen, [1, 2])
})

for (const skewMs of [-2 * HOUR_MS, 2 * HOUR_MS]) {
  test(`a hold has its length although the caller's clock is off by ${skewMs} ms`, async (t) => {
    const { broker, open } = await setUp(t)
    const queue = open()
    const seen = collect(queue)
    const wallMs = (): number => broker.clock!.wallMs!() + skewMs
    const connection = new Proxy(broker, {
      get(target, name): unknown {
        const value: unknown =
          name === 'clock' ? { ...target.clock, wallMs } : Reflect.get(target, name)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    await open({ connection }).hold('1m')
    await queue.add(1)
    await broker.advance(59_000)
    assert.deepEqual(seen, [])
    await broker.advance(2_000)
    assert.deepEqual(seen, [1])
  })
}

const daily = { every: '24h', data: 1 }
const OLD = { rate: 10, attempts: 2, schedules: { gone: daily, both: daily } }
const NEW = { rate: null, attempts: 3, schedules: { both: { ...daily, data: 2 }, added: daily } }

test('a declaration that changes an earlier one reports each change', async (t) => {
  const { open, reports } = await setUp(t)
  for (const options of [NEW, NEW, {}]) await open(options).ready()
  assert.equal(reports.length, 0)
  await open(OLD).ready()
  assert.deepEqual(reports.map((text) => /has (.*)\. That is/.exec(text)?.[1] ?? text).toSorted(), [
    'changed max_attempts from 3 to 2',
    'changed schedule mail.both',
    'deleted schedule mail.added',
  ])
})

test('a higher version wins in either order, and older code still adds jobs', async (t) => {
  const { admin, open, reports, settings } = await setUp(t)
  await open({ ...OLD, version: 1 }).ready()
  await open({ ...NEW, version: 2 }).ready()
  assert.equal(reports.length, 0)
  for (const version of [1, undefined]) {
    assert.equal((await open({ ...OLD, version }).add(1, { priority: 1 })).status, 'added')
    const { rate, max_attempts: attempts, priorities } = await settings()
    const names = (await admin.listSchedules()).schedules.map(({ name }) => name)
    assert.deepEqual(
      [rate, attempts, priorities, names],
      ['0', '3', 'yes', ['mail.added', 'mail.both']],
    )
    assert.equal(reports.splice(0).filter((text) => /version 2 has declared/.test(text)).length, 5)
  }
  assert.throws(() => open({ version: 1.5 }), /version must be an integer/)
})

test('a version decides only about what it states', async (t) => {
  const { admin, open, reports, settings } = await setUp(t)
  const state = async () => {
    const { rate, max_attempts: attempts } = await settings()
    return [rate, attempts, (await admin.listSchedules()).schedules.length]
  }
  await open({ version: 9 }).ready()
  await open({ ...OLD, version: 1 }).ready()
  assert.deepEqual([await state(), reports], [['10', '2', 2], []])
  // It repeats the value that is in effect, which must protect that too.
  await open({ attempts: 2, version: 9 }).ready()
  await open({ attempts: 7, rate: 20, version: 2 }).ready()
  assert.deepEqual(reports, [
    'max_attempts=7 is not applied: version 9 has declared max_attempts, and this declaration has version 2',
  ])
  await open({ ...OLD, version: 1 }).ready()
  assert.deepEqual(await state(), ['20', '2', 2])
})

test('a version that starts first also keeps what it has withdrawn', async (t) => {
  const { admin, open, settings } = await setUp(t)
  await open({ rate: null, schedules: {}, version: 2 }).ready()
  await open({ ...OLD, version: 1 }).ready()
  assert.deepEqual([(await settings())['rate'], (await admin.listSchedules()).schedules], ['0', []])
})

test('advancing the clock by years takes few steps', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const seen = collect(queue)
  await queue.add(1, { delay: '1000d' })
  const turns = t.mock.method(globalThis, 'setImmediate')
  await broker.advance(1_001 * 24 * HOUR_MS)
  assert.deepEqual(seen, [1])
  assert.ok(turns.mock.callCount() < 5_000, `${turns.mock.callCount()} turns`)
})

test('an add declares a deleted channel again, so that it misses no job', async (t) => {
  const { admin, open, settings, reports } = await setUp(t)
  const [queue, audit] = [open({ attempts: 7 }), open({ channel: 'audit' })]
  await audit.ready()
  await queue.add(0)
  for (const jobs of [[{ data: 1 }], [{ data: 2, id: 'a' }], [{ data: 3 }, { data: 4 }]]) {
    await admin.deleteChannel('mail', 'workers')
    await queue.addBulk(jobs)
    assert.equal((await queue.counts()).waiting, jobs.length)
    assert.equal((await settings())['max_attempts'], '7')
  }
  assert.deepEqual([(await audit.counts()).waiting, reports.length], [5, 1])
  assert.match(reports[0]!, /Each channel gets every job/)
})

test('a replacement declares a deleted channel again too', async (t) => {
  const { admin, open, reports } = await setUp(t)
  const [queue, audit] = [open(), open({ channel: 'audit' })]
  await audit.ready()
  await queue.add(0, { id: 'a' })
  await admin.deleteChannel('mail', 'workers')
  assert.equal((await queue.add(1, { id: 'a', replace: true })).status, 'replaced')
  assert.deepEqual([(await queue.counts()).waiting, (await audit.counts()).waiting], [1, 1])
  assert.deepEqual(
    reports.filter((one) => !one.includes('now has channel')),
    [],
  )
})

test("deleting a queue's channel warns of the jobs that only other channels will get", async (t) => {
  const { admin, open } = await setUp(t)
  const warningsOf = async (channel: string): Promise<string> =>
    (await admin.deleteChannel('mail', channel, { dryRun: true })).warnings.join()
  await open().ready()
  assert.equal(await warningsOf('workers'), '')
  await admin.createChannel('mail', 'audit')
  assert.match(await warningsOf('workers'), /misses the jobs from the outbox and from schedules/)
  assert.equal(await warningsOf('audit'), '')
})
