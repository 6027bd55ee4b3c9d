// Jobs with children, on an embedded broker. The other setups are in children.full.test.ts.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { messageIdAfter } from '@tsq/protocol'
import { z } from 'zod'

import {
  type AddOptions,
  createTestJob,
  type EndedChild,
  type Job,
  NamedQueue,
  Producer,
  type Queue,
} from '../../src/index.ts'
import { gate, setUp } from './set-up.ts'

const KEEPS = { keepResults: true, attempts: 1 }

function pages(count: number): { name: string; data: number }[] {
  return Array.from({ length: count }, (_, data) => ({ name: 'page', data }))
}

function outcomeOf({ state, result, error }: EndedChild): unknown {
  return state === 'finished' ? result : (error ?? state)
}

test('a parent runs after its children, and reads the result or the error of each', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  const options = { id: 'doc', name: 'merge', children: pages(3), allowFailedChildren: true }
  assert.deepEqual(await queue.add({}, options), { id: 'doc', status: 'added' })
  assert.deepEqual(await queue.add({}, options), { id: 'doc', status: 'duplicate' })
  const { state, due, children } = (await queue.find('doc'))!
  assert.deepEqual([state, due, children], ['delayed', undefined, { total: 3, ended: 0 }])
  const counts = { waiting: 3, delayed: 1, waitingForChildren: 1, running: 0, dead: 0, finished: 0 }
  assert.deepEqual({ ...(await queue.counts()) }, counts)
  const listed = (await queue.list()).jobs.map((job) => job.parent ?? job.children)
  assert.deepEqual(listed, ['doc', 'doc', 'doc', children])

  queue.work({
    page: async (job) => {
      assert.deepEqual([job.parent, await job.children()], ['doc', []])
      if (job.data === 1) throw new Error('unreadable')
      return `text ${String(job.data)}`
    },
    merge: async (job) => (await job.children()).map((child) => [child.data, outcomeOf(child)]),
  })
  assert.deepEqual(await queue.result('doc'), [
    [0, 'text 0'],
    [1, 'Error: unreadable'],
    [2, 'text 2'],
  ])
})

test('a watch shows each child that ends', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(3) })
  const gates = [gate(), gate(), gate()]
  queue.work({ page: ({ data }) => gates[data as number]!.opened, merge: () => 'merged' })
  const seen: number[] = []
  for await (const { state, children } of queue.watch('doc')) {
    if (state !== 'delayed') continue
    seen.push(children!.ended)
    gates[children!.ended]!.open()
  }
  assert.deepEqual(seen, [0, 1, 2])
})

test('a parent waits for the retry of a dead child, and reads its latest outcome', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(2) })
  const [last, retried] = [gate(), gate()]
  const died = new Promise<string>((resolve) => queue.on('dead', (_, { id }) => resolve(id)))
  const ids: string[] = []
  queue.work(
    {
      page: async ({ id, data }) => {
        if (data === 1) return last.opened.then(() => 'slow')
        if (ids.push(id) === 1) throw new Error('unreadable')
        return retried.opened.then(() => 'repaired')
      },
      merge: async (job) => (await job.children()).map((child) => [child.id, outcomeOf(child)]),
    },
    { concurrency: 3 },
  )
  const id = await died
  assert.equal(await queue.retry(id), 'retried')
  assert.equal((await queue.find('doc'))!.children!.ended, 0)
  last.open()
  for await (const { children } of queue.watch('doc')) if (children!.ended === 1) break
  retried.open()
  const [first] = (await queue.result('doc')) as unknown[]
  assert.deepEqual(first, [id, 'repaired'])
  assert.deepEqual(ids, [id, id])
})

test('a dead parent that is retried reads the same children, which do not run again', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(2) })
  let runs = 0
  queue.work({
    page: () => ++runs,
    merge: async (job) => {
      if (++runs === 3) throw new Error('not yet')
      return (await job.children()).map(outcomeOf)
    },
  })
  await assert.rejects(queue.result('doc'), { reason: 'dead' })
  await queue.retry('doc')
  assert.deepEqual(await queue.result('doc'), [1, 2])
  await queue.rerun('doc')
  assert.deepEqual(await queue.result('doc'), [1, 2])
  assert.equal(runs, 5)
})

