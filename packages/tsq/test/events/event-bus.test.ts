import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { until } from '@tsq/testing'
import { z } from 'zod'

import { Admin, EventBus, openBroker, Producer, Queue } from '../../src/index.ts'

const DAY_MS = 86_400_000

async function open(t: TestContext) {
  const broker = await openBroker({ inMemory: true })
  const bus = new EventBus({ connection: broker })
  const warnings: string[] = []
  const failures: string[] = []
  bus.on('warning', (text) => warnings.push(text))
  bus.on('failed', (error) => failures.push(error.message))
  t.after(async () => {
    await bus.close()
    await broker.close()
  })
  return { broker, bus, admin: new Admin({ nsqd: broker }), warnings, failures }
}

test("without settings, a failing event gets a queue's retries and becomes a dead letter", async (t) => {
  const { broker, bus, admin, warnings, failures } = await open(t)
  bus.consume('shop', 'mail', () => Promise.reject(new Error('bounced')))
  await bus.publish('shop', { order: 7 })
  await broker.advance(7_000)
  assert.equal(failures.length, 1)
  await broker.advance(3_600_000)
  assert.deepEqual(failures, Array(5).fill('bounced'))
  assert.equal((await admin.countMessages('shop', 'mail')).dead, 1)
  assert.deepEqual(warnings, [])
  assert.deepEqual((await admin.topicSettings('shop')).nodes[0]!.own, {})
})

for (const isFirst of [true, false]) {
  test(`the topic's settings win over the defaults, set ${isFirst ? 'before' : 'after'} them`, async (t) => {
    const { broker, bus, admin, warnings, failures } = await open(t)
    const set = () => admin.setTopicSettings('shop', { max_attempts: 2, retry: '1s..1s' })
    if (isFirst) await set()
    bus.consume('shop', 'mail', () => Promise.reject(new Error('bounced')))
    await bus.ready()
    if (!isFirst) await set()
    await bus.publish('shop', 'text')
    await broker.advance(2_000)
    assert.equal(failures.length, 2)
    await broker.advance(3_600_000)
    assert.deepEqual([failures.length, warnings], [2, []])
  })
}

test('an id that the topic ignores gets one warning', async (t) => {
  const { bus, admin, warnings } = await open(t)
  await admin.setTopicSettings('used', { dedupe_by: 'json:/id' })
  await admin.createChannel('used', 'c')
  await admin.setChannelSettings('used', 'c', { order_by: 'key' })
  await admin.setTopicSettings('bodies', { dedupe_by: 'body', fair_by: 'key' })
  await admin.setTopicSettings('all', { dedupe_by: 'off', order_by: 'key' })
  for (const topic of ['used', 'bodies', 'bodies', 'all'])
    await bus.publish(topic, {}, { id: 1, key: 7 })
  await bus.publish('plain', {})
  assert.deepEqual(
    warnings.map((text) => text.split(';')[0]),
    [
      'the option id prevents no duplicate, because topic bodies has dedupe_by=body',
      'the option id prevents no duplicate, because topic all has dedupe_by=off',
    ],
  )
})

test('a schema validates both ends, and from gives a new channel the past', async (t) => {
  const { bus, admin } = await open(t)
  await admin.setTopicSettings('shop', { retain_for: '1d' })
  await admin.createChannel('shop', 'first')
  const shop = { topic: 'shop', schema: z.object({ order: z.number() }) }
  await assert.rejects(bus.publish(shop, { order: '7' } as never), { name: 'ValidationError' })
  await bus.publish(shop, { order: 7 }, { headers: { source: 'web' } })
  const seen: unknown[] = []
  bus.consume(shop, 'late', ({ data, userHeaders }) => void seen.push(data.order, userHeaders), {
    from: 'beginning',
  })
  await until('the event', () => seen.length > 0)
  assert.deepEqual(seen, [7, { source: 'web' }])
})

test('close() waits for a running handler, which can still publish', async (t) => {
  const { bus, admin } = await open(t)
  let release: (() => void) | undefined
  bus.consume('shop', 'mail', async () => {
    await new Promise<void>((resolve) => (release = resolve))
    await bus.publish('sent', {})
  })
  await bus.publish('shop', {})
  await until('the handler', () => release !== undefined)
  const closed = bus.close()
  release!()
  await closed
  const { topics } = await admin.listTopics()
  assert.deepEqual(
    topics.map(({ name, depth }) => `${name} ${depth}`),
    ['sent 1', 'shop 0'],
  )
  await assert.rejects(bus.publish('shop', {}), { name: 'ClosedError' })
})

