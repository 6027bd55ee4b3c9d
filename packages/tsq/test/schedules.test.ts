import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { TempFolder, until } from '@tsq/testing'

import { Admin, Consumer, openBroker } from '../src/index.ts'
import { openFixture } from './client/fixture.ts'
import { startNsqd } from './support/tsq.ts'

const INTERVAL_MS = 600_000
const YEARLY = { topic: 'reports', cron: '@yearly', body: { kind: 'yearly' } }

test('advancing an in-memory broker runs its schedules', async () => {
  const schedules = [{ name: 'poll', topic: 'reports', every: '10m', body: '{{due_ms}}' }]
  await using broker = await openBroker({ inMemory: true, schedules })
  using admin = new Admin({ nsqd: broker })
  const { next } = await admin.schedule('poll')
  const consumer = new Consumer({ nsqd: broker, topic: 'reports', channel: 'workers' })
  const times: string[] = []
  consumer.run((message) => void times.push(new Date(Number(message.text())).toISOString()))
  await broker.advance(Date.parse(next[2]!) - Date.now() + INTERVAL_MS / 2)
  await consumer.close()
  assert.deepEqual(times, next.slice(0, 3))
})

test('a data path keeps the schedules of an embedded broker, also for nsqd', async () => {
  using folder = new TempFolder('schedules')
  const broker = await openBroker({ dataPath: folder.path })
  await new Admin({ nsqd: broker }).setSchedule('job', YEARLY)
  await broker.close()
  const local = '127.0.0.1:0'
  await using nsqd = await Nsqd.start({
    dataPath: folder.path,
    tcpAddress: local,
    httpAddress: local,
  })
  using admin = new Admin({ nsqd: nsqd.httpAddress })
  assert.equal((await admin.schedule('job')).body, '{"kind":"yearly"}')
})

test('without replication a schedule lives on one node, and a second copy is reported', async (t) => {
  const nodes = [await startNsqd(t), await startNsqd(t)]
  const addresses = nodes.map(({ httpAddress }) => httpAddress)
  using admin = new Admin({ nsqd: addresses })
  const results = await Promise.all(
    Array.from({ length: 10 }, () => admin.setSchedule('job', YEARLY)),
  )
  assert.equal(results.filter(({ changed }) => changed).length, 1)
  const { schedules, warnings } = await admin.listSchedules()
  assert.deepEqual([schedules.map(({ owner }) => owner), warnings], [[results[0]!.owner], []])

  using other = new Admin({ nsqd: addresses.find((address) => address !== results[0]!.owner)! })
  await other.setSchedule('job', YEARLY)
  assert.match((await admin.listSchedules()).warnings.join(), /each publishes its own message/)
  assert.equal((await admin.deleteSchedule('job')).nodes.length, 2)
  await assert.rejects(admin.runSchedule('job'), { code: 'SCHEDULE_NOT_FOUND' })

  // The stopped node may have it.
  await nodes[1]!.close()
  await assert.rejects(admin.setSchedule('job', YEARLY), { code: 'UNREACHABLE' })
})

test('Admin refuses an invalid definition', async () => {
  await using broker = await openBroker({ inMemory: true })
  using admin = new Admin({ nsqd: broker })
  for (const [given, message] of [
    [{ timezone: 'UTC' }, /unknown field "timezone"/],
    [{ topic: undefined }, /invalid topic/],
    [{ body: undefined }, /body is missing/],
    [{ zone: 'Berlin' }, /invalid zone "Berlin"/],
  ] as const) {
    const setting = admin.setSchedule('job', { ...YEARLY, ...given } as never)
    await assert.rejects(setting, { code: 'INVALID_ARGUMENT', message })
  }
})

test('runs with a key do not overlap on a channel with order_by=key', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', order_by: 'key' }] })
  const set = { topic: 'orders', every: '1s', body: '{{due_ms}}', key: 'nightly' }
  assert.equal((await fixture.admin.setSchedule('s', set)).key, 'nightly')
  await fixture.broker.advance(3_000)
  const seen: string[] = []
  const consumer = fixture.consumer({ maxInFlight: 3, headers: true })
  consumer.run(async ({ key }) => {
    await new Promise(setImmediate)
    seen.push(`${key} ${consumer.stats.messagesInFlight}`)
  })
  await until('three runs', () => seen.length >= 3)
  assert.deepEqual(new Set(seen), new Set(['nightly 1']))
})

test('Admin passes on the warnings about a schedule', async () => {
  await using fixture = await openFixture()
  const { admin } = fixture
  const set = await admin.setSchedule('s', { topic: 't', cron: '0 0 1-7 * */7', body: 'x' })
  for (const { warnings } of [set, await admin.listSchedules(), await admin.schedule('s')]) {
    assert.match(warnings.join(), /^schedule s: .*Vixie/)
  }
})
