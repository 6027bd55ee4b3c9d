// A job's result, progress and stop, as a caller and a worker see them on an in-memory broker.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'
import { z } from 'zod'

import { CancelledError, createTestJob, type Job, Queue, type WatchedJob } from '../../src/index.ts'
import { MemoryTable } from '../simulation/queue/memory-table.ts'
import { gate, setUp } from './set-up.ts'

const KEPT = { keepResults: true } as const
const because = (reason: string, message = /./) => ({ name: 'JobResultError', reason, message })

async function all<T>(changes: AsyncIterable<T>): Promise<T[]> {
  const seen: T[] = []
  for await (const one of changes) seen.push(one)
  return seen
}

async function started(queue: Queue, id: string): Promise<void> {
  for await (const { state } of queue.watch(id)) if (state === 'running') return
  assert.fail(`job ${id} has ended`)
}

test('a result is any JSON value, before or after its job has ended, and in find and list', async (t) => {
  const { open, settings } = await setUp(t)
  const values = [
    { url: '/a' },
    'ünï',
    0,
    false,
    null,
    undefined,
    [1],
    2n ** 63n,
    'x'.repeat(2 ** 20 - 2),
  ]
  const caller = open<number>(KEPT)
  await caller.addBulk(values.map((_, data) => ({ data, id: `j${data}` })))
  const waiting = values.map((_, i) => caller.result(`j${i}`))
  // Only the caller has the option.
  open<number>().work(({ data }) => values[data])
  assert.deepEqual(await Promise.all(waiting), values)
  assert.deepEqual(await Promise.all(values.map((_, i) => caller.result(`j${i}`))), values)
  const found = await caller.find('j0')
  assert.deepEqual([found!.result, found!.data], [values[0], 0])
  const { jobs } = await caller.list({ state: 'finished' })
  assert.deepEqual(jobs.map(({ result }) => result).toReversed(), values)
  assert.equal((await settings())['keep_finished'], '1d')
})

test('a queue that has not asked serializes no result, and result names the option', async (t) => {
  const { open, reports } = await setUp(t)
  const queue = open({ keepFinished: '1h' })
  const named = { message: /does not keep results.*option keepResults/ }
  await queue.add(1, { id: 'a' })
  await assert.rejects(queue.result('a'), named)
  queue.work(() => ({ toJSON: () => assert.fail('it was serialized') }))
  assert.equal((await all(queue.watch('a'))).at(-1)!.state, 'finished')
  await assert.rejects(queue.result('a'), named)
  await assert.rejects(queue.result('never'), named)
  assert.deepEqual(reports, [])
  await assert.rejects(open(KEPT).result('a'), because('no_result', /before results were kept/))
})

test('a wait rejects with the way in which its job has ended', async (t) => {
  const { open, admin, broker } = await setUp(t)
  const queue = open({ ...KEPT, settings: { ttl: '1h' } })
  const ends: Record<string, (id: string) => Promise<unknown>> = {
    cancelled: (id) => queue.cancel(id),
    replaced: (id) => queue.add(2, { id, replace: true }),
    unknown: () => admin.emptyChannel('mail', 'workers'),
    expired: () => broker.advance(2 * 3_600_000),
    not_found: () => admin.deleteTopic('mail'),
  }
  for (const [reason, end] of Object.entries(ends)) {
    await queue.add(1, { id: reason })
    const rejected = assert.rejects(queue.result(reason), because(reason))
    // A wait that begins later is answered later.
    await assert.rejects(queue.result('never'), because('not_found', /never added/))
    await end(reason)
    await rejected
  }
})

test('a wait outlasts retries, and rejects with the error of a dead job', async (t) => {
  const { open } = await setUp(t)
  const queue = open<number>({ ...KEPT, attempts: 3, retry: '0s' })
  queue.work(({ data, attempts }) => (attempts < data ? Promise.reject({ why: 'busy' }) : attempts))
  await queue.addBulk([3, 4].map((data) => ({ data, id: `${data}` })))
  assert.equal(await queue.result('3'), 3)
  await assert.rejects(queue.result('4'), because('dead', /job 4 of queue mail: .*{"why":"busy"}/))
  await queue.drop('4')
  await assert.rejects(queue.result('4'), because('dropped'))
})