test('events without an id have distinct publish ids, so no follow-up is lost', async (t) => {
  const { broker, bus, admin, warnings } = await open(t)
  await admin.setTopicSettings('audits', { dedupe_by: 'id' })
  await admin.createChannel('audits', 'c')
  bus.consume('shop', 'audit', ({ publishId }) =>
    bus.publish('audits', 'passed', { id: `audited-${publishId}` }),
  )
  await bus.ready()
  await using producer = new Producer({ nsqd: broker })
  for (const body of ['a', 'b', 'c']) await producer.publish('shop', body)
  await broker.advance(1_000)
  assert.equal((await admin.countMessages('audits', 'c')).waiting, 3)
  assert.deepEqual(warnings, [])
})

test('a handler that misses an id or a key of the body gets one warning', async (t) => {
  const { broker, bus, admin, warnings } = await open(t)
  await admin.setTopicSettings('shop', { dedupe_by: 'json:/id', order_by: 'json:/order' })
  const seen: unknown[] = []
  bus.consume('shop', 'body', (message) => message.json())
  bus.consume('shop', 'audit', ({ publishId, key }) => seen.push([publishId, key]))
  await bus.publish('shop', {}, { id: 'e1', key: 7 })
  await broker.advance(1_000)
  assert.deepEqual([seen, warnings], [[['e1', '7']], []])
  for (const id of ['e2', 'e3']) await bus.publish('shop', { id, order: 7 })
  await broker.advance(1_000)
  assert.equal(warnings.length, 2)
  assert.match(warnings[0]!, /^message.publishId .* shop\/audit .* json:\/id .*message.json\(\)/)
  assert.match(warnings[1]!, /^message.key .* json:\/order /)
})

test('an event can wait for days before its next run', async (t) => {
  const { broker, bus } = await open(t)
  const errors: Error[] = []
  bus.on('error', (error) => errors.push(error))
  let runs = 0
  bus.consume('shop', 'mail', (message) => {
    if (++runs === 1) message.requeue(3 * DAY_MS)
  })
  await bus.publish('shop', { order: 7 })
  await broker.advance(3 * DAY_MS - 1_000)
  assert.equal(runs, 1)
  await broker.advance(2_000)
  assert.deepEqual([runs, errors], [2, []])
})

test('a number that JSON cannot carry is refused wherever a value becomes JSON', async (t) => {
  const { broker, bus, admin } = await open(t)
  await using queue = new Queue('sums', { connection: broker, keepResults: true })
  await using producer = new Producer({ nsqd: broker })
  const values = [NaN, { lines: [{ total: -Infinity }] }, { toJSON: () => [Infinity] }]
  for (const data of values) {
    const refusal = /is (NaN|-?Infinity), which becomes null/
    await assert.rejects(bus.publish('shop', data), refusal)
    await assert.rejects(producer.publishJson('shop', data), refusal)
    await assert.rejects(queue.add(data), refusal)
    await assert.rejects(queue.schedule('daily', { every: '1d', data }), refusal)
    const schedule = { topic: 'shop', every: '1d', body: [data] }
    await assert.rejects(admin.setSchedule('daily', schedule), refusal)
  }
  await bus.publish('shop', { total: null, text: 'NaN', at: new Date(0) })

  queue.on('error', () => {})
  let progressError: unknown
  queue.work(async (job) => {
    try {
      await job.updateProgress({ share: NaN })
    } catch (error) {
      progressError = error
    }
    return { mean: NaN }
  })
  const { id } = await queue.add({})
  await assert.rejects(queue.result(id), /"mean" is NaN/)
  assert.match(String(progressError), /"share" is NaN/)
})

test('a key is refused until the topic or a channel has a use for it', async (t) => {
  const { bus, admin } = await open(t)
  const publishes = [{ key: 7 }, {}, { key: 8 }].map((options) => bus.publish('shop', {}, options))
  const outcomes = await Promise.allSettled(publishes)
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ['rejected', 'fulfilled', 'rejected'],
  )
  await assert.rejects(publishes[0]!, /the key orders nothing.*tsq topic set shop order_by=key/)
  await admin.setTopicSettings('shop', { order_by: 'key' })
  await bus.publish('shop', {}, { key: 7 })
  // An operator who turns the order off does not stop the publishers.
  await admin.setTopicSettings('shop', { order_by: 'off' })
  await bus.publish('shop', {}, { key: 7 })
})
