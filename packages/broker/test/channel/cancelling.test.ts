import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { cancelMessage } from '../../src/topic/cancelling.ts'
import type { Cancelled } from '../../src/topic/part/cancellation.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { bodiesOf, drain, ManualBroker } from '../support/manual-broker.ts'
import { bodies } from '../support/consumer.ts'
import { FaultyFiles, noSpace } from '../support/faulty-files.ts'
import { MemoryBroker, withChannels, withSettings } from '../support/memory-broker.ts'

const NO_CHANNELS: Cancelled = { cancelled: [], late: [] }

/** Publishes a message and returns its id. */
function publishOne(broker: MemoryBroker, body: string, delayMs = 0): string {
  const { from } = broker.publish('t', body, delayMs)
  broker.run()
  return broker.t.intake.idOf(from)
}

/** Cancels, and lets checkpoints be written. */
async function cancel(broker: MemoryBroker, id: string): Promise<Cancelled | undefined> {
  const result = cancelMessage(broker.t, id)
  broker.advance(2_000)
  return result
}

test('a cancelled deferred message is not delivered in any channel, even after a crash', async () => {
  const broker = withChannels('c', 'other')
  const id = publishOne(broker, 'later', 10_000)
  broker.pub('m')
  assert.deepEqual(await cancel(broker, id), { cancelled: ['c', 'other'], late: [] })
  for (const one of [broker.afterKill(), broker]) {
    assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['m'])
    assert.equal(one.channel('t', 'other').stats().deferredCount, 0)
  }
})

test('a crash during a cancellation that has freed the id does not keep the message', () => {
  const broker = withSettings({ dedupe_by: 'body' })
  broker.channel('t', 'c')
  const id = publishOne(broker, 'm')
  void cancelMessage(broker.t, id)
  broker.run()
  const next = broker.afterKill()
  next.pub('m')
  assert.deepEqual(bodiesOf(drain(next.afterKill(), 't', 'c')), ['m'])
  assert.deepEqual(
    drain(next, 't', 'c').map((one) => one.id === id),
    [false],
  )
})

test('the result lists the channels that have the message in flight or settled', async () => {
  const broker = withChannels('waiting', 'refused', 'done', 'holding')
  const id = publishOne(broker, 'm')
  const [requeuing, finishing] = ['refused', 'done', 'holding'].map((name) => broker.consume(name))
  broker.run()
  requeuing!.requeue(requeuing!.newest, 60_000)
  finishing!.finishAll()
  assert.deepEqual(await cancel(broker, id), {
    cancelled: ['waiting', 'refused'],
    late: ['done', 'holding'],
  })
  assert.deepEqual(drain(broker, 't', 'waiting'), [])
  assert.equal(broker.channel('t', 'refused').stats().deferredCount, 0)
})

test('a cancelled message that is then lost is counted once', async () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  broker.channel('t', 'c')
  broker.pub('m1', 'm2')
  const result = cancelMessage(broker.t, publishOne(broker, 'm3'))
  // The checkpoint is written before the messages.
  broker.advance(1_100)
  assert.deepEqual(await result, { cancelled: ['c'], late: [] })
  const next = broker.afterKill()
  next.pub('n1', 'n2', 'n3')
  assert.equal(next.channel('t', 'c').stats().depth, 3)
  assert.deepEqual(bodiesOf(drain(next, 't', 'c')), ['n1', 'n2', 'n3'])
})

test('cancelling resolves only after a checkpoint', async () => {
  const broker = withChannels('c')
  broker.advance(2_000)
  const id = publishOne(broker, 'm')
  let isResolved = false
  void cancelMessage(broker.t, id).then(() => (isResolved = true))
  await Promise.resolve()
  assert.equal(isResolved, false)
  assert.deepEqual(bodiesOf(drain(broker.afterKill(), 't', 'c')), ['m'])
  assert.deepEqual(drain(broker, 't', 'c'), [])
})