test('a parent that is retried together with its child waits for that child', async (t) => {
  const { open, reports } = await setUp(t)
  const queue = open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(1), allowFailedChildren: true })
  const { id } = (await queue.list({ name: 'page' })).jobs[0]!
  const postponed = gate()
  let isBroken = true
  queue.work(
    {
      page: () =>
        isBroken ? Promise.reject(new Error('down')) : postponed.opened.then(() => 'text'),
      merge: async (job) => {
        if (isBroken) throw new Error('down')
        return (await job.children().finally(postponed.open)).map(outcomeOf)
      },
    },
    { concurrency: 2 },
  )
  await assert.rejects(queue.result('doc'), { reason: 'dead' })
  isBroken = false
  for (const one of [id, 'doc']) await queue.retry(one)
  assert.deepEqual(await queue.result('doc'), ['text'])
  assert.deepEqual(reports, [`${id}: down`, 'doc: down'])
})

test('a parent reads the latest result of a child that was run again', async (t) => {
  const { open, broker } = await setUp(t)
  const queue = open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(1) })
  const { id } = (await queue.list({ name: 'page' })).jobs[0]!
  let runs = 0
  queue.work({ page: () => ++runs, merge: async (job) => (await job.children()).map(outcomeOf) })
  assert.deepEqual(await queue.result('doc'), [1])
  for (const hours of [0, 5]) {
    await queue.rerun(id)
    await queue.result(id)
    await broker.advance(hours * 3_600_000)
    await queue.rerun('doc')
    assert.deepEqual(await queue.result('doc'), [hours === 0 ? 2 : 3])
  }
})

test('a parent that runs again keeps its results while it waits, and seldom looks at a slow child', async (t) => {
  const { open, broker } = await setUp(t)
  const queue = open({ keepResults: true, attempts: 2, retry: '1h' })
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(2) })
  const { id } = (await queue.list({ name: 'page' })).jobs[0]!
  let [runs, starts] = [0, 0]
  queue.work({
    page: () => (++runs === 3 ? Promise.reject(new Error('down')) : runs),
    merge: async (job) => (starts++, (await job.children()).map(outcomeOf)),
  })
  assert.deepEqual(await queue.result('doc'), [1, 2])
  await queue.pause()
  for (const one of [id, 'doc']) await queue.rerun(one)
  await broker.advance(72 * 3_600_000)
  await queue.resume()
  await broker.advance(2 * 3_600_000)
  assert.deepEqual(await queue.result('doc'), [4, 2])
  assert.ok(starts < 30, `${starts} starts`)
})

test('dropping the dead letter of a job that a replay has repaired keeps its result', async (t) => {
  const { open, admin } = await setUp(t)
  const queue = open({ ...KEEPS, settings: { retain_for: '7d' } })
  let runs = 0
  queue.work(() => (++runs === 1 ? Promise.reject(new Error('down')) : runs))
  await queue.add({}, { id: 'a' })
  await assert.rejects(queue.result('a'), { reason: 'dead' })
  await admin.seek('mail', 'workers', 'beginning')
  assert.equal(await queue.result('a'), 2)
  assert.equal(await queue.drop('a'), 'dropped')
  assert.equal(await queue.result('a'), 2)
})

test('a count of records spares those that a waiting parent needs', async (t) => {
  const { open, broker } = await setUp(t)
  const queue = open({ ...KEEPS, keepFinished: { count: 5, for: '1d' } })
  const last = gate()
  queue.work(
    {
      page: ({ data }) => (data === 2 ? last.opened.then(() => data) : data),
      other: () => 0,
      merge: async (job) => (await job.children()).map(outcomeOf),
    },
    { concurrency: 2 },
  )
  const runOthers = async () => {
    for (let i = 0; i < 20; i++) await queue.result((await queue.add(i, { name: 'other' })).id)
  }
  await runOthers()
  await broker.advance(10)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(3) })
  await runOthers()
  assert.equal((await queue.counts()).finished, 22)
  last.open()
  assert.deepEqual(await queue.result('doc'), [0, 1, 2])
  await runOthers()
  assert.equal((await queue.counts()).finished, 5)
})