test('a wait ends at its timeout, its signal or a close, and the job goes on', async (t) => {
  const { open } = await setUp(t)
  const queue = open(KEPT)
  void queue.add(1, { id: 'a' })
  await assert.rejects(queue.result('a', { timeout: '20ms' }), because('timeout', /after 20ms/))
  const controller = new AbortController()
  const { signal } = controller
  const waits = [queue.result('a', { signal }), all(queue.watch('a', { signal }))]
  controller.abort(new Error('the user has left'))
  waits.push(queue.result('a', { signal }))
  await Promise.all(waits.map((wait) => assert.rejects(wait, /the user has left/)))
  const closed = assert.rejects(queue.result('a'), { code: 'ERR_CLOSED' })
  await queue.close()
  await closed
  for (const timeout of [0, -1, '30', 'soon'])
    await assert.rejects(open().result('a', { timeout }), /invalid timeout/)
  open().work(() => 7)
  assert.equal(await open().result('a'), 7)
})

test('a result that cannot be stored is reported to both sides, and its job does not run again', async (t) => {
  const { open, reports } = await setUp(t)
  const circular: Record<string, unknown> = {}
  circular['self'] = circular
  const cases = [
    ['x'.repeat(2 ** 20), /has 1048578 bytes as JSON, and the limit is 1048576/],
    [circular, /cannot be written as JSON/],
    [{ rows: new Map([[1, 2]]) }, /"rows" is a Map/],
    [{ at: 'never' }, /does not match resultSchema/],
  ] as const
  const resultSchema = z.object({ at: z.coerce.date() })
  const queue = open<number>({ ...KEPT, resultSchema, retry: '0s' })
  const runs: number[] = []
  queue.work(({ data }) => (runs.push(data), cases[data]?.[0] ?? { at: new Date(5) }))
  for (const [data, [, message]] of cases.entries()) {
    const { id } = await queue.add(data)
    await assert.rejects(queue.result(id), because('invalid_result', message))
    assert.match(reports.pop()!, message)
    assert.match((await queue.find(id))!.resultError!, message)
  }
  assert.deepEqual(await queue.result((await queue.add(9)).id), { at: new Date(5) })
  assert.deepEqual([runs, reports], [[0, 1, 2, 3, 9], []])
})

test('a result has the type of its queue', async (t) => {
  const { broker } = await setUp(t)
  const resultSchema = z.object({ url: z.string() })
  await using inferred = new Queue('a', { connection: broker, ...KEPT, resultSchema })
  await using given = new Queue<number, number, string>('b', { connection: broker, ...KEPT })
  inferred.work(async () => ({ url: '/a' }))
  // @ts-expect-error -- the result must be a string
  given.work(({ data }) => data)
  const { url } = await inferred.result((await inferred.add(1)).id)
  assert.equal(url satisfies string, '/a')
})

test('a watch shows each state and the latest progress, which belongs to one run', async (t) => {
  const { open } = await setUp(t)
  const queue = open({ ...KEPT, retry: '0s' })
  await queue.add(1, { id: 'a' })
  const seen: WatchedJob[] = []
  const shows = (attempts: number, progress: unknown) =>
    until(`run ${attempts} shows ${String(progress)}`, () =>
      seen.some(
        (one) => one.state === 'running' && one.attempts === attempts && one.progress === progress,
      ),
    )
  const watching = (async () => {
    for await (const one of queue.watch('a')) seen.push(one)
  })()
  await until('the first state', () => seen.length > 0)
  let earlier: Job | undefined
  queue.work(async (job) => {
    if (job.attempts === 1) {
      for (let done = 1; done <= 100_000; done++) await job.updateProgress(done)
      await shows(1, 100_000)
      assert.equal((await queue.find('a'))!.progress, 100_000)
      assert.equal((await queue.list({ state: 'running' })).jobs[0]!.progress, 100_000)
      earlier = job
      throw new Error('once more')
    }
    await earlier!.updateProgress('stale')
    await shows(2, undefined)
    return 'done'
  })
  await watching
  assert.deepEqual(
    [seen[0]!.state, seen.at(-1)!.result, seen.at(-1)!.attempts],
    ['waiting', 'done', 2],
  )
  assert.ok(seen.length < 100 && seen.every(({ progress }) => progress !== 'stale'))
  await assert.rejects(all(queue.watch('never')), because('not_found'))
})

