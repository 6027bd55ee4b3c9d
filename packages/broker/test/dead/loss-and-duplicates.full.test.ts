// Edge cases in which dead-lettering could lose or duplicate a message.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT, MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { bodiesOf, drain, ManualBroker } from '../support/manual-broker.ts'
import { bodies, type Consumer } from '../support/consumer.ts'
import { FaultyFiles, inputOutput } from '../support/faulty-files.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const DEAD = 't.c.dead'

function withOneAttempt(options: object = {}): MemoryBroker {
  const broker = new MemoryBroker({ topics: [{ match: '*', max_attempts: 1 }], ...options })
  broker.t.changeSettings({ retain_for: '1d' })
  return broker
}

function requeueAll(consumer: Consumer): void {
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
}

function deadLetterCount(broker: MemoryBroker): number {
  return broker.channel(DEAD, 'kept').stats().depth
}

/** Simulates a power cut that loses everything written to topic `t` since the snapshot. */
function rollBackTopic(files: MemoryFiles, snapshot: MemoryFiles): void {
  for (const file of files.allFiles()) {
    if (!file.includes('/t/')) continue
    const content = snapshot.readWhole(file)
    if (content === undefined) files.remove(file)
    else files.put(file, content)
  }
}

/** Simulates a power cut that loses the message `m` but keeps its dead letter. */
async function powerCutAfter(
  deadLetter: (broker: MemoryBroker, consumer: Consumer) => void,
): Promise<MemoryBroker> {
  const first = withOneAttempt()
  assert.equal(first.c.stats().depth, 0)
  first.advance(2_000)
  const snapshot = first.files.clone()
  const broker = first.afterKill()
  const consumer = broker.consume()
  broker.pub('m')
  deadLetter(broker, consumer)
  broker.run()
  const { files } = await broker.reopen()
  rollBackTopic(files, snapshot)
  return new MemoryBroker({}, files)
}

test('a message that fails again within a second after a seek gets a second dead letter', () => {
  const broker = withOneAttempt()
  const consumer = broker.consume()
  broker.pub('m')
  requeueAll(consumer)
  broker.run()
  seek(broker, 'beginning')
  // The first dead letter does not apply to the replayed delivery.
  assert.deepEqual(bodiesOf(drain(broker.afterKill(), 't', 'c')), ['m'])
  requeueAll(consumer)
  broker.run()
  assert.equal(deadLetterCount(broker), 2)
  const killed = broker.afterKill()
  assert.equal(deadLetterCount(killed), 2)
  assert.deepEqual(drain(killed, 't', 'c'), [])
})

test('if a power cut loses a message but not its dead letter, the next message gets a new id', async () => {
  const cut = await powerCutAfter((_, consumer) => requeueAll(consumer))
  assert.equal(deadLetterCount(cut), 1)
  const next = cut.consume()
  cut.pub('next')
  assert.deepEqual(next.takeBodies(), ['next'])
})

test('forged dead letters cannot exhaust the message ids', () => {
  const broker = withOneAttempt()
  const consumer = broker.consume()
  broker.pub('m')
  const id = consumer.take()[0]!.id
  const forged = `${id.slice(0, 6)}7000000000/${broker.c.own.epoch}`
  broker.publish(DEAD, 'x', 0, { '##dead_from': 't/c', '##dead_id': forged })
  broker.run()
  const killed = broker.afterKill()
  const next = killed.consume()
  killed.pub('next')
  const number = Number.parseInt(next.take().at(-1)!.id.slice(6), 16)
  assert.ok(number < 2 ** 30, `${number}`)
})

test('a dead letter acknowledged after a seek settles nothing', () => {
  const broker = withOneAttempt({ ackAfter: 'fsync' })
  const consumer = broker.consume()
  broker.pub('m')
  requeueAll(consumer)
  // It is written, and its sync has only begun.
  for (let i = 0; i < 3; i++) broker.turn.run()
  assert.equal(broker.topic(DEAD).endSequence, 2)
  assert.equal(broker.c.stats().deadCount, 0)
  seek(broker, 'beginning')
  assert.deepEqual(consumer.takeBodies(), ['m'])
  assert.equal(broker.c.stats().inFlightCount, 1)
})