test('a child whose result is too large or over a week old is lost, and not finished', async (t) => {
  const { open, broker } = await setUp(t)
  const queue = open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(2), allowFailedChildren: true })
  const seen: string[][] = []
  queue.work({
    page: ({ data }) => 'x'.repeat(data === 0 ? 1 : 1_100_000),
    merge: async (job) => {
      const children = await job.children()
      seen.push(
        children.map(({ state, error }) => `${state} ${/stored|gone/.exec(error ?? '')?.[0]}`),
      )
      throw new Error('down')
    },
  })
  await assert.rejects(queue.result('doc'), { reason: 'dead' })
  for (const days of [6, 3]) {
    await broker.advance(days * 24 * 3_600_000)
    await queue.retry('doc')
    await assert.rejects(queue.result('doc'), { reason: 'dead' })
  }
  assert.deepEqual(seen, [
    ['finished undefined', 'lost stored'],
    ['finished undefined', 'lost stored'],
    ['lost gone', 'lost gone'],
  ])
})

test('cancelling a parent cancels its children, and stops those that run', async (t) => {
  const queue = (await setUp(t)).open({ keepResults: true })
  await queue.add({}, { id: 'doc', children: pages(3) })
  const ids = (await queue.list({ name: 'page' })).jobs.map(({ id }) => id)
  const started = gate()
  queue.work(({ signal }) => {
    started.open()
    return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  })
  await started.opened
  assert.equal(await queue.cancel('doc'), 'cancelled')
  for (const id of ids) await assert.rejects(queue.result(id), { reason: 'cancelled' })
})

const familyOf = (data: string) => ({
  id: 'doc',
  name: 'merge',
  children: [1, 2].map(() => ({ name: 'page', data })),
})

const RESTARTS = {
  'a cancellation and an add': async (queue: Queue, options: AddOptions) => {
    await queue.cancel('doc', { running: true })
    await queue.add('new', { ...options, reuseId: true })
  },
  'a replacement': (queue: Queue, options: AddOptions) =>
    queue.add('new', { ...options, replace: 'after' }),
}

for (const [how, restart] of Object.entries(RESTARTS)) {
  for (const [running, count] of [
    ['page', 2],
    ['merge', 1],
  ] as const) {
    test(`after ${how}, the new children wait for each old ${running} that runs`, async (t) => {
      const { open, broker } = await setUp(t)
      const queue = open(KEEPS)
      await queue.add('old', familyOf('old'))
      const [allRun, ends] = [gate(), [] as (() => void)[]]
      const started: unknown[] = []
      queue.work(
        async ({ name, data }) => {
          if (data === 'new') started.push(name)
          if (data !== 'old' || name !== running) return
          await new Promise<void>((end) => ends.push(end) === count && allRun.open())
        },
        { concurrency: 5 },
      )
      await allRun.opened
      await restart(queue, familyOf('new'))
      for (const end of ends) {
        await broker.advance(12_000, { waitMs: 0 })
        assert.deepEqual(started, [])
        end()
      }
      await queue.result('doc')
      assert.deepEqual(started, ['page', 'page', 'merge'])
    })
  }
}

test('a parent that runs again shows the retries of its children, and cancels them', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(3) })
  const ids = (await queue.list({ name: 'page' })).jobs.map(({ id }) => id).slice(1)
  queue.work(() => Promise.reject(new Error('down')))
  await assert.rejects(queue.result('doc'), { reason: 'dead' })
  await queue.pause()
  for (const one of [ids[0]!, 'doc', ids[1]!]) assert.equal(await queue.retry(one), 'retried')
  for (const parent of [await queue.find('doc'), (await queue.list({ name: 'merge' })).jobs[0]])
    assert.deepEqual(parent!.children, { total: 3, ended: 1 })
  assert.equal(await queue.cancel('doc'), 'cancelled')
  for (const id of ids) await assert.rejects(queue.result(id), { reason: 'cancelled' })
})