test('a watch needs no records to tell how its job has ended', async (t) => {
  const { open } = await setUp(t)
  const queue = open()
  const ends = { cancelled: () => queue.cancel('cancelled'), finished: () => queue.work(() => 1) }
  for (const [id, end] of Object.entries(ends)) {
    await queue.add(1, { id })
    const changes = queue.watch(id)
    assert.equal((await changes.next()).value!.state, 'waiting')
    await end()
    assert.equal((await all(changes)).at(-1)!.state, id)
  }
})

test('a progress that is too large is reported once, and one that is no JSON throws', async (t) => {
  const { open, reports } = await setUp(t)
  const queue = open(KEPT)
  queue.work(async ({ updateProgress }) => {
    for (const size of [4_094, 4_095, 5_000]) await updateProgress('x'.repeat(size))
    await until('the progress', async () => (await queue.find('a'))!.progress === 'x'.repeat(4_094))
    return 'done'
  })
  await queue.add(1, { id: 'a' })
  assert.equal(await queue.result('a'), 'done')
  assert.match(reports.join('\n'), /^job a keeps its earlier progress: .*4097 bytes as JSON.*$/)
  assert.throws(
    () => createTestJob({ data: 1 }).updateProgress(undefined),
    /cannot be written as JSON/,
  )
})

const REACTIONS: Record<string, (job: Job) => unknown> = {
  throws: ({ signal }) => signal.throwIfAborted(),
  'returns nothing': () => undefined,
  'gives up': (job) => job.deadLetter('stopped'),
  postpones: (job) => job.postpone(0),
}

for (const [name, react] of Object.entries(REACTIONS)) {
  test(`a stopped job whose handler ${name} is cancelled, and keeps its key until then`, async (t) => {
    const { open, reports } = await setUp(t)
    const caller = open({ ...KEPT, retry: '0s', orderBy: 'key' })
    const [aborted, mayEnd] = [gate(), gate()]
    const runs: string[] = []
    const worker = open().on('dead', () => reports.push('dead'))
    const handle = async (job: Job) => {
      runs.push(job.id)
      if (job.id !== 'a') return 'next'
      await once(job.signal, 'abort')
      assert.ok(job.signal.reason instanceof CancelledError)
      aborted.open()
      await mayEnd.opened
      return react(job)
    }
    worker.work(handle, { concurrency: 2 })
    await caller.addBulk(['a', 'b'].map((id) => ({ data: 1, id, key: 'k' })))
    await started(caller, 'a')
    assert.equal(await caller.cancel('a'), 'running')
    assert.equal(await caller.cancel('a', { running: true }), 'stopping')
    await aborted.opened
    assert.equal((await caller.find('a'))!.stopping, true)
    assert.deepEqual(runs, ['a'])
    mayEnd.open()
    await assert.rejects(caller.result('a'), because('cancelled'))
    assert.equal(await caller.result('b'), 'next')
    const { attempts, interruptions } = (await caller.find('a'))!
    assert.deepEqual([attempts, interruptions], [name === 'postpones' ? 0 : 1, undefined])
    assert.deepEqual([runs, reports, (await caller.counts()).dead], [['a', 'b'], [], 0])
  })
}

test('a stopped job whose handler completes is finished', async (t) => {
  const { open } = await setUp(t)
  const queue = open(KEPT)
  const mayEnd = gate()
  queue.work(() => mayEnd.opened.then(() => 'whole'))
  await queue.add(1, { id: 'a' })
  await started(queue, 'a')
  assert.equal(await queue.cancel('a', { running: true }), 'stopping')
  mayEnd.open()
  assert.equal(await queue.result('a'), 'whole')
  assert.equal(await queue.cancel('a', { running: true }), 'finished')
})

