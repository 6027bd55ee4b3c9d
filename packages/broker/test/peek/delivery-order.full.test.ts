import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { peekChannel } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import {
  body,
  drain,
  nameOf,
  orderedBroker,
  publish,
  publishLater,
  received,
} from '../channel/order/keyed-broker.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const FAIR = { order_by: 'off', fair_by: 'json:/k' }
const SETTINGS: Record<string, string>[] = [
  {},
  FAIR,
  { ...FAIR, fair_weights: 'a:3,b:2,c:2' },
  { fair_by: 'json:/k' },
  { fair_by: 'json:/tenant', fair_weights: 'a:4' },
]

function peek(broker: MemoryBroker, limit = 100): string {
  const limits = { limit, maxBytes: 100 }
  const { messages, complete } = doAll(
    peekChannel(broker.c.own.view(), 'waiting', limits, () => ''),
  )
  assert.ok(complete)
  const texts = messages.map(({ body_base64: text }) => Buffer.from(text, 'base64').toString())
  return texts.map((text) => /"name":"(\w+)"/.exec(text)![1]).join(' ')
}

for (const settings of SETTINGS) {
  test(`lists what a consumer then gets, with ${JSON.stringify(settings)}`, () => {
    for (let seed = SEED; seed < SEED + 12; seed++) {
      const random = new Random(seed)
      const broker = orderedBroker(settings)
      const pick = (): string | undefined => random.pick(['a', 'a', 'a', 'b', 'c', 'd', undefined])
      for (let i = 0; i < 60; i++) {
        const text = JSON.stringify({ name: `m${i}`, k: pick(), tenant: pick() })
        broker.publish('t', text, random.pick([0, 0, 0, 0, 20]))
        if (i % 10 === 0) broker.advance(10)
      }
      broker.run()
      broker.advance(100)
      broker.c.own.admin.take([random.between(1, 60)], false)
      // The keys are then in the middle of a round, and some messages are requeued.
      const first = broker.consume('c', { readyCount: 1 })
      const requeued = new Set<string>()
      for (let left = random.between(1, 15); left > 0; left--) {
        broker.run()
        if (left === 1) first.setReady(0)
        const delivery = first.take()[0]!
        if (random.below(4) === 0) {
          first.requeue(delivery, 0)
          requeued.add(nameOf(delivery))
        } else {
          first.finish(delivery)
          requeued.delete(nameOf(delivery))
        }
      }
      broker.run()
      const listed = peek(broker).split(' ')
      assert.equal(peek(broker, 7), listed.slice(0, 7).join(' '), `seed ${seed}`)
      assert.deepEqual(new Set(listed.splice(0, requeued.size)), requeued, `seed ${seed}`)
      const delivered = drain(broker)
        .split(' ')
        .filter((name) => !requeued.has(name))
      assert.deepEqual(listed, delivered, `seed ${seed}`)
    }
  })
}

test('lists keys that wait for a message in flight after the ready ones, and for a deferred one last', () => {
  const broker = orderedBroker()
  const consumer = broker.consume('c', { readyCount: 3 })
  publish(broker, 'x1', 'x2', 'y1', 'y2', 'y3', 'z1', 'z2')
  assert.equal(received(broker, consumer), 'x1 y1 z1')
  consumer.setReady(0)
  consumer.requeue(consumer.deliveries[0]!, 5_000)
  publish(broker, 'w1', 'w2')
  assert.equal(peek(broker), 'w1 w2 y2 z2 y3 x2')
})

test('keys at max_per_key take turns in the list', () => {
  const broker = orderedBroker({ ...FAIR, max_per_key: 1 })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3', 'x4', 'y1', 'y2')
  assert.equal(received(broker, consumer), 'x1 y1')
  assert.equal(peek(broker, 3), 'x2 y2 x3')
})

test('lists messages beyond a full index in log order', () => {
  const broker = orderedBroker(FAIR)
  Object.assign(broker.channelLimits, { maxHeld: 3 })
  publish(broker, 'x1', 'x2', 'y1', 'x3', 'x4', 'z1')
  assert.equal(peek(broker), 'x1 y1 x2 x3 x4 z1')
})

test('lists a replayed delayed publish at its place in the log', () => {
  const broker = orderedBroker({ order_by: 'off' })
  publish(broker, 'x1')
  publishLater(broker, 'x2', 10)
  publish(broker, 'x3')
  broker.advance(100)
  broker.c.own.admin.seek(1)
  broker.run()
  assert.equal(peek(broker), 'x1 x2 x3')
  assert.equal(drain(broker), 'x1 x2 x3')
})

test('lists 100 messages that alternate between three places on disk', () => {
  const broker = new MemoryBroker({ tailBytesPerTopic: 1 })
  broker.t.changeSettings(FAIR)
  broker.c.setPaused(false)
  for (const key of 'xyz') {
    for (let i = 0; i < 3_000; i += 100) {
      broker.publishMany(
        't',
        Array.from({ length: 100 }, (_, n) => body(`${key}${i + n}`)),
      )
      broker.run()
    }
  }
  const expected = Array.from({ length: 100 }, (_, i) => `${'xyz'[i % 3]}${Math.floor(i / 3)}`)
  assert.equal(peek(broker), expected.join(' '))
})