for (const retried of ['the whole family', 'only the children']) {
  test(`a new job cancels the retried children of its id, and waits for their runs: ${retried}`, async (t) => {
    const { open, broker } = await setUp(t)
    const queue = open(KEEPS)
    const [runs, ends] = [gate(), gate()]
    const started: unknown[] = []
    let isBroken = true
    const page = async ({ data }: Job) => {
      if (isBroken) throw new Error('down')
      started.push(data)
      runs.open()
      if (data === 'old') await ends.opened
    }
    queue.work({ page, merge: (job) => isBroken && job.deadLetter('down') }, { concurrency: 5 })
    await queue.add('old', familyOf('old'))
    await assert.rejects(queue.result('doc'), { reason: 'dead' })
    isBroken = false
    const [running, waiting] = (await queue.list({ state: 'dead', name: 'page' })).jobs
    await queue.retry(running!.id)
    await runs.opened
    await queue.pause()
    await queue.retry(waiting!.id)
    if (retried === 'the whole family') await queue.retry('doc')
    await queue.add('new', { ...familyOf('new'), replace: true })
    await queue.resume()
    await broker.advance(12_000, { waitMs: 0 })
    assert.deepEqual(started, ['old'])
    assert.equal((await queue.find(running!.id))!.stopping, true)
    ends.open()
    await queue.result('doc')
    assert.deepEqual(started, ['old', 'new', 'new'])
  })
}

const LATER = {
  'nothing has happened': { kept: 0, runs: ['old', 'old', 'old'] },
  'a later job has died': { kept: 3, runs: ['new', 'new', 'new'] },
  'a later job has finished': { kept: 3, runs: [] },
  'a later job is pending': { kept: 3, runs: ['new', 'new', 'new'] },
  'its retry was cancelled': { kept: 2, runs: [] },
}

for (const [later, expected] of Object.entries(LATER)) {
  test(`returning all dead jobs runs only the latest family of an id: ${later}`, async (t) => {
    const { open, admin, broker } = await setUp(t)
    const queue = open(KEEPS)
    let isBroken = true
    const runs: unknown[] = []
    queue.work(({ data }) => (isBroken ? Promise.reject(new Error('down')) : runs.push(data)))
    const die = () => assert.rejects(queue.result('doc'), { reason: 'dead' })
    const addNew = () => queue.add('new', { ...familyOf('new'), reuseId: true })
    await queue.add('old', familyOf('old'))
    await die()
    if (later.endsWith('died')) await addNew().then(die)
    isBroken = false
    if (later.endsWith('finished')) await addNew().then(() => queue.result('doc'))
    await queue.pause()
    if (later.endsWith('pending')) await addNew()
    if (later.endsWith('cancelled')) await queue.retry('doc').then(() => queue.cancel('doc'))
    runs.length = 0
    const { idTaken: kept = 0 } = await admin.returnDeadLetters('mail', 'workers')
    for (const { id } of (await queue.list({ state: 'dead', name: 'page' })).jobs)
      assert.equal(await queue.retry(id), 'not_found')
    await queue.resume()
    await broker.advance(1_000)
    assert.deepEqual({ kept, runs }, expected)
  })
}

test("a dead job that has only copied a child's headers is returned", async (t) => {
  const { open, admin, broker } = await setUp(t)
  const queue = open(KEEPS)
  await queue.add('old', familyOf('old'))
  const { jobs } = await queue.list({ name: 'page' })
  const headers = { '##child': `${messageIdAfter(jobs[0]!.id, 2)}/2`, '##parent': 'doc' }
  await queue.cancel('doc')
  await using producer = new Producer({ nsqd: broker })
  await producer.publish('mail', '"copy"', { headers })
  const died = new Promise((resolve) => queue.on('dead', resolve))
  queue.work(() => Promise.reject(new Error('down')))
  await died
  await queue.pause()
  assert.equal((await admin.returnDeadLetters('mail', 'workers')).count, 1)
})

