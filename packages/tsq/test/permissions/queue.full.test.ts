// A Queue with only the permissions that the guide gives it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { PASSWORD, Stage } from './stage.ts'

test("cancel needs no further permission for an id that looks like one of nsqd's", async (t) => {
  const stage = await Stage.start(t)
  const { topic, id: messageId } = await stage.scene()
  const connection = { address: stage.nsqd.httpAddress, authSecret: `queue:${PASSWORD}` }
  await using queue = new Queue(topic, { connection, channel: 'mine' })
  const id = '0123456789abcdef'
  assert.equal(await queue.cancel(id), 'not_found')
  await queue.add(1, { id })
  assert.deepEqual([await queue.cancel(id), await queue.cancel(id)], ['cancelled', 'not_found'])
  // A job that only nsqd's id names is cancelled by that.
  assert.equal(await queue.cancel(messageId), 'cancelled')
})

test('every method of Queue works', async (t) => {
  const stage = await Stage.start(t)
  const connection = { address: stage.nsqd.httpAddress, authSecret: `queue:${PASSWORD}` }
  const schedules = { daily: { every: '1d', data: 'ok' } } as const
  const options = {
    connection,
    channel: 'mine',
    attempts: 1,
    keepResults: true,
    schedules,
  } as const
  await using queue = new Queue<string>('t1', options)
  const reaches = (id: string, state: string) =>
    until(`${id} is ${state}`, async () => (await queue.find(id))?.state === state)
  const methods = Object.entries(Object.getOwnPropertyDescriptors(Queue.prototype))
    .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
    .map(([name]) => [name, t.mock.method(queue, name as 'ready').mock] as const)

  await queue.ready()
  await queue.pause()
  assert.equal(await queue.isPaused(), true)
  await queue.hold('1h')
  await queue.add('fails', { id: 'a', delay: '1h', priority: 1 })
  await queue.addBulk([
    { data: 'fails', id: 'b' },
    { data: 'ok', id: 'c' },
  ])
  assert.equal(await queue.update('a', { data: 'ok' }), 'updated')
  assert.equal(await queue.promote('a'), 'promoted')
  assert.equal(await queue.cancel('c'), 'cancelled')
  assert.equal((await queue.list()).jobs.length, 2)
  await queue.hold(null)
  await queue.resume()
  queue.on('failed', () => undefined).work(({ data }) => assert.equal(data, 'ok'))
  await reaches('b', 'dead')
  assert.equal(await queue.retry('b'), 'retried')
  await reaches('b', 'dead')
  assert.equal(await queue.drop('b'), 'dropped')
  assert.equal(await queue.result('a'), undefined)
  assert.equal((await queue.watch('a').next()).value!.state, 'finished')
  assert.equal(await queue.rerun('a'), 'added')
  assert.equal((await queue.counts()).dead, 0)
  assert.ok(await queue.recordsSince())
  assert.equal(await queue.schedule('s', { every: '1d', data: 'ok' }), 'added')
  assert.equal((await queue.findSchedule('s'))!.id, 's')
  const listed = (await queue.listSchedules()).schedules
  assert.deepEqual(
    Object.fromEntries(listed.map(({ id, declared }) => [id.split('.').at(-1), declared])),
    { daily: true, s: false },
  )
  assert.equal(await queue.unschedule('s'), 'removed')
  await queue.close()
  const untried = methods.filter(([, mock]) => mock.callCount() === 0).map(([name]) => name)
  assert.deepEqual(untried, [])
})

test('a channel that is not a queue cannot be paused', async (t) => {
  const stage = await Stage.start(t)
  const statuses: number[] = []
  for (const path of ['/topic/create', '/channel/create', '/channel/pause']) {
    const line = `POST ${path}?topic=t1&channel=mine`
    statuses.push((await stage.request(`queue:${PASSWORD}`, line)).status)
  }
  assert.deepEqual(statuses, [200, 200, 403])
})
