import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'

import { recordTopicName } from '../../src/base/dead-letter-names.ts'
import { coverageOf } from '../../src/finished/records.ts'
import { resolvePublishId } from '../../src/peek/publish-id.ts'
import { keepFinished } from '../../src/settings/values/keep-finished.ts'
import { addFamily } from '../families/support.ts'
import { FiniteDisk } from '../full-disk/finite-disk.ts'
import { ManualBroker } from '../support/manual-broker.ts'
import { withSettings } from '../support/memory-broker.ts'
import { C, DEAD, findIn, RECORDS, recordsIn } from './reading.ts'

const KIB = 1024
const ON = { keep_finished: '1h' }
const IDS = { dedupe_by: 'id', dedupe_for: '1s', track_ids: true }

const canonical = (raw: unknown): unknown => {
  const value = keepFinished.read(raw, { maxReqTimeoutMs: undefined })
  return value && keepFinished.write(value)
}

test('the setting takes a duration, a count or both', () => {
  assert.deepEqual(['7d', 50, '50', '50, 168h', 0, 'no'].map(canonical), [
    '7d',
    50,
    50,
    '7d,50',
    'off',
    'off',
  ])
  for (const raw of ['', 'yes', '1ms', '7d,0', '7d,1d', '7d,', '100,000', 1.5, -1, 1e8, {}])
    assert.equal(canonical(raw), undefined, JSON.stringify(raw))
})

test('each durable channel has a topic of its own for its records', () => {
  assert.notEqual(recordTopicName('a.b', 'c'), recordTopicName('a', 'b.c'))
  assert.equal(recordTopicName('t'.repeat(64), 'c')?.length, 64)
  assert.deepEqual(
    [recordTopicName('t', 'c#ephemeral'), recordTopicName(RECORDS, 'kept')],
    [undefined, undefined],
  )
})

test('a record keeps any headers and body, except for headers that pose as its own', () => {
  const broker = withSettings(ON)
  const consumer = broker.consume()
  broker.pub('x'.repeat(100 * KIB))
  for (const json of ['{ } ', '{"a":{} }\n', '{"##finished_by":"me","a":"{"}']) {
    const message = withHeaders(Buffer.from(json), Buffer.from('y'))
    broker.t.intake.publishWithHeaders(message, 0, message.length, 0)
  }
  broker.run()
  const bodies = consumer.finishAll()
  const records = recordsIn(broker)
  assert.deepEqual(
    records.map(({ headers }) => headers['a']),
    ['{', {}, undefined, undefined],
  )
  assert.equal(records[0]!.headers['##finished_by'], undefined)
  const reader = broker.subscribe(RECORDS, 'kept')
  broker.run()
  assert.deepEqual(reader.takeBodies(), bodies)
})

test('a message that a client has probably given up is not recorded as completed', () => {
  const broker = withSettings(ON)
  const consumer = broker.consume('c', { mayDiscard: true })
  broker.pub('x')
  for (let attempt = 1; attempt <= 5; attempt++) {
    consumer.requeue(consumer.newest, 0)
    broker.run()
  }
  consumer.finish(consumer.newest)
  assert.equal(recordsIn(broker)[0]!.ending, 'unknown')
})

for (const order of ['off', 'key']) {
  test(`a backlog that expires without a consumer is recorded whole, with order_by=${order}`, () => {
    const broker = withSettings({ ...ON, ttl: '1s', order_by: order })
    broker.consume('c', { readyCount: 0 })
    broker.mpub(Array.from({ length: 10_000 }, (_, i) => `${i}`))
    broker.pass(61_000)
    assert.equal(coverageOf(broker, broker.t, C)!.count, 10_000)
  })
}

test('records still expire after their channel is deleted and nsqd has restarted', async () => {
  let broker = withSettings({ keep_finished: '5m' })
  const consumer = broker.consume()
  broker.pub('x')
  consumer.finishAll()
  broker.run()
  broker.t.deleteChannel(C)
  broker = await broker.reopen()
  broker.pass(240_000)
  assert.equal(recordsIn(broker).length, 1)
  broker.pass(180_000)
  assert.equal(recordsIn(broker).length, 0)
})

