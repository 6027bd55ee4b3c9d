import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  bodiesOf,
  ManualBroker,
  CHANNEL,
  drain,
  filesOf,
  freshFiles,
  TOPIC,
} from '../support/broker.ts'
import { FaultyFiles, inputOutput } from '../support/faulty-files.ts'
import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'

const FSYNC = { ackAfter: 'fsync' } as const

test('a failed fsync fails the publishers of that commit, and the next one is fine', () => {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty, FSYNC)
  broker.channel(TOPIC, CHANNEL)
  const before = broker.publish(TOPIC, 'before')
  broker.run()
  assert.equal(broker.outcome(TOPIC, before), 'acknowledged')

  faulty.fail('syncLater', inputOutput)
  const failed = broker.publish(TOPIC, 'failed')
  broker.run()
  assert.match(broker.outcome(TOPIC, failed), /EIO/)
  assert.match(broker.failure()?.message ?? '', /EIO/)
  assert.match(broker.notes.join('\n'), /sync failed/)

  faulty.heal()
  const after = broker.publish(TOPIC, 'after')
  broker.run()
  assert.equal(broker.outcome(TOPIC, after), 'acknowledged')
  broker.advance(1_000)
  assert.equal(broker.failure(), undefined)
  assert.equal(filesOf(files, '.log').length, 2)

  const left = drain(new ManualBroker(files.afterPowerCut(HARSHEST_CUT), FSYNC), TOPIC, CHANNEL)
  assert.deepEqual(bodiesOf(left), ['after', 'before'])
})

test('a segment whose fsync failed is not synced again, so later publishes succeed', () => {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty, FSYNC)
  broker.channel(TOPIC, CHANNEL)
  faulty.fail('syncLater', inputOutput, /^0{15}1\.log$/)
  const failed = broker.publish(TOPIC, 'failed')
  broker.run()
  assert.match(broker.outcome(TOPIC, failed), /EIO/)
  for (const body of ['second', 'third', 'fourth']) {
    const ticket = broker.publish(TOPIC, body)
    broker.run()
    assert.equal(broker.outcome(TOPIC, ticket), 'acknowledged', body)
  }
})

test('messages written during a failed fsync are not acknowledged by a later sync of the same file', () => {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty, FSYNC)
  broker.channel(TOPIC, CHANNEL)
  broker.run()
  faulty.fail('syncLater', inputOutput)
  const first = broker.publish(TOPIC, 'first')
  // The commit starts a sync, which fails later.
  broker.turn.run()
  faulty.heal()
  const second = broker.publish(TOPIC, 'second')
  broker.turn.run()
  assert.equal(broker.outcome(TOPIC, first), 'pending')
  broker.run()
  assert.match(broker.outcome(TOPIC, first), /EIO/)
  assert.match(broker.outcome(TOPIC, second), /EIO/)
  const third = broker.publish(TOPIC, 'third')
  broker.run()
  assert.equal(broker.outcome(TOPIC, third), 'acknowledged')
})

test('a failed folder sync fails the publishes in a new segment', () => {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty, FSYNC)
  broker.channel(TOPIC, CHANNEL)
  faulty.fail('syncFolder', inputOutput)
  const failed = broker.publish(TOPIC, 'failed')
  broker.run()
  return new Promise<void>((resolve) => {
    setImmediate(() => {
      broker.run()
      assert.match(broker.outcome(TOPIC, failed), /EIO/)
      faulty.heal()
      const next = broker.publish(TOPIC, 'next')
      broker.run()
      assert.equal(broker.outcome(TOPIC, next), 'acknowledged')
      resolve()
    })
  })
})

test('with --ack-after=write a failed fsync shows in the health status and fails no publish', () => {
  const faulty = new FaultyFiles(freshFiles())
  const broker = new ManualBroker(faulty, { syncTimeoutMs: 100 })
  broker.channel(TOPIC, CHANNEL)
  faulty.fail('syncLater', inputOutput)
  const ticket = broker.publish(TOPIC, 'written')
  broker.run()
  broker.advance(200)
  assert.equal(broker.outcome(TOPIC, ticket), 'acknowledged')
  assert.match(broker.failure()?.message ?? '', /EIO/)
  faulty.heal()
  broker.advance(3_000)
  assert.equal(broker.failure(), undefined)
})
