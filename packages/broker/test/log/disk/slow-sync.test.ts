import assert from 'node:assert/strict'
import { test } from 'node:test'

import { HARSHEST_CUT } from '../../../src/in-memory/memory-files.ts'
import { Segment } from '../../../src/log/disk/segment.ts'
import { LonePublisher } from '../../support/lone-publisher.ts'
import {
  bodiesOf,
  CHANNEL,
  drain,
  faultyBroker,
  ManualBroker,
  TOPIC,
  TOPIC_FOLDER,
} from '../../support/manual-broker.ts'

/** Holds the next sync of the log until the returned function is called. */
function holdNextSync({ broker, files }: LonePublisher): () => void {
  const syncLater = files.syncLater.bind(files)
  let release: (() => void) | undefined
  broker.advance(5_000)
  files.syncLater = (descriptor, done) => {
    files.syncLater = syncLater
    syncLater(descriptor, (error) => (release = () => done(error)))
  }
  return () => {
    release!()
    broker.run()
  }
}

const isAllSynced = ({ broker }: LonePublisher): boolean =>
  broker.topic(TOPIC).own.log.unsyncedSinceMs(() => true) === Infinity

test('a sync that --sync-every asks for during another one follows it', () => {
  const lone = new LonePublisher({ ackAfter: 'write', syncEvery: 2 })
  const release = holdNextSync(lone)
  lone.publish(4)
  release()
  assert.ok(isAllSynced(lone))
})

for (const ackAfter of ['write', 'memory'] as const) {
  test(`with ${ackAfter}, a sync that --sync-timeout asks for during another one follows it`, () => {
    const lone = new LonePublisher({ ackAfter })
    const release = holdNextSync(lone)
    for (let i = 0; i < 2; i++) {
      lone.publish(1)
      lone.broker.advance(2_000)
    }
    release()
    assert.ok(isAllSynced(lone))
  })
}

test('a write during a sync causes no other one before it is due', () => {
  const lone = new LonePublisher({ ackAfter: 'write', syncEvery: 2 })
  const release = holdNextSync(lone)
  lone.publish(3)
  release()
  assert.ok(!isAllSynced(lone))
  lone.broker.advance(2_000)
  assert.ok(isAllSynced(lone))
})

test('a publish whose segment is compacted before its sync waits for the new name', (t) => {
  const lone = new LonePublisher()
  const { broker, files } = lone
  lone.publish(1)
  const release = holdNextSync(lone)
  broker.publishAndRun(TOPIC, 'syncing')
  const ticket = broker.publish(TOPIC, 'waiting')
  broker.run()
  const segments = broker.topic(TOPIC).own.log.segments!
  const source = segments.active!
  segments.seal()
  const result = new Segment(TOPIC_FOLDER, source.firstSequence)
  result.endSequence = source.endSequence
  segments.replace([source], result)
  const outcomes: string[] = []
  t.mock.method(files, 'syncFolder', () => outcomes.push(broker.outcome(TOPIC, ticket)))
  release()
  assert.deepEqual([...outcomes, broker.outcome(TOPIC, ticket)], ['pending', 'acknowledged'])
})

test('a restart syncs what the killed process had acknowledged', () => {
  const { broker, files } = faultyBroker({ maxBytesPerFile: 1 })
  files.writeBack(() => true)
  for (const body of ['a', 'b', 'c']) broker.publishAndRun(TOPIC, body)
  const left = files.afterKill()
  new ManualBroker(left).run()
  const next = new ManualBroker(left.afterPowerCut(HARSHEST_CUT))
  assert.deepEqual(bodiesOf(drain(next, TOPIC, CHANNEL)), ['a', 'b', 'c'])
})

test('skipping sequence numbers during a sync acknowledges nothing', () => {
  const lone = new LonePublisher()
  const { broker } = lone
  const release = holdNextSync(lone)
  const ticket = broker.publish(TOPIC, 'syncing')
  broker.run()
  broker.topic(TOPIC).own.log.resumeAfter(100, 0)
  assert.equal(broker.outcome(TOPIC, ticket), 'pending')
  release()
  assert.equal(broker.outcome(TOPIC, ticket), 'acknowledged')
})