test('a message stays cancelled if the cursor passes it while a checkpoint is written', async () => {
  const broker = withChannels('c')
  broker.mpub(bodies(1, 3))
  const id = broker.t.intake.idOf(2)
  assert.deepEqual(await cancel(broker, id), { cancelled: ['c'], late: [] })
  const saving = broker.t.own.saver.saveChannelInSteps(broker.c.own, true)
  saving.next()
  const consumer = broker.consume()
  broker.run()
  assert.deepEqual(consumer.takeBodies(), ['m1', 'm3'])
  while (saving.next().done !== true);
  assert.deepEqual(bodiesOf(drain(broker.afterKill(), 't', 'c')), ['m1', 'm3'])
})

test('an unreleased message of a paused topic can be cancelled, deferred or not', async () => {
  const broker = withChannels('c')
  broker.t.setPaused(true)
  const ids = [publishOne(broker, 'm1'), publishOne(broker, 'm2', 5_000), publishOne(broker, 'm3')]
  for (const id of ids.slice(0, 2)) {
    assert.deepEqual(await cancel(broker, id), { cancelled: ['c'], late: [] })
  }
  const killed = broker.afterKill()
  for (const one of [broker, killed]) {
    one.t.setPaused(false)
    assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['m3'])
  }
})

test('on a full disk, cancelling an unreleased message waits until it is persisted', async () => {
  const files = new FaultyFiles(new MemoryFiles(new ManualClock()))
  const broker = new ManualBroker(files)
  const topic = broker.topic('t')
  topic.setPaused(true)
  const { from } = broker.publish('t', 'm')
  broker.run()
  files.fail('replace', noSpace)
  let result: Cancelled | undefined
  const resolved = cancelMessage(topic, topic.intake.idOf(from)).then((value) => (result = value))
  broker.advance(5_000)
  await turn()
  assert.equal(result, undefined)
  files.heal()
  broker.advance(10_000)
  await resolved
  assert.deepEqual(result, NO_CHANNELS)
})

test('cancelling waits until the deletion of a channel deleted meanwhile is persisted', async () => {
  const files = new FaultyFiles(new MemoryFiles(new ManualClock()))
  const broker = new ManualBroker(files)
  const { name } = broker.channel('t', 'c')
  const topic = broker.topic('t')
  const { from } = broker.publish('t', 'm')
  broker.advance(2_000)
  files.fail('replace', noSpace)
  let result: Cancelled | undefined
  const resolved = cancelMessage(topic, topic.intake.idOf(from)).then((value) => (result = value))
  topic.deleteChannel(name)
  await turn()
  assert.equal(result, undefined)
  files.heal()
  broker.advance(10_000)
  await resolved
  assert.deepEqual(result, { cancelled: ['c'], late: [] })
})

test('cancelling works in a topic without channels, and a second attempt finds nothing', async () => {
  const broker = new MemoryBroker()
  const id = publishOne(broker, 'm1')
  broker.pub('m2')
  assert.deepEqual(await cancel(broker, id), NO_CHANNELS)
  assert.equal(await cancel(broker, id), undefined)
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['m2'])
})

test('a single-channel message is not reported as late for other channels', async () => {
  const broker = withChannels('c', 'other')
  const number = broker.t.intake.publishFor(broker.c.name, Buffer.from('m'), false)
  broker.run()
  const result = await cancel(broker, broker.t.intake.idOf(number))
  assert.deepEqual(result, { cancelled: ['c'], late: [] })
})

test('ids of other topics and unassigned ids are not found', async () => {
  const broker = withChannels('c')
  const { from } = broker.publish('else', 'm')
  const other = broker.topic('else').intake.idOf(from)
  publishOne(broker, 'm')
  for (const id of [other, broker.t.intake.idOf(2), 'x', '']) {
    assert.equal(await cancel(broker, id), undefined, id)
  }
})
