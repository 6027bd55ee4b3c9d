import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  bodiesOf,
  CHANNEL,
  drain,
  faultyBroker,
  filesOf,
  ManualBroker,
  TOPIC,
} from '../support/manual-broker.ts'
import { inputOutput, noSpace } from '../support/faulty-files.ts'
import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'

const FSYNC = { ackAfter: 'fsync' } as const

test('a failed fsync fails the publishers of that commit, and the next one is fine', () => {
  const { files, faulty, broker } = faultyBroker(FSYNC)
  assert.equal(broker.publishAndRun(TOPIC, 'before'), 'acknowledged')

  faulty.fail('syncLater', inputOutput)
  assert.match(broker.publishAndRun(TOPIC, 'failed'), /EIO/)
  assert.match(broker.failure()?.message ?? '', /EIO/)
  assert.match(broker.notes.join('\n'), /sync failed/)

  faulty.heal()
  assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
  broker.advance(1_000)
  assert.equal(broker.failure(), undefined)
  assert.equal(filesOf(files, '.log').length, 2)

  const left = drain(new ManualBroker(files.afterPowerCut(HARSHEST_CUT), FSYNC), TOPIC, CHANNEL)
  assert.deepEqual(bodiesOf(left), ['after', 'before'])
})

test('a segment whose fsync failed is not synced again, so later publishes succeed', () => {
  const { faulty, broker } = faultyBroker(FSYNC)
  faulty.fail('syncLater', inputOutput, /^0{15}1\.log$/)
  assert.match(broker.publishAndRun(TOPIC, 'failed'), /EIO/)
  for (const body of ['second', 'third', 'fourth']) {
    assert.equal(broker.publishAndRun(TOPIC, body), 'acknowledged', body)
  }
})

test('messages written during a failed fsync are not acknowledged by a later sync of the same file', () => {
  const { faulty, broker } = faultyBroker(FSYNC)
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
  assert.equal(broker.publishAndRun(TOPIC, 'third'), 'acknowledged')
})

for (const [ackAfter, zeroedFrom, lost] of [
  ['fsync', 'refused', 0],
  ['fsync', 'before', 1],
  ['write', 'refused', 1],
] as const) {
  test(`damage from the message "${zeroedFrom}" on loses ${lost} with --ack-after=${ackAfter}`, () => {
    const { files, faulty, broker } = faultyBroker({ ackAfter, syncEvery: 1 })
    broker.publishAndRun(TOPIC, 'before')
    faulty.fail('syncLater', inputOutput, /[.]log$/)
    broker.publishAndRun(TOPIC, 'refused')
    if (ackAfter === 'fsync') broker.publishAndRun(TOPIC, 'refused too')
    faulty.heal()
    broker.pass(2_000)
    broker.publishAndRun(TOPIC, 'after')
    const left = files.clone()
    for (const file of filesOf(left, '.log').slice(0, -1)) {
      const content = left.readWhole(file)!
      left.put(file, content.fill(0, Math.max(content.indexOf(zeroedFrom), 0)))
    }
    const next = new ManualBroker(left, { ackAfter })
    assert.equal(bodiesOf(drain(next, TOPIC, CHANNEL))[0], 'after')
    assert.equal(next.logContext.metrics.lostMessages, lost)
  })
}

test('consecutive failed syncs leave one record, which goes with their segments', () => {
  const { files, faulty, broker } = faultyBroker(FSYNC)
  faulty.fail('syncLater', inputOutput, /[.]log$/)
  for (const body of ['one', 'two', 'three']) broker.publishAndRun(TOPIC, body)
  assert.match(filesOf(files, '.refused').join(), /^[^,]*[/]1-4[.]refused$/)
  faulty.heal()
  broker.publishAndRun(TOPIC, 'after')
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  for (const delivery of consumer.take()) consumer.finish(delivery)
  broker.pass(10_000)
  assert.deepEqual(filesOf(files, '.refused'), [])
})

test('a failed folder sync fails the publishes in a new segment', () => {
  const { faulty, broker } = faultyBroker(FSYNC)
  faulty.fail('syncFolder', inputOutput)
  const failed = broker.publish(TOPIC, 'failed')
  broker.run()
  return new Promise<void>((resolve) => {
    setImmediate(() => {
      broker.run()
      assert.match(broker.outcome(TOPIC, failed), /EIO/)
      faulty.heal()
      assert.equal(broker.publishAndRun(TOPIC, 'next'), 'acknowledged')
      resolve()
    })
  })
})

test('with --ack-after=write a failed fsync shows in the health status and fails no earlier publish', () => {
  const { faulty, broker } = faultyBroker({ syncTimeoutMs: 100 })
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

for (const ackAfter of ['memory', 'write'] as const) {
  test(`with --ack-after=${ackAfter} publishes are refused until the failed messages are synced`, () => {
    // On a full thin pool, the probe's file may get blocks that work.
    for (const failing of [/./, /[.]log$/]) {
      const { files, faulty, broker } = faultyBroker({ ackAfter })
      broker.channel('other', CHANNEL)
      faulty.fail('syncLater', noSpace, failing)
      assert.equal(broker.publishAndRun(TOPIC, 'unsynced'), 'acknowledged')
      broker.pass(2_500)
      for (let i = 0; i < 20; i++) {
        assert.match(broker.failure()?.message ?? '', /ENOSPC/)
        for (const topic of [TOPIC, 'other'])
          assert.throws(() => broker.publish(topic, 'refused'), /ENOSPC/)
        assert.equal(broker.publishAndRun('live#ephemeral', 'needs no disk'), 'acknowledged')
        broker.pass(500)
      }
      faulty.heal()
      broker.pass(3_000)
      assert.equal(broker.failure(), undefined)
      const next = new ManualBroker(files.afterPowerCut(HARSHEST_CUT))
      assert.deepEqual(bodiesOf(drain(next, TOPIC, CHANNEL)), ['unsynced'])
      assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
    }
  })
}

test('a segment that can never be synced stops publishes only until it is deleted', () => {
  const { faulty, broker } = faultyBroker()
  faulty.fail('syncLater', inputOutput, /[.]log$/)
  broker.publishAndRun(TOPIC, 'unsynced')
  broker.pass(10_000)
  assert.match(broker.failure()?.message ?? '', /EIO/)
  broker.delete(TOPIC)
  broker.pass(3_000)
  assert.equal(broker.failure(), undefined)
})