test('a cancelled parent is not run again without its children', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add({}, { id: 'doc', children: pages(2) })
  await queue.add({}, { id: 'empty', children: [] })
  for (const id of ['doc', 'empty']) await queue.cancel(id)
  await assert.rejects(queue.rerun('doc'), {
    code: 'INVALID_ARGUMENT',
    message: /CHILDREN_CANCELLED.*add it again/,
  })
  assert.equal(await queue.rerun('empty'), 'added')
  assert.deepEqual(
    (await queue.list()).jobs.map(({ id }) => id),
    ['empty'],
  )
})

test("a job that is given a child's id is not taken for that child", async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add({}, { id: 'doc', name: 'merge', children: pages(1) })
  queue.work({
    page: ({ id }) => queue.add({}, { id, name: 'thumbnail' }).then(() => 'text'),
    thumbnail: () => 'picture',
    merge: async (job) => (await job.children()).map(outcomeOf),
  })
  assert.deepEqual(await queue.result('doc'), ['text'])
})

test("resultSchema checks a parent's result, and not those of its children", async (t) => {
  const { open } = await setUp(t)
  const queue = open({ ...KEEPS, resultSchema: z.array(z.string()) })
  for (const id of ['doc', 'wrong']) await queue.add(id, { id, name: 'merge', children: pages(1) })
  queue.work({
    page: () => 'text',
    merge: async (job) => (job.data === 'doc' ? (await job.children()).map(outcomeOf) : 7),
  })
  assert.deepEqual(await queue.result('doc'), ['text'])
  await assert.rejects(queue.result('wrong'), { reason: 'invalid_result' })
})

for (const dying of ['page', 'merge']) {
  test(`a dead ${dying} keeps other jobs' records only while a parent is dead`, async (t) => {
    const { open, broker } = await setUp(t)
    const queue = open({ ...KEEPS, keepFinished: '1m' })
    queue.work(({ name }) => (name === dying ? Promise.reject(new Error('down')) : 'done'))
    await queue.add({}, { id: 'doc', name: 'merge', children: pages(1), allowFailedChildren: true })
    await Promise.allSettled([queue.result('doc')])
    await queue.result((await queue.add({}, { name: 'other' })).id)
    await broker.advance(600_000)
    assert.equal((await queue.counts()).finished, dying === 'merge' ? 2 : 0)
    await queue.drop('doc')
    await broker.advance(600_000)
    assert.equal((await queue.counts()).finished, 0)
  })
}

test('a cancelled child has ended, and a replacement of the parent takes its place', async (t) => {
  const queue = (await setUp(t)).open(KEEPS)
  await queue.add('first', { id: 'doc', name: 'merge', children: pages(5) })
  const second = {
    id: 'doc',
    name: 'merge',
    children: pages(2),
    replace: true,
    allowFailedChildren: true,
  }
  assert.equal((await queue.add('second', second)).status, 'replaced')
  const { jobs } = await queue.list({ name: 'page' })
  assert.equal(jobs.length, 2)
  assert.equal(await queue.cancel(jobs[0]!.id), 'cancelled')
  queue.work({
    page: () => 'done',
    merge: async (job) => [job.data, ...(await job.children()).map(outcomeOf)],
  })
  assert.deepEqual(await queue.result('doc'), ['second', 'cancelled', 'done'])
})

test('emptying the queue discards a parent with its children, and frees its id', async (t) => {
  const { open, admin } = await setUp(t)
  const queue = open(KEEPS)
  await queue.add({}, { id: 'doc', children: pages(3) })
  const counts = await admin.countMessages('mail', 'workers')
  assert.deepEqual([counts.deferred, counts.waitingForChildren], [1, 1])
  assert.equal((await admin.emptyChannel('mail', 'workers')).messages, 4)
  assert.equal((await queue.counts()).waitingForChildren, undefined)
  assert.equal((await queue.add({}, { id: 'doc', children: [] })).status, 'added')
})

