// On one nsqd, each outcome of each call is one request.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'
import { watch } from './proxy.ts'
import { gate } from './set-up.ts'

const LATER = { delay: '1h' }
const STATES = ['waiting', 'delayed', 'running', 'finished', 'dead', 'absent'] as const
/** nsqd also tries this id as a message id. */
const LIKE_A_MESSAGE_ID = '0123456789abcdef'

/** For each call, its result for a job in each of the `STATES`. */
const RESULTS = {
  find: 'waiting delayed running finished dead undefined',
  cancel: 'cancelled cancelled running finished dead not_found',
  promote: 'waiting promoted running finished dead not_found',
  retry: 'waiting delayed running finished retried not_found',
  rerun: 'waiting delayed running added dead not_found',
  drop: 'waiting delayed running finished dropped not_found',
  replace: 'replaced replaced replaced added added added',
  update: 'updated updated running finished dead not_found',
}
const CALLS = Object.keys(RESULTS) as (keyof typeof RESULTS)[]

async function resultOf(queue: Queue, call: keyof typeof RESULTS, id: string): Promise<string> {
  if (call === 'find') return String((await queue.find(id))?.state)
  if (call === 'replace') return (await queue.add('new', { id, replace: true })).status
  return call === 'update' ? queue.update(id, { data: 'new' }) : queue[call](id)
}

/** A queue behind a proxy, with a job `<call> <state>` for each call and state. */
async function setUp(t: TestContext) {
  const closing = gate()
  const queues: Queue[] = []
  t.after(async () => {
    closing.open()
    await Promise.all(queues.map((one) => one.close()))
  })
  const nsqd = await startNsqd(t)
  const proxy = await watch(t, nsqd)
  const direct = new Queue('mail', { connection: nsqd.httpAddress, keepFinished: '1h' })
  const queue = new Queue('mail', { connection: proxy.connection })
  queues.push(direct, queue)
  const add = (state: string, options = {}) =>
    direct.addBulk(CALLS.map((call) => ({ id: `${call} ${state}`, data: state, ...options })))
  const worker = direct.work(
    (job) => (job.data === 'dead' ? job.deadLetter() : job.data === 'running' && closing.opened),
    { concurrency: 20 },
  )
  for (const state of ['running', 'finished', 'dead']) await add(state)
  await until('the jobs have run', async () => {
    const { running, finished, dead } = await direct.counts()
    return [running, finished, dead].every((count) => count === CALLS.length)
  })
  worker.pause()
  await direct.pause()
  await add('waiting')
  await add('delayed', LATER)
  await queue.counts()
  proxy.requests = []
  proxy.connections = 0
  return { queue, proxy }
}

test('each outcome of each call is one request, on a connection that stays open', async (t) => {
  const { queue, proxy } = await setUp(t)
  for (const call of CALLS) {
    const results = RESULTS[call].split(' ')
    const ids = [...STATES.map((state) => `${call} ${state}`), LIKE_A_MESSAGE_ID]
    for (const [i, id] of ids.entries()) {
      const result = results[i] ?? results.at(-1)
      assert.equal(await resultOf(queue, call, id), result, id)
      // The client validates an update, so it reads the job first.
      const ofUpdate = result === 'updated' ? ['find', 'replace'] : ['find']
      assert.deepEqual(proxy.requests.splice(0), call === 'update' ? ofUpdate : [call], id)
    }
    if (call === 'replace') await queue.cancel(LIKE_A_MESSAGE_ID)
    proxy.requests = []
  }
  await queue.counts()
  await queue.recordsSince()
  for (const state of ['pending', 'dead', 'finished'] as const)
    assert.ok((await queue.list({ state })).jobs.length > 0)
  assert.deepEqual(proxy.requests, ['counts', 'counts', 'list', 'list', 'list'])
  assert.equal(proxy.connections, 0)
})

test('a change whose response is lost is repeated, and gets its first result', async (t) => {
  const { queue, proxy } = await setUp(t)
  for (const [call, state, result] of [
    ['cancel', 'waiting', 'cancelled'],
    ['cancel', 'absent', 'not_found'],
    ['promote', 'delayed', 'promoted'],
    ['retry', 'dead', 'retried'],
    ['rerun', 'finished', 'added'],
    ['drop', 'dead', 'dropped'],
    ['replace', 'waiting', 'replaced'],
  ] as const) {
    proxy.losses = 1
    assert.equal(await resultOf(queue, call, `${call} ${state}`), result)
    assert.deepEqual(proxy.requests.splice(0), [call, call])
  }
  proxy.closeConnections()
  assert.equal(await queue.cancel('cancel delayed'), 'cancelled')
})

test('find and cancel tell of both a running job and its waiting replacement', async (t) => {
  const { queue, proxy } = await setUp(t)
  const id = 'cancel running'
  await queue.add('next', { id, replace: 'after' })
  const { state, data, running } = (await queue.find(id))!
  assert.deepEqual([state, data], ['delayed', 'next'])
  assert.deepEqual([running?.state, running?.data], ['running', 'running'])
  assert.equal(await queue.cancel(id), 'running')
  const left = await queue.find(id)
  assert.deepEqual([left?.state, left?.running], ['running', undefined])
  assert.deepEqual(proxy.requests, ['replace', 'find', 'cancel', 'find'])
})

test('simultaneous calls share a request, also across queues, and keep their own results', async (t) => {
  const { queue, proxy } = await setUp(t)
  await using other = new Queue('billing', { connection: { ...proxy.connection } })
  await other.add(1, { id: 'invoice' })
  proxy.requests = []
  const [found, missing, counts, cancelled, tooLate] = await Promise.allSettled([
    other.find('invoice').then((job) => job?.data),
    queue.find('invoice'),
    other.counts().then(({ waiting }) => waiting),
    queue.cancel('cancel waiting'),
    other.add(1, { id: 'late', replace: true, delay: '9000d' }),
  ])
  assert.deepEqual(
    [found, missing, counts, cancelled],
    [1, undefined, 1, 'cancelled'].map((value) => ({ status: 'fulfilled', value })),
  )
  assert.match(String(tooLate.status === 'rejected' && tooLate.reason), /INVALID_DEFER/)
  assert.deepEqual(proxy.requests.toSorted(), ['cancel+replace', 'find+find+counts'])
})
