import assert from 'node:assert/strict'
import { mock, test } from 'node:test'

import { MAX_DEAD_LETTERING } from '../../src/channel/delivery/expiry.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { bodies } from '../support/consumer.ts'
import { deadLetters, withSettings } from '../support/memory-broker.ts'

const SETTINGS = { ttl: '10s', when_expired: 'dead_letter' }
const MANY = bodies(1, MAX_DEAD_LETTERING + 500)

for (const keys of [{}, { order_by: 'key' }, { fair_by: 'key' }]) {
  for (const readyCount of [0, 10]) {
    test(`expired messages wait for their dead letters, with ${JSON.stringify(keys)} and RDY ${readyCount}`, () => {
      const broker = withSettings({ ...SETTINGS, ...keys })
      const consumer = broker.consume('c', { readyCount: 0 })
      const failing = mock.method(broker.topic('t.c.dead').intake, 'publishDeadLetter', () => {
        throw new PublishFailure('replication', 'unavailable')
      })
      broker.mpub(MANY)
      broker.advance(10_001)
      consumer.setReady(readyCount)
      broker.advance(60_000)
      assert.equal(broker.c.stats().depth, MANY.length)
      assert.equal(broker.c.own.view().window.unsettled, MAX_DEAD_LETTERING)
      failing.mock.restore()
      broker.advance(2_000)
      assert.deepEqual(deadLetters(broker), MANY)
      assert.deepEqual([broker.c.own.pendingCount, consumer.deliveries], [0, []])
    })
  }
}

test('a kill before the next checkpoint makes no second dead letter', () => {
  const broker = withSettings({ when_expired: 'dead_letter' })
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.publish('t', 'old', 0, { '##ttl': '100' })
  broker.advance(5_000)
  consumer.setReady(1)
  broker.run()
  assert.equal(broker.c.stats().deadCount, 1)
  const next = broker.afterKill()
  next.consume()
  assert.deepEqual(deadLetters(next), ['old'])
})

test('after a kill, a paused topic does not release dead-lettered messages again', () => {
  const broker = withSettings(SETTINGS)
  const { c, t } = broker
  t.setPaused(true)
  broker.pub('old')
  for (let i = 0; i < 60_000 && c.stats().deadCount === 0; i++) broker.advance(1)
  const next = broker.afterKill()
  assert.deepEqual([next.t.stats().depth, deadLetters(next)], [0, ['old']])
})

test('a topic keeps expired messages for the dead letters of its first channel', () => {
  const broker = withSettings(SETTINGS)
  broker.pub('old')
  broker.advance(600_000)
  broker.consume()
  assert.deepEqual(deadLetters(broker), ['old'])
})

test('an ephemeral channel drops expired messages', () => {
  const broker = withSettings(SETTINGS)
  const consumer = broker.consume('c#ephemeral', { readyCount: 0 })
  broker.pub('old')
  broker.advance(60_000)
  assert.equal(consumer.channel.stats().expiredCount, 1)
})