for (const keepResults of [true, false]) {
  test(`a handler that leaves its loop with a partial value is cancelled, with keepResults: ${keepResults}`, async (t) => {
    const { open } = await setUp(t)
    const queue = open({ keepResults, keepFinished: '1h' })
    queue.work(({ signal }) => once(signal, 'abort').then(() => ({ rows: 7 })))
    await queue.add(1, { id: 'a' })
    await started(queue, 'a')
    await queue.cancel('a', { running: true })
    const { state, result } = (await all(queue.watch('a'))).at(-1)!
    assert.deepEqual([state, result], ['cancelled', undefined])
  })

  test(`markCompleted finishes a job whose signal aborts, with keepResults: ${keepResults}`, async (t) => {
    const { open } = await setUp(t)
    const queue = open({ keepResults, keepFinished: '1h' })
    queue.work(async ({ signal, markCompleted }) => {
      markCompleted()
      await once(signal, 'abort')
      return { committed: 7 }
    })
    await queue.add(1, { id: 'a' })
    await started(queue, 'a')
    await queue.cancel('a', { running: true })
    const { state, result } = (await all(queue.watch('a'))).at(-1)!
    assert.deepEqual([state, result], ['finished', keepResults ? { committed: 7 } : undefined])
  })
}

test('a loop that awaits only updateProgress sees its cancellation', async (t) => {
  const { open } = await setUp(t)
  const queue = open(KEPT)
  queue.work(async ({ signal, updateProgress }) => {
    for (
      const endMs = performance.now() + 10_000;
      performance.now() < endMs;
      await updateProgress(1)
    )
      signal.throwIfAborted()
  })
  await queue.add(1, { id: 'a' })
  await started(queue, 'a')
  assert.equal(await queue.cancel('a', { running: true }), 'stopping')
  await assert.rejects(queue.result('a'), because('cancelled'))
})

for (const [orderBy, key, returned] of [
  [undefined],
  ['key', 'k'],
  [undefined, undefined, 'whole'],
] as const) {
  test(`the id of a stopping job can be added again, and runs after it: ${orderBy ?? returned ?? 'plain'}`, async (t) => {
    const { open, reports } = await setUp(t)
    const queue = open<number>({ ...KEPT, orderBy })
    const [aborted, mayEnd] = [gate(), gate()]
    const steps: string[] = []
    const handle = async ({ data, signal, markCompleted }: Job<number>) => {
      steps.push(`start ${data}`)
      if (data > 1) return data
      await once(signal, 'abort')
      aborted.open()
      await mayEnd.opened
      steps.push('end 1')
      if (returned !== undefined) markCompleted()
      return returned
    }
    queue.work(handle, { concurrency: 2 })
    const add = async (data: number) => (await queue.add(data, { id: 'a', key })).status
    await add(1)
    await started(queue, 'a')
    await assert.rejects(add(2), { code: 'ID_TAKEN' })
    const first = queue.result('a').catch(({ reason }: { reason: unknown }) => reason)
    await queue.cancel('a', { running: true })
    assert.deepEqual([await add(3), await add(3)], ['added', 'duplicate'])
    await aborted.opened
    mayEnd.open()
    assert.deepEqual([await first, await queue.result('a')], [returned ?? 'cancelled', 3])
    assert.deepEqual([steps, reports], [['start 1', 'end 1', 'start 3'], []])
  })
}

test('the results of a page count towards its size', async (t) => {
  const { open } = await setUp(t)
  const queue = open(KEPT)
  queue.work(() => 'x'.repeat(1_000_000))
  for (let i = 0; i < 20; i++) await queue.result((await queue.add(i)).id)
  const page = await queue.list({ state: 'finished' })
  const rest = await queue.list({ state: 'finished', after: page.next })
  assert.deepEqual([page.jobs.length, rest.jobs.length], [17, 3])
})

