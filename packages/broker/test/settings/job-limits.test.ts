import assert from 'node:assert/strict'
import { test } from 'node:test'

import { checkSettings } from '../../src/settings/overrides.ts'
import { bodies } from '../support/consumer.ts'
import { withSettings } from '../support/memory-broker.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE

const rateOf = (rate: string): unknown =>
  checkSettings({ rate }, 'channel', { maxReqTimeoutMs: undefined })['rate']

test('rate takes a count per period', () => {
  assert.deepEqual(['5/s', '30/min', '100 / Hour', '5000/d'].map(rateOf), [
    5,
    '30/m',
    '100/h',
    '5000/d',
  ])
  for (const text of [
    '0/h',
    '1.5/h',
    '1.000/d',
    '-1/h',
    '/h',
    '5/w',
    '5/2',
    '5/0s',
    '5/9ms',
    '5/400d',
    '5/-2h',
  ])
    assert.throws(() => rateOf(text), /must be/, text)
})

test('a quota holds for any period, also across a kill and a change', () => {
  let broker = withSettings({ rate: '10/h' })
  let consumer = broker.consume()
  const after = (ms: number): number => {
    broker.advance(ms)
    return consumer.finishAll().length
  }
  broker.mpub(bodies(1, 4))
  assert.equal(after(0), 4)
  assert.equal(after(30 * MINUTE), 0)
  broker.mpub(bodies(5, 50))
  assert.deepEqual([after(0), after(MINUTE)], [6, 0])
  broker = broker.afterKill()
  consumer = broker.consume()
  assert.deepEqual([after(29 * MINUTE - 10), after(20)], [0, 4])
  broker.t.changeSettings({ rate: '11/h' })
  assert.deepEqual([after(0), after(30 * MINUTE - 100), after(200)], [1, 0, 6])
})

test('the use of a quota is saved although the quota changes before the next checkpoint', () => {
  const broker = withSettings({ rate: '10/h' })
  broker.consume()
  // A channel's first checkpoint saves the topic's state in any case.
  broker.pub('first')
  broker.advance(MINUTE)
  broker.mpub(bodies(1, 50))
  broker.t.changeSettings({ rate: '8/h' })
  broker.advance(MINUTE)
  const restarted = broker.afterKill()
  const consumer = restarted.consume()
  restarted.advance(1)
  assert.deepEqual(consumer.takeBodies(), [])
})

test('max_run_time lifts the default of --max-msg-timeout, but not a value that is set', () => {
  const minutes = [undefined, 15 * MINUTE].map((maxMsgTimeoutMs) => {
    const broker = withSettings({ max_run_time: '2h' }, { maxMsgTimeoutMs })
    const consumer = broker.consume('c', { msgTimeoutMs: 2 * MINUTE })
    broker.pub('job')
    let count = 0
    for (; consumer.deliveries.length === 1 && count < 200; count++) {
      consumer.touch(consumer.newest)
      broker.advance(MINUTE + 100)
    }
    return count
  })
  assert.deepEqual(minutes, [120, 15])
})

test('retry_jitter spreads retries of 12 hours, and lengthens none', () => {
  const broker = withSettings({ retry: '12h..12h', retry_jitter: 0.5 })
  const consumer = broker.consume('c', { msgTimeoutMs: 24 * HOUR })
  broker.mpub(bodies(1, 200))
  for (const one of consumer.take()) consumer.requeue(one, 0)
  const [early, first = 0, second = 0] = [6 * HOUR - 1, 3 * HOUR, 3 * HOUR + 1_000].map((ms) => {
    broker.advance(ms)
    return consumer.finishAll().length
  })
  assert.deepEqual([early, first + second], [0, 200])
  assert.ok(first > 50 && second > 50, `${first} and ${second}`)
})

test('a shutdown waits for a channel with finish_on_shutdown', () => {
  const awaited = [false, true].map((finish_on_shutdown) => {
    const broker = withSettings({ finish_on_shutdown })
    broker.consume()
    broker.pub('job')
    return broker.t.own.gate.awaitedCount
  })
  assert.deepEqual(awaited, [0, 1])
})