test('dead-lettering waits for a checkpoint before it exceeds what recovery scans', () => {
  const count = 100_001
  const broker = withOneAttempt()
  const consumer = broker.consume('c', { readyCount: count })
  broker.run()
  const all = bodies(1, count)
  for (let i = 0; i < count; i += 10_000) broker.mpub(all.slice(i, i + 10_000))
  broker.t.own.saver.saveChannel(broker.c.own)
  requeueAll(consumer)
  broker.run()
  const deadLettered = deadLetterCount(broker)
  assert.equal(deadLettered, 50_000)
  const killed = broker.afterKill()
  assert.equal(killed.c.stats().depth, count - deadLettered)
  // The checkpoint is written ahead of schedule.
  for (let i = 0; i < 20; i++) broker.advance(10)
  assert.equal(deadLetterCount(broker), count)
  broker.advance(2_000)
  assert.equal(broker.afterKill().c.stats().depth, 0)
})

test('a failed message whose backoff has elapsed is delivered, not deferred again', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ retry: '1s..1s' })
  const consumer = broker.consume()
  broker.pub('m')
  requeueAll(consumer)
  broker.advance(1_000)
  assert.equal(consumer.take().length, 1)
})

test('dead letters are not dead-lettered unless their own topic sets max_attempts', () => {
  const broker = withOneAttempt()
  const consumer = broker.consume()
  broker.pub('m')
  requeueAll(consumer)
  broker.run()
  const reader = broker.subscribe(DEAD, 'kept')
  for (let i = 0; i < 10; i++) {
    broker.run()
    requeueAll(reader)
  }
  broker.run()
  assert.equal(reader.newest.attempts, 11)
  broker.topic(DEAD).changeSettings({ max_attempts: 11 })
  requeueAll(reader)
  broker.run()
  assert.equal(broker.channel(`${DEAD}.kept.dead`, 'kept').stats().depth, 1)
})

test('returned messages are accepted by a full channel, and while nsqd drains', () => {
  const broker = withOneAttempt()
  broker.t.changeSettings({ max_depth: 1 })
  broker.consume('other')
  broker.channel('t', 'c')
  broker.pub('m')
  assert.throws(() => broker.pub('refused'), /is full/)
  broker.isDraining = true
  broker.t.intake.publishFor('c' as ChannelName, Buffer.from('returned'), false, true)
  broker.isDraining = false
  assert.throws(() => broker.pub('refused in the same turn'), /is full/)
  broker.run()
  assert.equal(broker.c.stats().depth, 2)
})

test('with --ack-after=fsync a message is settled only once its dead letter is synced', () => {
  for (const isSyncBroken of [false, true]) {
    const inner = new MemoryFiles(new ManualClock())
    const files = new FaultyFiles(inner)
    const options = { ackAfter: 'fsync', topics: [{ match: '*', max_attempts: 1 }] } as const
    const broker = new ManualBroker(files, options)
    const consumer = broker.subscribe('t', 'c')
    broker.publish('t', 'm')
    broker.advance(2_000)
    inner.writeBack(() => true)
    if (isSyncBroken) files.fail('syncLater', inputOutput)
    requeueAll(consumer)
    // The dead letter is written, but no sync has completed.
    for (let i = 0; i < 3; i++) broker.turn.run()
    if (isSyncBroken) broker.run()
    const killed = new MemoryBroker(
      options,
      inner.afterKill(),
      new ManualClock(broker.clock.wallMs()),
    )
    killed.run()
    const cut = new MemoryBroker(options, killed.files.afterPowerCut(HARSHEST_CUT))
    assert.ok(cut.c.stats().depth + deadLetterCount(cut) > 0, `sync is broken: ${isSyncBroken}`)
  }
})

test('ids recorded in dead letters are not reused, even after their channel was reset', async () => {
  let id = ''
  const cut = await powerCutAfter((broker, consumer) => {
    id = consumer.take()[0]!.id
    const headers = { '##dead_from': 't/c', '##dead_id': `${id}/${broker.c.own.epoch + 1}` }
    broker.publish(DEAD, 'm', 0, headers)
  })
  const next = cut.consume()
  cut.pub('next')
  assert.notEqual(next.take()[0]!.id, id)
})
