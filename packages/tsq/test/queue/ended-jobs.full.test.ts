// What happens to a job's id, place and options after a run has ended.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import type { Queue } from '../../src/index.ts'
import { setUp } from './set-up.ts'

const SYNC = { id: 'sync', reuseId: true }
const fail = (): Promise<never> => Promise.reject(new Error('no'))

function reaches(queue: Queue, id: string, state: string): Promise<unknown> {
  return until(`${id} is ${state}`, async () => (await queue.find(id))?.state === state)
}

async function dataIn(queue: Queue, options: Parameters<Queue['list']>[0]): Promise<unknown[]> {
  return (await queue.list(options)).jobs.map(({ data }) => data)
}

test('retry runs only the latest dead job of an id, and never beside a pending one', async (t) => {
  const queue = (await setUp(t)).open({ attempts: 1 })
  queue.work(fail)
  for (const data of [1, 2, 3]) {
    await queue.add(data, SYNC)
    await until('it is dead', async () => (await queue.counts()).dead === data)
  }
  await queue.pause()
  assert.deepEqual([await queue.retry('sync'), await queue.retry('sync')], ['retried', 'waiting'])
  assert.deepEqual([await dataIn(queue, {}), await dataIn(queue, { state: 'dead' })], [[3], [1, 2]])
})

test('a dropped job is unknown and its id is free, unless a later job has used it', async (t) => {
  const { admin, open } = await setUp(t)
  const queue = open({ attempts: 1 })
  queue.work(({ data }) => assert.ok(data))
  for (const id of ['a', 'retried', 'by message id', 'sync']) await queue.add(false, { id })
  await until('they are dead', async () => (await queue.counts()).dead === 4)
  await queue.retry('retried')
  await queue.add(true, SYNC)
  await reaches(queue, 'sync', 'finished')
  await until('it is dead again', async () => (await queue.counts()).dead === 4)
  const { id: messageId } = await admin.findMessage('mail', { publishId: 'by message id' })
  for (const id of ['a', 'retried', messageId!, 'sync'])
    assert.equal(await queue.drop(id), 'dropped')
  for (const id of ['a', 'retried', 'by message id']) {
    assert.equal(await queue.find(id), undefined, id)
    assert.equal((await queue.add(true, { id })).status, 'added', id)
  }
  assert.equal((await queue.add(true, { id: 'sync' })).status, 'duplicate')
})

for (const event of ['completed', 'failed'] as const) {
  test(`a listener for ${event} can use the id of its job again`, async (t) => {
    const queue = (await setUp(t)).open({ attempts: 1 })
    const adds: Promise<{ status: string }>[] = []
    queue.on(event, () => void (adds.length < 3 && adds.push(queue.add(0, SYNC))))
    queue.work(event === 'failed' ? fail : () => {})
    await queue.add(0, SYNC)
    await until('it has run three times', () => adds.length === 3)
    for (const add of adds) assert.equal((await add).status, 'added')
  })
}

test('a job that holds the queue stays ahead of the backlog', async (t) => {
  for (const priority of [0, 10]) {
    const { broker, open } = await setUp(t)
    const queue = open()
    await queue.addBulk([1, 2, 3].map((data) => ({ data, priority })))
    const seen: unknown[] = []
    queue.work(({ data, holdQueue }) => seen.push(data) <= 2 && holdQueue('1m'))
    await broker.advance(59_500)
    assert.deepEqual([seen, (await queue.counts()).waiting], [[1], 3])
    await broker.advance(120_000)
    assert.deepEqual(seen, [1, 1, 1, 2, 3])
  }
})

test("a queue's retry takes a fixed delay or 0, as a job's does", async (t) => {
  const { open, settings } = await setUp(t)
  for (const [retry, setting] of [
    [5_000, '5s..5s'],
    ['1m', '1m..1m'],
    [0, 'off'],
    ['0s', 'off'],
  ]) {
    await open({ retry }).ready()
    assert.equal((await settings())['retry'], setting)
  }
})

test('jobs are listed by a boolean or null, with their priority', async (t) => {
  const queue = (await setUp(t)).open()
  const values = [true, false, null, 'true', 0]
  await queue.addBulk(values.map((paid) => ({ data: { paid }, priority: -2 })))
  for (const [text, ...found] of [
    ['true', true, 'true'],
    ['"true"', 'true'],
    ['false', false],
    ['null', null],
    ['0', 0],
  ] as const)
    assert.deepEqual(
      await dataIn(queue, { where: `json:/paid=${text}` }),
      found.map((paid) => ({ paid })),
    )
  assert.equal((await queue.list()).jobs[0]!.priority, -2)
})

test('an emptied job is not found and can be added again, unless it has run or is running', async (t) => {
  const { admin, open } = await setUp(t)
  const queue = open({ closeTimeoutMs: 0 })
  const ids = ['done', 'running', 'waiting']
  const jobs = ids.map((id) => ({ id, data: id }))
  await queue.addBulk(jobs)
  let end!: () => void
  queue.work(({ id }) => id === 'running' && new Promise<void>((resolve) => (end = resolve)))
  await reaches(queue, 'running', 'running')
  await queue.pause()
  await admin.emptyChannel('mail', 'workers')
  assert.equal(await queue.find('waiting'), undefined)
  assert.equal((await queue.counts()).waiting, 0)
  const statuses = (await queue.addBulk(jobs)).map(({ status }) => status)
  assert.deepEqual(statuses, ['duplicate', 'duplicate', 'added'])
  end()
})

