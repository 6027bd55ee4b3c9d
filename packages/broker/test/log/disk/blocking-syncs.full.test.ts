import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Random } from '@tsq/testing'

import { inputOutput } from '../../support/faulty-files.ts'
import { LonePublisher, STREAK } from '../../support/lone-publisher.ts'
import { CHANNEL, drain, ManualBroker, TOPIC } from '../../support/manual-broker.ts'

/** Publishes as a session does, on a disk whose syncs take `syncMs`. */
class TimedDisk extends LonePublisher {
  syncMs = 0.1
  #count = 0

  constructor(t: TestContext, options = {}) {
    super({ blockingSync: true, ...options })
    const sync = this.files.sync.bind(this.files)
    t.mock.method(this.files, 'sync', (descriptor: number) => {
      this.broker.clock.stall(this.syncMs)
      sync(descriptor)
    })
  }

  /** Returns the outcome at the end of the turn, and then lets a sync on another thread finish. */
  send(connection = 1, body = `message ${this.#count++}`): string {
    const { broker } = this
    broker.turn.beginAlone(connection)
    const ticket = broker.publish(TOPIC, body)
    broker.turn.run()
    const outcome = broker.outcome(TOPIC, ticket)
    if (outcome === 'pending') broker.clock.stall(this.syncMs)
    broker.run()
    if (broker.outcome(TOPIC, ticket) === 'acknowledged') this.acknowledged.push(body)
    return outcome
  }

  /** How many of the next publishes block. */
  countBlocking(count: number, connections = 1): number {
    const outcomes = Array.from({ length: count }, (_, i) => this.send(1 + (i % connections)))
    return outcomes.filter((outcome) => outcome !== 'pending').length
  }
}

function blocking(t: TestContext, options = {}): TimedDisk {
  const disk = new TimedDisk(t, options)
  disk.countBlocking(STREAK)
  assert.equal(disk.send(), 'acknowledged')
  return disk
}

test('no sync blocks unless that is asked for', (t) => {
  assert.equal(new TimedDisk(t, { blockingSync: false }).countBlocking(200), 0)
})

test('what a blocking sync acknowledges survives a power cut, also in a new segment', (t) => {
  const disk = blocking(t, { maxBytesPerFile: 1_024 })
  const random = new Random(1)
  for (let i = 0; i < 30; i++) {
    disk.send()
    const next = new ManualBroker(disk.files.afterPowerCut(random, false), { ackAfter: 'fsync' })
    assert.deepEqual(
      drain(next, TOPIC, CHANNEL).map(({ body }) => body),
      disk.acknowledged,
    )
  }
})

test('no sync blocks on a slow disk, for several clients or for a large write', (t) => {
  const slow = new TimedDisk(t)
  slow.syncMs = 1.5
  assert.equal(slow.countBlocking(200), 0)
  assert.equal(new TimedDisk(t).countBlocking(200, 3), 0)
  assert.equal(blocking(t).send(1, 'x'.repeat(5_000)), 'pending')
})

test('no sync blocks while another topic waits for the disk', (t) => {
  const disk = blocking(t)
  const { mock } = t.mock.method(disk.files, 'syncLater')
  mock.mockImplementationOnce(() => undefined)
  assert.equal(disk.broker.publishAndRun('other', 'stuck'), 'pending')
  assert.equal(disk.countBlocking(10), 0)
})

test('after a stall, no sync blocks for a hundred times as long', (t) => {
  const disk = blocking(t)
  disk.syncMs = 500
  assert.equal(disk.countBlocking(5), 1)
  disk.syncMs = 0.1
  disk.broker.advance(45_000)
  assert.equal(disk.countBlocking(300), 0)
  disk.broker.advance(5_000)
  assert.ok(disk.countBlocking(STREAK) > 0)
})

test('a blocking sync that fails acknowledges nothing, and ends its segment', (t) => {
  const disk = blocking(t)
  const { mock } = t.mock.method(disk.files, 'sync', () => {
    throw inputOutput('fdatasync')
  })
  assert.match(disk.send(), /EIO/)
  mock.restore()
  const [segment] = disk.broker.topic(TOPIC).own.log.segments!.list
  assert.deepEqual([segment!.isDoubtful, disk.excessBytes], [true, [0]])
  disk.broker.advance(1_000)
  disk.publish(1)
  assert.equal(disk.segmentFiles.length, 2)
})
