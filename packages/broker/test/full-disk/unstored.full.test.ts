import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { DeadLetterQueue, type RunSteps } from '../../src/dead/dead-letter-queue.ts'
import type { DeadLetterSelector } from '../../src/peek/filter.ts'
import { type Returned, returnFailed } from '../../src/dead/unstored.ts'
import { doAll } from '../../src/base/steps.ts'
import { CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'

const KEYS = 7
const BODIES = Array.from({ length: 210 }, (_, n) =>
  JSON.stringify({ n, k: n % KEYS, text: 'x'.repeat(1_000) }),
)
const ALL = BODIES.map((_, n) => n)
const ORDERED = { order_by: 'json:/k' }
const run: RunSteps = (steps) => Promise.resolve(doAll(steps))

/** A disk on which every message has used up its attempts. */
function failedBacklog(settings: object, freeBytes = 0, headers?: object) {
  const disk = new FiniteDisk(4 * 1024 * 1024)
  const topics = [{ match: TOPIC, max_attempts: 2, ...settings }]
  const broker = new ManualBroker(disk, { topics })
  const channel = broker.channel(TOPIC, CHANNEL)
  for (const body of BODIES) broker.publish(TOPIC, body, 0, headers)
  broker.advance(3_000)
  disk.fillUp()
  disk.foreignBytes -= freeBytes
  broker.reserve.check()
  assert.equal(consume(broker, 'requeue').length, 2 * BODIES.length)
  return { disk, broker, channel }
}

/** Responds to deliveries until there are none. Returns their numbers. */
function consume(broker: ManualBroker, response: 'finish' | 'requeue'): number[] {
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  for (let idle = 0; idle < 4; idle++) {
    broker.advance(idle === 0 ? 0 : 1_000)
    for (const delivery of consumer.take()) {
      idle = -1
      if (response === 'finish') consumer.finish(delivery)
      else consumer.requeue(delivery, 0)
    }
  }
  consumer.leave()
  return consumer.deliveries.map(({ body }) => (JSON.parse(body) as { n: number }).n)
}

async function returnAll(
  broker: ManualBroker,
  limit = 1_000,
  choice: DeadLetterSelector = {},
): Promise<Returned> {
  const dead = broker.find(`${TOPIC}.${CHANNEL}.dead`)
  const queue = dead && new DeadLetterQueue(dead, run)
  const timer = setInterval(() => broker.advance(100), 1)
  try {
    const name = CHANNEL as ChannelName
    return await returnFailed(broker.topic(TOPIC), name, queue, { choice, limit, run })
  } finally {
    clearInterval(timer)
  }
}

const ascending = (numbers: number[]): number[] => numbers.toSorted((a, b) => a - b)
/** The sort is stable, so each key's messages keep their order. */
const byKey = (numbers: number[]): number[] => numbers.toSorted((a, b) => (a % KEYS) - (b % KEYS))

for (const settings of [{}, ORDERED, { fair_by: 'json:/k' }]) {
  test(`a failed backlog is returned on a disk without room, with ${JSON.stringify(settings)}`, async () => {
    const { disk, broker, channel } = failedBacklog(settings)
    assert.deepEqual(await returnAll(broker, 1_000, { why: 'rejected' }), { count: 0, left: 0 })
    assert.deepEqual(await returnAll(broker), { count: 210, left: 0 })
    assert.equal(consume(broker, 'requeue').length, 2 * 210, 'the attempts are reset')

    assert.deepEqual(await returnAll(broker, 50), { count: 50, left: 160, unstored: 160 })
    broker.advance(2_000)
    assert.deepEqual(ascending(consume(new ManualBroker(disk.afterKill()), 'finish')), ALL)
    assert.deepEqual(await returnAll(broker), { count: 160, left: 0 })
    const finished = consume(broker, 'finish')
    assert.deepEqual(ascending(finished), ALL)
    if (settings === ORDERED) assert.deepEqual(byKey(finished), byKey(ALL))
    assert.equal(channel.own.pendingCount, 0)
    assert.equal(broker.publishAndRun(TOPIC, BODIES[0]!), 'acknowledged')
  })
}

test('a key whose later message is in flight delivers a returned one only after it', async () => {
  const { disk, broker } = failedBacklog(ORDERED)
  await returnAll(broker, KEYS)
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  const first = consumer.take()
  assert.equal(first.length, KEYS)
  await returnAll(broker)
  broker.advance(2_000)
  assert.deepEqual(consumer.take(), [])
  for (const delivery of first) consumer.finish(delivery)
  consumer.leave()
  disk.foreignBytes = 0
  assert.deepEqual(byKey(consume(broker, 'finish')), byKey(ALL.slice(KEYS)))
})

test('the stored dead letters of an ordered channel are not overtaken', async () => {
  const { disk, broker } = failedBacklog(ORDERED, 100_000)
  disk.foreignBytes -= 4_096
  const first = await returnAll(broker, 3)
  assert.equal(first.count, 3)
  assert.ok(first.unstored! > 0)
  assert.deepEqual(ascending(consume(broker, 'finish')), [0, 1, 2])
})

for (const [what, settings, headers] of [
  ['the channel', { ttl: '1h' }, undefined],
  ['the message', {}, { '##ttl': '3600000' }],
] as const) {
  test(`a message that is past the TTL of ${what} still gets its dead letter`, async () => {
    const { disk, broker } = failedBacklog(settings, 0, headers)
    assert.equal((await returnAll(broker, 1)).count, 1)
    assert.deepEqual(consume(broker, 'requeue'), [0, 0])
    broker.advance(3_600_000)
    assert.deepEqual(await returnAll(broker), { count: 0, left: 210, unstored: 210 })
    disk.foreignBytes = 0
    broker.advance(3_000)
    assert.equal(broker.channel(`${TOPIC}.${CHANNEL}.dead`, 'kept').own.pendingCount, 210)
  })
}

for (const limit of [100, '100KB']) {
  test(`a return makes a channel with a max_depth of ${limit} drop nothing`, async () => {
    const { broker, channel } = failedBacklog({})
    broker.topic(TOPIC).changeSettings({ max_depth: limit, when_full: 'drop_oldest' })
    assert.deepEqual(await returnAll(broker), { count: 0, left: 210, unstored: 210, full: true })
    broker.advance(2_000)
    assert.equal(channel.own.pendingCount, 210)
  })
}

test('dead letters are stored once there is room, even if a retry came before its late timer', (t) => {
  const { disk, broker, channel } = failedBacklog({})
  const later = broker.clock.now() + 1_000
  const now = t.mock.method(broker.clock, 'now', () => later)
  channel.dispatch()
  now.mock.restore()
  broker.pass(3_000)
  disk.foreignBytes = 0
  broker.advance(5_000)
  assert.equal(channel.own.pendingCount, 0)
})