test('a kill does not record a replacement twice', () => {
  const broker = withSettings({ ...ON, ...IDS })
  broker.channel('t', 'c')
  for (const name of ['old', 'new']) {
    broker.publish('t', name, 0, { '##id': 'a', '##replace': name })
    broker.run()
  }
  assert.deepEqual(
    recordsIn(broker.afterKill()).map(({ name, ending }) => [name, ending]),
    [['old', 'replaced']],
  )
})

test('a rerun holds its id after a restart, unlike other messages for one channel', async () => {
  const broker = withSettings({ ...ON, ...IDS, dedupe_for: '1h' })
  broker.channel('t', 'c')
  for (const json of ['{"##id":"a","##repeat":"rerun"}', '{"##id":"b"}'])
    broker.t.intake.publishFor(C, withHeaders(Buffer.from(json), Buffer.from('x')), true)
  const consumer = broker.consume()
  broker.run()
  consumer.finishAll()
  assert.equal(resolvePublishId(broker.t, 'a').length, 1)
  const { t: topic } = await broker.reopen()
  assert.deepEqual(
    ['a', 'b'].map((id) => resolvePublishId(topic, id).length),
    [1, 0],
  )
})

test('a full disk gives up the oldest records before history or publishes, and says so', () => {
  const topics = [
    { match: 't', ...ON },
    { match: 'events', retain_for: '1d' },
  ]
  const broker = new ManualBroker(new FiniteDisk(1024 * KIB), { topics, maxBytesPerFile: 32 * KIB })
  const consumers = topics.map(({ match }) => broker.subscribe(match, 'c'))
  for (let i = 0; i < 400; i++) {
    assert.equal(
      broker.publishAndRun(i < 20 ? 'events' : 't', `${i}`.padEnd(4 * KIB)),
      'acknowledged',
    )
    for (const consumer of consumers) consumer.finishAll()
    broker.pass(200)
  }
  assert.equal(broker.topic('events').log.firstSequence, 1)
  const names = recordsIn(broker).map(({ name }) => Number(name))
  assert.ok(names.length > 100 && names.length < 380, `${names.length} records`)
  assert.deepEqual(
    names,
    names.map((_, i) => 399 - i),
  )
  assert.match(broker.notes.join(), /the disk is full, so the records .* are deleted early/)
})

test('a backlog that fills the disk costs other records, but none of a channel with results', () => {
  const topics = [
    { match: 't', keep_results: true },
    { match: 'plain', ...ON },
  ]
  const broker = new ManualBroker(new FiniteDisk(1024 * KIB), { topics, maxBytesPerFile: 32 * KIB })
  for (const { match } of topics) {
    const consumer = broker.subscribe(match, 'c')
    for (let i = 0; i < 20; i++) broker.publishAndRun(match, `${i}`.padEnd(4 * KIB))
    consumer.finishAll()
    broker.pass(2_000)
  }
  broker.channel('clicks', 'forgotten')
  const fill = (): void => {
    for (let i = 0; i < 400; i++) {
      broker.publishAndRun('clicks', 'x'.repeat(4 * KIB))
      broker.pass(200)
    }
  }
  assert.throws(fill, /ENOSPC/)
  broker.pass(10_000)
  const counts = topics.map(({ match }) => coverageOf(broker, broker.topic(match), C)!.count)
  assert.deepEqual(counts, [20, 0])
})

test('a job that ends while publishes are refused still gets its record if its channel keeps results', () => {
  const topics = [
    { match: 't', keep_results: true },
    { match: 'plain', ...ON },
  ]
  const broker = new ManualBroker(new FiniteDisk(8192 * KIB), {
    topics,
    maxBytesPerFile: 128 * KIB,
  })
  const consumers = topics.map(({ match }) => broker.subscribe(match, 'c'))
  for (const { match } of topics) broker.publishAndRun(match, 'running')
  broker.channel('clicks', 'forgotten')
  const fill = (): void => {
    for (let i = 0; i < 1_000; i++) broker.publishAndRun('clicks', 'x'.repeat(16 * KIB))
  }
  assert.throws(fill, /ENOSPC/)
  for (const consumer of consumers) consumer.finishAll()
  broker.pass(10_000)
  assert.throws(fill, /ENOSPC/)
  const counts = topics.map(({ match }) => coverageOf(broker, broker.topic(match), C)!.count)
  assert.deepEqual(counts, [1, 0])
})