test('pending and dead jobs are listed by name', async (t) => {
  const queue = (await setUp(t)).open({ attempts: 1 })
  const names = ['mail', 'mail2', 'é "x" \\ 😀', '7']
  await queue.addBulk([{ data: 0 }, ...names.map((name) => ({ name, id: name, data: 0 }))])
  for (const state of ['pending', 'dead'] as const) {
    for (const name of names) {
      const { jobs } = await queue.list({ state, name })
      assert.deepEqual(
        jobs.map(({ id }) => id),
        [name],
      )
    }
    assert.deepEqual((await queue.list({ state, name: 'mail', where: 'json:/a=1' })).jobs, [])
    if (state === 'pending') queue.work(() => Promise.reject(new Error('no')))
    await until('all are dead', async () => (await queue.counts()).dead === 5)
  }
  await assert.rejects(queue.list({ name: '' }), /name must be/)
})

test('a finished job is reported as completed only if its handler has resolved', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 1, keepDead: { count: 1 } })
  queue.work(({ id }) => id === 'good' || fail())
  const ids = ['good', 'evicted', 'kept']
  await queue.addBulk(ids.map((id) => ({ id, data: 0 })))
  await reaches(queue, 'kept', 'dead')
  await broker.advance(5_000)
  const jobs = await Promise.all(ids.map((id) => queue.find(id)))
  assert.deepEqual(
    jobs.map((job) => [job?.state, job?.outcome]),
    [
      ['finished', 'completed'],
      ['finished_or_removed', 'unknown'],
      ['dead', undefined],
    ],
  )
  for (const method of ['cancel', 'promote', 'retry', 'drop'] as const) {
    const results = [await queue[method]('good'), await queue[method]('evicted')]
    assert.deepEqual(results, ['finished', 'finished_or_removed'], method)
  }
})

for (const [how, settings] of Object.entries({
  expired: { ttl: '1s' },
  'discarded by a limit': { max_depth: 1, when_full: 'drop_oldest' },
})) {
  test(`a job that has never run is not finished for any call: ${how}`, async (t) => {
    const { broker, open, admin } = await setUp(t)
    const queue = open({ settings })
    await queue.add(0, { id: 'never' })
    await broker.advance(5_000)
    await queue.add(0, { id: 'good' })
    const runs: string[] = []
    queue.work(({ id }) => runs.push(id))
    await reaches(queue, 'good', 'finished')
    const { channels } = await admin.findMessage('mail', { publishId: 'never' })
    const answers = [
      (await queue.find('never'))?.state,
      (await queue.watch('never').next()).value?.state,
      await queue.cancel('never'),
      await queue.cancel('never', { running: true }),
      await queue.update('never', { data: 1 }),
      await queue.rerun('never'),
      channels[0]?.state,
    ]
    assert.deepEqual([new Set(answers), runs], [new Set(['finished_or_removed']), ['good']])
  })
}

test('the watcher of a job that is emptied away is not told that it has finished', async (t) => {
  const { open, admin } = await setUp(t)
  const queue = open({ keepFinished: '1h' })
  await queue.add(0, { id: 'never' })
  const states: string[] = []
  for await (const { state } of queue.watch('never'))
    if (states.push(state) === 1) await admin.emptyChannel('mail', 'workers')
  assert.deepEqual(states, ['waiting', 'finished_or_removed'])
})

for (const leases of [true, false]) {
  test(`a job is finished once its second retry from the dead has succeeded, with leases: ${leases}`, async (t) => {
    const { open, admin } = await setUp(t)
    const queue = open({ attempts: 1, leases })
    let runs = 0
    queue.work(() => ++runs === 3 || fail())
    await queue.add(0, { id: 'a' })
    await reaches(queue, 'a', 'dead')
    await queue.retry('a')
    await reaches(queue, 'a', 'dead')
    await until(
      'it is returned',
      async () => (await admin.returnDeadLetters('mail', 'workers')).count === 1,
    )
    await reaches(queue, 'a', 'finished')
  })
}

test('a discarded job does not get the outcome of an earlier job with its id', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ attempts: 1, keepDead: { count: 0 } })
  queue.work(({ data }) => data === 'good' || fail())
  for (const [data, outcome] of [
    ['good', 'completed'],
    ['bad', 'unknown'],
  ]) {
    await queue.add(data, { id: 'sync', reuseId: true })
    await broker.advance(5_000)
    assert.equal((await queue.find('sync'))?.outcome, outcome)
  }
})

test('a job that waits for a retry shows the error of its last attempt', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ retry: '1m', settings: { retry_jitter: 0 } })
  const worker = queue.work(({ attempts, message }) => {
    if (attempts < 3) throw new Error(`refused ${attempts}`)
    if (attempts === 3) message.requeue(60_000)
  })
  const shown = async () => {
    const [found, { jobs }] = [await queue.find('a'), await queue.list()]
    assert.equal(jobs[0]?.error, found?.error)
    return [found?.state, found?.error?.replace('Error: ', '')]
  }
  await queue.add(0, { id: 'a' })
  await broker.advance(1_000)
  assert.deepEqual(await shown(), ['delayed', 'refused 1'])
  worker.pause()
  await broker.advance(60_000)
  assert.deepEqual(await shown(), ['waiting', 'refused 1'])
  worker.resume()
  await broker.advance(1_000)
  assert.deepEqual(await shown(), ['delayed', 'refused 2'])
  await broker.advance(60_000)
  assert.deepEqual(await shown(), ['delayed', undefined])
  await broker.advance(60_000)
  assert.deepEqual(await shown(), ['finished', undefined])
})
