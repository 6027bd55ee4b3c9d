import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import type { BrokerOptions } from '../../src/settings/options.ts'
import { CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'

const MIB = 1024 * 1024
const BODY = 'x'.repeat(10_000)
const REFUSED = /ENOSPC.*--disk-reserve/

function start(disk: FiniteDisk, options: Partial<BrokerOptions> = {}): ManualBroker {
  const broker = new ManualBroker(disk, options)
  broker.channel(TOPIC, CHANNEL)
  return broker
}

/** Returns how many calls succeeded. */
function repeatUntilRefused(broker: ManualBroker, write: () => unknown): number {
  let count = 0
  assert.throws(() => {
    for (; count < 100_000; count++) {
      write()
      broker.run()
    }
  }, REFUSED)
  return count
}

test('every kind of publish stops at the reserve, dead letters at half of it, and returns at a quarter', () => {
  const disk = new FiniteDisk(4 * MIB)
  const broker = start(disk, { diskReserve: MIB })
  const { intake } = broker.topic(TOPIC).own
  const body = Buffer.from(BODY)
  const freeMib = (): number => Math.round((20 * disk.space().freeBytes) / MIB) / 20
  repeatUntilRefused(broker, () => broker.publish(TOPIC, BODY))
  assert.equal(freeMib(), 1)
  assert.throws(() => broker.publish(TOPIC, BODY, 1_000), REFUSED)
  assert.throws(() => broker.publish(TOPIC, BODY, 0, { a: 'b' }), REFUSED)
  assert.throws(() => broker.publishMany(TOPIC, [BODY]), REFUSED)
  assert.throws(() => intake.publishMarked('schedule', '1', body), REFUSED)
  assert.throws(() => intake.publishFor(CHANNEL as ChannelName, body, false), REFUSED)
  assert.equal(broker.publishAndRun('live#ephemeral', BODY), 'acknowledged')

  repeatUntilRefused(broker, () => intake.publishDeadLetter(Buffer.from(`\0\x02{}${BODY}`)))
  assert.equal(freeMib(), 0.5)
  repeatUntilRefused(broker, () => intake.publishFor(CHANNEL as ChannelName, body, false, true))
  assert.equal(freeMib(), 0.25)
  assert.equal(broker.notes.length, 1)
  assert.match(broker.notes[0]!, /^DISK: full, refusing publishes/)
})

for (const [what, settings] of [
  ['a large disk that is nearly full', {}],
  ['a disk that history fills', { retain_for: '1d' }],
] as const) {
  test(`${what} refuses nothing while consumers keep up`, () => {
    const disk = new FiniteDisk(1_000_000 * MIB)
    disk.foreignBytes = disk.totalBytes - 2 * MIB
    const broker = start(disk, { topics: [{ match: TOPIC, ...settings }] })
    const consumer = broker.subscribe(TOPIC, CHANNEL)
    for (let i = 0; i < 600; i++) {
      assert.equal(broker.publishAndRun(TOPIC, BODY), 'acknowledged')
      assert.equal(broker.failure(), undefined)
      consumer.finishAll()
    }
    if ('retain_for' in settings) assert.ok(broker.topic(TOPIC).log.diskBytes > 1.5 * MIB)
  })
}

test('a reserve larger than the volume is lowered, with a warning', () => {
  const broker = start(new FiniteDisk(4 * MIB), { diskReserve: 100 * MIB })
  assert.equal(broker.publishAndRun(TOPIC, BODY), 'acknowledged')
  assert.deepEqual(broker.notes, ['DISK: --disk-reserve exceeds half of the volume, using 2.0 MiB'])
})

test('dead letters that outgrow the disk hold up no key, and are stored once there is room', () => {
  const disk = new FiniteDisk(20 * MIB)
  disk.foreignBytes = 19.5 * MIB
  const broker = start(disk, { topics: [{ match: TOPIC, order_by: 'json:/k', max_attempts: 1 }] })
  const bodies = Array.from({ length: 100 }, (_, i) => `{"k":${i % 7},"ok":${i % 2}}`)
  const count = 100 * repeatUntilRefused(broker, () => broker.publishMany(TOPIC, bodies))
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  for (let i = 0; i < count && consumer.deliveries.length < count; i++) {
    broker.advance(20)
    for (const delivery of consumer.take()) {
      if (delivery.body.endsWith('1}')) consumer.finish(delivery)
      else consumer.requeue(delivery, 0)
    }
  }
  broker.advance(5_000)
  assert.equal(consumer.channel.stats().finishCount, count / 2)
  assert.ok(consumer.channel.own.pendingCount > 0)
  disk.foreignBytes = 0
  broker.advance(5_000)
  assert.equal(consumer.channel.own.pendingCount, 0)
  assert.equal(broker.channel(`${TOPIC}.${CHANNEL}.dead`, 'kept').own.pendingCount, count / 2)
})

test('consumers empty a disk that another program has filled until it renames no file', () => {
  const disk = new FiniteDisk(12 * MIB)
  disk.bytesToRename = 0.4 * MIB
  const broker = start(disk, { topics: [{ match: TOPIC, max_attempts: 1 }] })
  const bodies = Array.from({ length: 50 }, (_, i) => `${i % 5}${BODY}`)
  for (let i = 0; i < 12; i++) {
    broker.publishMany(TOPIC, bodies)
    broker.run()
  }
  disk.fillUp()
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  for (let i = 0; i < 20; i++) {
    broker.advance(1_000)
    for (const delivery of consumer.take()) {
      if (delivery.body.startsWith('4')) consumer.requeue(delivery, 0)
      else consumer.finish(delivery)
    }
  }
  assert.equal(consumer.channel.own.pendingCount, 0)
  assert.equal(broker.channel(`${TOPIC}.${CHANNEL}.dead`, 'kept').own.pendingCount, 120)
})