test('a full disk gives up the results that only a dead parent keeps', () => {
  const topics = [{ match: 't', keep_results: true, keep_finished: '10s', max_attempts: 1, ...IDS }]
  const broker = new ManualBroker(new FiniteDisk(1024 * KIB), { topics, maxBytesPerFile: 32 * KIB })
  const consumer = broker.subscribe('t', 'c')
  addFamily(broker, 'doc', ['7777'])
  broker.pass(1_000)
  consumer.finishAll()
  broker.pass(1_000)
  consumer.requeue(consumer.take()[0]!, 0)
  broker.pass(120_000)
  assert.equal(Number(recordsIn(broker).at(-1)!.name), 7777)
  for (let i = 0; i < 400; i++) {
    assert.equal(broker.publishAndRun('t', `${i}`.padEnd(4 * KIB)), 'acknowledged')
    consumer.finishAll()
    broker.pass(200)
  }
  assert.match(broker.notes.join(), /the disk is full, so the records .* are deleted early/)
})

test('a full disk spares the records that a waiting parent needs', () => {
  const options = { topics: [{ match: 't', ...ON, ...IDS }], maxBytesPerFile: 32 * KIB }
  const broker = new ManualBroker(new FiniteDisk(1024 * KIB), options)
  const consumer = broker.subscribe('t', 'c')
  addFamily(broker, 'doc', ['7777', { body: 'slow', delay_ms: 3_000_000 }])
  const fill = (): void => {
    for (let i = 0; i < 400; i++) {
      consumer.finishAll()
      broker.pass(200)
      broker.publishAndRun('t', `${i}`.padEnd(4 * KIB))
    }
  }
  assert.throws(fill, /ENOSPC/)
  broker.pass(10_000)
  assert.equal(Number(recordsIn(broker).at(-1)!.name), 7777)
})

test('messages are finished on a disk without room for a record, and the gap is reported', async () => {
  const disk = new FiniteDisk(1024 * KIB)
  const options = { topics: [{ match: 't', ...ON }] }
  const broker = new ManualBroker(disk, options)
  const consumer = broker.subscribe('t', 'c')
  broker.publishAndRun('t', 'unrecorded')
  disk.fillUp()
  consumer.finishAll()
  const fullMs = broker.clock.wallMs()
  broker.pass(3_000)
  assert.equal(broker.channel('t', 'c').own.pendingCount, 0)
  assert.match(broker.notes.join(), /messages end without a record/)
  disk.foreignBytes = 0
  broker.pass(15_000)
  broker.publishAndRun('t', 'recorded')
  consumer.finishAll()
  await broker.close()
  const next = new ManualBroker(disk, options, broker.clock)
  assert.deepEqual(
    recordsIn(next).map(({ name }) => name),
    ['recorded'],
  )
  assert.equal(coverageOf(next, next.topic('t'), C)!.missingUntilMs, fullMs)
})

test('a reused id stops finding its dead letter, even while the index is built, and after a restart', async () => {
  let broker = withSettings({ ...IDS, max_attempts: 1 })
  const consumer = broker.consume('c', { readyCount: 5_000 })
  for (let i = 0; i < 5_000; i++) broker.publish('t', `${i}`, 0, { '##id': `${i}` })
  broker.run()
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
  broker = await broker.reopen(5_000)
  for (const id of ['1', '4999']) broker.publish('t', 'again', 0, { '##id': id })
  broker.pass(3_000)
  for (const one of [broker, broker.afterKill()]) {
    const found = ['0', '1', '4998', '4999'].map((id) => findIn(one, DEAD, id)?.name)
    assert.deepEqual(found, ['0', undefined, '4998', undefined])
  }
})