test('failed and dead say whether the job will run again', async (t) => {
  const { open } = await setUp(t)
  const queue = open<string>({ attempts: 2, retry: '0s' })
  const events: string[] = []
  queue.on('failed', (_, job) => events.push(`${job.id} ${job.isLastAttempt ? 'last' : 'again'}`))
  queue.on('dead', ({ message }, { id }) => events.push(`${id} dead: ${message}`))
  let hasPostponed = false
  queue.work((job) => {
    if (job.id === 'corrupt') return job.deadLetter('not a PDF')
    if (job.id === 'limited' && job.attempts === 2) {
      if (hasPostponed) return undefined
      hasPostponed = true
      job.postpone(0)
    }
    throw new Error('down')
  })
  for (const id of ['limited', 'corrupt', 'outage']) {
    await queue.add(id, { id })
    await all(queue.watch(id))
    if (id !== 'limited') await until('its death', () => events.at(-1)!.includes(`${id} dead`))
  }
  assert.deepEqual(events, [
    'limited again',
    'limited again',
    'corrupt last',
    'corrupt dead: not a PDF',
    'outage again',
    'outage last',
    'outage dead: down',
  ])
})

test('a long error keeps its beginning and its end', async (t) => {
  const { open } = await setUp(t)
  const queue = open({ ...KEPT, attempts: 1 })
  queue.work(() => Promise.reject(new Error(`ffmpeg failed: ${'frame '.repeat(999)}no space left`)))
  const { id } = await queue.add(1)
  await assert.rejects(queue.result(id), /ffmpeg failed: frame .*….* no space left$/)
})

test('a job in the outbox is waited for until the relay has taken it', async (t) => {
  const { open } = await setUp(t)
  const table = new MemoryTable()
  const queue = open({ ...KEPT, outbox: { db: table } })
  await queue.add(1, { id: 'a', transaction: table })
  await assert.rejects(
    queue.cancel('a', { transaction: table, running: true } as never),
    /after the commit/,
  )
  const changes = queue.watch('a')
  assert.equal((await changes.next()).value!.state, 'outbox')
  const result = queue.result('a')
  await sleep(20)
  const relay = open()
  relay.work(() => 'done')
  await relay.add(1, { id: 'a' })
  table.remove(() => true)
  assert.deepEqual([await result, (await all(changes)).at(-1)!.result], ['done', 'done'])
})

test('keepResults is refused without leases, and as a duration', () => {
  assert.throws(() => new Queue('a', { ...KEPT, leases: false }), /keepResults needs leases/)
  assert.throws(() => new Queue('a', { keepResults: '1d' as never }), /write keepFinished: '7d'/)
})

for (const orderBy of ['key', 'json:/video', undefined] as const) {
  for (const replace of [false, true]) {
    test(`a job that is started again after a stop keeps its place: orderBy ${orderBy}, replace ${replace}`, async (t) => {
      const { open } = await setUp(t)
      const queue = open<{ video: number; step: string }>({ ...KEPT, orderBy })
      const mayEnd = gate()
      const steps: string[] = []
      const handle = async ({ data: { step }, signal }: Job<{ step: string }>) => {
        if (step === 'old') await Promise.all([once(signal, 'abort'), mayEnd.opened])
        steps.push(step)
      }
      queue.work(handle, { concurrency: 3 })
      const key = orderBy === 'key' ? 'k' : undefined
      await queue.add({ video: 1, step: 'old' }, { id: 'convert', key })
      await started(queue, 'convert')
      await queue.cancel('convert', { running: true })
      const again = await queue.add({ video: 1, step: 'new' }, { id: 'convert', key, replace })
      assert.equal(again.status, replace ? 'replaced' : 'added')
      await queue.add({ video: 1, step: 'publish' }, { id: 'publish', key })
      if (orderBy === undefined) await queue.result('publish')
      mayEnd.open()
      await Promise.all([queue.result('convert'), queue.result('publish')])
      assert.deepEqual(steps, orderBy ? ['old', 'new', 'publish'] : ['publish', 'old', 'new'])
    })
  }
}