test("a child has its own options, and its parent's key", async (t) => {
  const queue = (await setUp(t)).open({ ...KEEPS, fairBy: 'key' })
  const children = [
    { data: 1, delay: '1h' },
    { data: 2, priority: -1, key: 'other' },
  ] as const
  await queue.addBulk([{ data: 0, key: 'ann', children }])
  const { jobs } = await queue.list()
  assert.deepEqual(
    jobs.map(({ state, key, priority }) => [state, key, priority]),
    [
      ['delayed', 'ann', undefined],
      ['waiting', 'other', -1],
      ['delayed', 'ann', undefined],
    ],
  )
})

test('what cannot hold is refused with the reason, and adds nothing', async (t) => {
  const { open } = await setUp(t)
  const children = pages(1)
  await assert.rejects(open().add({}, { children }), /keeps none.*keepResults/)
  const queue = open(KEEPS)
  const refusals = [
    [{ children, delay: '1s' }, /give the delay to the children/],
    [{ children: pages(10_001) }, /up to 10000 jobs/],
    [{ allowFailedChildren: true }, /allowFailedChildren needs children/],
    [{ children, allowFailedChildren: 'yes' }, /true or false/],
    [{ children: [{ data: 1, allowFailedChildren: true }] }, /give it to the parent/],
    [{ children: [1] }, /each job as \{ data, name \}/],
    [{ children: [{ name: 'page' }] }, /data of a child cannot be undefined/],
    [{ children: [{ data: 1, id: 'x' }] }, /nsqd names a child/],
    [{ children: [{ data: 1, children }] }, /next stage/],
    [{ children: [{ data: 1, queueName: 'other' }] }, /in its parent's queue/],
    [{ children: Array.from({ length: 6 }, () => ({ data: 'x'.repeat(9e5) })) }, /max-body-size/],
  ] as const
  for (const [options, reason] of refusals)
    await assert.rejects(queue.add({}, options as never), reason)
  assert.deepEqual((await queue.list()).jobs, [])

  await queue.add({}, { id: 'doc', children })
  await assert.rejects(queue.promote('doc'), {
    code: 'INVALID_ARGUMENT',
    message: /WAITS_FOR_CHILDREN.*0 of 1/,
  })
  await assert.rejects(queue.update('doc', { data: 1 }), /out of its family/)
  const ordered = (await setUp(t)).open({ ...KEEPS, orderBy: 'key' })
  await assert.rejects(ordered.add({}, { key: 'k', children }), /has order_by/)
})

test('each child is checked against the schema of its name', async (t) => {
  const { broker } = await setUp(t)
  // oxlint-disable-next-line unicorn/consistent-function-scoping -- only this test has schemas
  const of = <T>(type: string) =>
    ({
      '~standard': {
        version: 1,
        vendor: 'test',
        types: undefined as { input: T; output: T } | undefined,
        validate: (value: unknown) =>
          typeof value === type ? { value: value as T } : { issues: [{ message: `no ${type}` }] },
      },
    }) as const
  const schemas = { merge: of<string>('string'), page: of<number>('number') }
  await using queue = new NamedQueue('docs', { connection: broker, keepResults: true, schemas })
  await queue.add('doc', { name: 'merge', children: [{ name: 'page', data: 1 }] })
  // @ts-expect-error the data of a page is a number
  const wrong = queue.add('doc', { name: 'merge', children: [{ name: 'page', data: 'one' }] })
  await assert.rejects(wrong, /no number/)
})

test('a job for a test has no children unless it is given some', async () => {
  assert.deepEqual(await createTestJob({ data: 1 }).children(), [])
  assert.equal(createTestJob({ data: 1, parent: 'doc' }).parent, 'doc')
})
