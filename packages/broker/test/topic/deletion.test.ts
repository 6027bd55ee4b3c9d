import assert from 'node:assert/strict'
import { test } from 'node:test'

import { PublishFailure } from '../../src/log/outcomes.ts'
import { bodiesOf, drain, freshFiles, ManualBroker } from '../support/manual-broker.ts'
import { bodies } from '../support/consumer.ts'
import { FaultyFiles, noSpace } from '../support/faulty-files.ts'
import { MemoryBroker, withChannels } from '../support/memory-broker.ts'

test('a deleted channel closes its subscribers and accepts no more', () => {
  const broker = withChannels('other')
  const consumer = broker.consume()
  broker.pub('m1')
  const { c } = broker
  assert.ok(broker.t.deleteChannel(c.name))
  assert.equal(broker.t.deleteChannel(c.name), false)
  assert.ok(c.isExiting)
  assert.ok(consumer.isClosed)
  broker.pub('m2')
  consumer.leave()
  broker.advance(100_000)
  assert.deepEqual(consumer.takeBodies(), ['m1'])
})

test('a recreated channel starts at the end', () => {
  const broker = withChannels('other')
  const first = broker.consume()
  broker.mpub(bodies(1, 5))
  broker.t.deleteChannel(broker.c.name)
  first.leave()
  broker.pub('m6')
  const second = broker.consume()
  broker.pub('m7')
  assert.deepEqual(second.takeBodies(), ['m7'])
  assert.equal(second.finish(first.newest), 'not in flight')
})

test('when its last channel is deleted, a topic buffers again', async () => {
  const broker = withChannels('c')
  broker.mpub(bodies(1, 5))
  broker.t.deleteChannel(broker.c.name)
  assert.equal(broker.t.stats().depth, 0)
  broker.mpub(bodies(6, 8))
  assert.equal(broker.t.stats().depth, 3)
  const reopened = await broker.reopen()
  assert.equal(reopened.t.stats().depth, 3)
  const consumer = reopened.consume('new')
  reopened.run()
  assert.deepEqual(consumer.takeBodies(), bodies(6, 8))
})

test('a deleted channel stays deleted after a restart', async () => {
  const broker = withChannels('a', 'b')
  broker.pub('m1')
  broker.t.deleteChannel(broker.channel('t', 'a').name)
  broker.advance(5_000)
  const reopened = await broker.reopen()
  assert.deepEqual([...reopened.t.channels.keys()], ['b'])
})

test('a channel that a full disk kept from being removed resumes its position after a crash', () => {
  const disk = freshFiles()
  const files = new FaultyFiles(disk)
  const broker = new ManualBroker(files)
  const reader = broker.subscribe('t', 'c')
  broker.channel('t', 'other')
  reader.readyCount = 1
  for (const body of ['m1', 'm2']) broker.publish('t', body)
  broker.run()
  reader.readyCount = 0
  reader.finish(reader.deliveries[0]!)
  broker.advance(2_000)
  files.fail('replace', noSpace)
  broker.topic('t').deleteChannel(broker.channel('t', 'c').name)
  assert.deepEqual(bodiesOf(drain(new ManualBroker(disk.clone()), 't', 'c')), ['m2'])
  files.heal()
  broker.advance(10_000)
  assert.deepEqual([...new ManualBroker(disk.clone()).topic('t').channels.keys()], ['other'])
})

test('a deleted topic closes its subscribers and fails its pending publishes', () => {
  const broker = new MemoryBroker()
  const consumer = broker.consume()
  const topic = broker.t
  broker.publish('t', 'm1')
  const end = topic.endSequence
  assert.equal(topic.intake.outcomeOf(end - 1, end), 'pending')
  assert.ok(broker.delete('t'))
  assert.equal(broker.delete('t'), false)
  assert.ok(consumer.isClosed)
  assert.deepEqual(
    topic.intake.outcomeOf(end - 1, end),
    new PublishFailure('maintenance', 'exiting'),
  )
  assert.throws(() => topic.intake.publish(Buffer.from('x'), 0, 1, 0), { message: 'exiting' })
  broker.run()
  assert.deepEqual(consumer.takeBodies(), [])
  assert.equal(broker.find('t'), undefined)
})

test('a recreated topic is empty and assigns different ids', async () => {
  const broker = new MemoryBroker()
  const first = broker.consume()
  broker.pub('m1')
  const old = first.newest
  broker.delete('t')
  first.leave()
  const second = broker.consume()
  broker.pub('m2')
  assert.deepEqual(second.takeBodies(), ['m2'])
  assert.notEqual(second.newest.id, old.id)
  assert.equal(second.finish(old), 'not in flight')
  assert.equal(second.finish(second.newest), 'done')
  second.leave()
  broker.delete('t')
  const reopened = await broker.reopen()
  assert.equal(reopened.size, 0)
  const third = reopened.consume()
  reopened.pub('m3')
  assert.notEqual(third.newest.id, second.newest.id)
})

test('a deleted topic leaves no file behind', () => {
  const broker = new MemoryBroker()
  broker.consume()
  broker.mpub(bodies(1, 100))
  broker.advance(2_000)
  assert.ok(broker.files.allFiles().some((file) => file.includes('/t/')))
  broker.delete('t')
  broker.advance(5_000)
  assert.deepEqual(
    broker.files.allFiles().filter((file) => file.includes('/t/') || file.includes('deleted')),
    [],
  )
  assert.equal(broker.files.openCount, 0)
})
