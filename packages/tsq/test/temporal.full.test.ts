// What the values of Temporal mean. `guesses/temporal.full.test.ts` tests that every option takes them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin, Consumer, openBroker, Outbox, Producer, Queue } from '../src/index.ts'
import { Memberlist } from '../src/memberlist.ts'

const duration = (text: string): Temporal.Duration => Temporal.Duration.from(text)
const FUTURE = Temporal.Now.instant().add({ hours: 48 }).round('second')

test('a job is due after a duration, or at an instant', async () => {
  await using broker = await openBroker({ inMemory: true })
  await using queue = new Queue('mail', { connection: broker })
  const dueOf = async (id: string): Promise<number> => (await queue.find(id))!.due!.getTime()
  await queue.add({}, { id: 'instant', delay: FUTURE })
  await queue.addBulk([{ data: {}, id: 'zoned', delay: FUTURE.toZonedDateTimeISO('Asia/Tokyo') }])
  await queue.add({}, { id: 'text', delay: '8d1h' })
  await queue.add({}, { id: 'duration', delay: duration('P1W1DT1H') })
  await queue.add({}, { id: 'past', delay: duration('-PT1H') })
  assert.ok(Math.abs((await dueOf('instant')) - FUTURE.epochMilliseconds) < 1_000)
  assert.equal(await dueOf('zoned'), await dueOf('instant'))
  assert.ok(Math.abs((await dueOf('duration')) - (await dueOf('text'))) < 1_000)
  assert.equal((await queue.find('past'))?.state, 'waiting')
})

test('a handler postpones its job by a duration', async () => {
  await using broker = await openBroker({ inMemory: true })
  await using queue = new Queue('mail', { connection: broker })
  let runs = 0
  queue.work((job) => void (++runs === 1 && job.postpone(duration('PT10M'))))
  await queue.add({})
  await broker.advance(duration('PT9M'))
  assert.equal(runs, 1)
  await broker.advance(duration('PT2M'))
  assert.equal(runs, 2)
})

test('a publish and a requeue wait for their durations', async () => {
  await using broker = await openBroker({ inMemory: true })
  await using producer = new Producer({ nsqd: broker })
  await using consumer = new Consumer({ nsqd: broker, topic: 'orders', channel: 'c' })
  let runs = 0
  consumer.run((message) => {
    if (++runs === 1) message.requeue(duration('PT10M'), { backoff: false })
  })
  await consumer.ready()
  await producer.publish('orders', 'a', { delayMs: duration('PT10M') })
  for (const [minutes, expected] of [
    [9, 0],
    [2, 1],
    [8, 1],
    [2, 2],
  ] as const) {
    await broker.advance(Temporal.Duration.from({ minutes }))
    assert.equal(runs, expected)
  }
})

test('settings and schedules are stored as their text would be', async () => {
  await using broker = await openBroker({
    inMemory: true,
    topics: [{ match: 'mail', retain_for: duration('PT5M') }],
    schedules: [{ name: 'tick', topic: 'ticks', body: '{}', every: duration('PT2H') }],
  })
  await using queue = new Queue('mail', {
    connection: broker,
    retry: duration('PT0.03S'),
    keepDead: { for: duration('P2W') },
    keepFinished: duration('P3D'),
    settings: { ttl: duration('PT90M') },
  })
  await queue.ready()
  using admin = new Admin({ nsqd: broker })
  await admin.setChannelSettings('mail', 'workers', {
    hold_until: FUTURE.toZonedDateTimeISO('Asia/Tokyo'),
  })
  const { settings } = (await admin.channelSettings('mail', 'workers')).nodes[0]!
  assert.deepEqual(
    ['retry', 'keep_dead_for', 'keep_finished', 'ttl'].map((name) => settings[name]),
    ['30ms..30ms', '14d', '3d', '90m'],
  )
  assert.equal(Date.parse(settings['hold_until']!), FUTURE.epochMilliseconds)
  assert.equal((await admin.topicSettings('mail')).nodes[0]!.settings['retain_for'], '5m')
  assert.equal((await admin.schedule('tick')).every, '2h')
})

test('a position is a duration ago, or an instant', async () => {
  await using broker = await openBroker({
    inMemory: true,
    topics: [{ match: '*', retain_for: '1d' }],
  })
  await using producer = new Producer({ nsqd: broker })
  using admin = new Admin({ nsqd: broker })
  await admin.createChannel('orders', 'c')
  const start = Temporal.Now.instant()
  for (const body of ['a', 'b', 'c']) {
    await producer.publish('orders', body)
    await broker.advance(duration('PT1H'))
  }
  const options = { dryRun: true, keepUnread: false }
  assert.equal((await admin.seek('orders', 'c', duration('PT90M'), options)).messages, 1)
  assert.equal((await admin.seek('orders', 'c', start.add({ minutes: 30 }), options)).messages, 2)
})

test('a part of a millisecond is rounded up, and the options are not changed', async () => {
  const options = Object.freeze({ delayMs: duration('PT1.000000001S') })
  const delays: unknown[] = []
  const query = (_text: string, values?: unknown[]): Promise<{ rows: never[] }> => {
    delays.push(values?.at(-1))
    return Promise.resolve({ rows: [] })
  }
  await new Outbox().publish({ query }, 'orders', 'a', options)
  assert.deepEqual(delays, [1_001])
})

test('the data of a job is not converted', async () => {
  await using broker = await openBroker({ inMemory: true })
  await using queue = new Queue('mail', { connection: broker })
  await queue.schedule('one', { every: duration('PT1H'), data: { waitMs: duration('P1M') } })
  assert.deepEqual((await queue.findSchedule('one'))?.options.data, { waitMs: 'P1M' })
})

test('memberlist counts a week as seven days, and names a timeout that it refuses', async () => {
  await assert.rejects(
    Memberlist.create({ tcpTimeoutMs: duration('P1W') }),
    /604800000 is not an integer from 1/,
  )
  await using member = await Memberlist.create({ bind: { address: '127.0.0.1', port: 0 } })
  await assert.rejects(member.leave({ timeoutMs: duration('P1Y') }), /invalid timeoutMs: months/)
  await member.leave({ timeoutMs: duration('PT1S') })
})
