import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { deadTopicName } from '../../src/base/dead-letter-names.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { cancel, promote } from '../dedupe/jobs.ts'
import { assertCountsAddUp, MemoryBroker } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'
import { addFamily, familyBroker, progressOf, workOff } from './support.ts'

const HOUR_MS = 3_600_000

test('a parent is delivered once its last child has ended, in whatever order they end', () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a', 'b', 'c'])
  const consumer = broker.consume('c', { takesHeaders: true })
  broker.run()
  const [a, b, c] = consumer.take()
  assert.deepEqual([a!.body, b!.body, c!.body], ['a', 'b', 'c'])
  for (const [ended, child] of [c!, a!, b!].entries()) {
    assert.equal(progressOf(broker, 'p'), `${ended}/3`)
    assert.deepEqual(consumer.take(), [])
    consumer.finish(child)
    broker.run()
  }
  const parent = consumer.newest
  // The hash is part of the format on disk.
  const links = { '##children': `${a!.id}/3`, '##children_hash': '1127780746' }
  assert.deepEqual(JSON.parse(parent.headers!), { '##id': 'p', ...links })
  assert.deepEqual(JSON.parse(a!.headers!), { '##parent': 'p', '##child': `${parent.id}/3` })
  assert.deepEqual(consumer.finishAll(), ['p'])
  broker.run()
  assertCountsAddUp(broker)
  assert.equal(broker.c.own.families, undefined)
})

test('a parent without children is delivered at once, and a repeated add stores nothing', () => {
  const broker = familyBroker()
  assert.equal(addFamily(broker, 'p', []), true)
  assert.equal(addFamily(broker, 'p', ['a']), false)
  assert.deepEqual(workOff(broker), ['p'])
})

test('an invalid child refuses the whole family', () => {
  const broker = familyBroker()
  const children = ['a', { body: 'b', headers_json: '{"##id":"x"}' }]
  assert.throws(() => addFamily(broker, 'p', children), PublishFailure)
  assert.equal(broker.t.endSequence, 1)
})

test('a parent cannot be promoted, and outwaits any time', async () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a'])
  assert.deepEqual(await promote(broker, 'p'), [])
  const reopened = await broker.reopen(20 * 365 * 24 * HOUR_MS)
  assert.equal(progressOf(reopened, 'p'), '0/1')
  assert.deepEqual(workOff(reopened), ['a', 'p'])
})

test('a crash at any byte of the write leaves the whole family or none of it', () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a', { body: 'b', delay_ms: 500 }, 'c'])
  const [segment] = broker.files.allFiles().filter((file) => file.endsWith('.log'))
  const content = broker.files.readWhole(segment!)!
  const outcomes = new Set<string>()
  for (let bytes = 0; bytes <= content.length; bytes += bytes < content.length - 7 ? 7 : 1) {
    const files = broker.files.clone()
    files.put(segment!, content.subarray(0, bytes))
    const topics = [{ match: 't', dedupe_by: 'id', track_ids: true }]
    // The second kill comes before any checkpoint.
    const restarted = new MemoryBroker({ topics }, files).afterKill()
    outcomes.add(`${addFamily(restarted, 'p', ['x'])} ${workOff(restarted).toSorted().join()}`)
  }
  assert.deepEqual([...outcomes], ['true p,x', 'false a,b,c,p'])
})

test('a copy of a child is an ordinary message', () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a'])
  const consumer = broker.consume('c', { takesHeaders: true })
  broker.run()
  const headers = JSON.parse(consumer.newest.headers!) as object
  consumer.leave()
  broker.publish('t', 'copy', 0, headers)
  const cancelling = cancel(broker, 'p')
  return cancelling.then(() => assert.deepEqual(workOff(broker.afterKill()), ['copy']))
})

test('cancelling a parent cancels its children, and a running one is not retried', async () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a', 'b', { body: 'c', delay_ms: 3_000 }])
  addFamily(broker, 'q', ['d'])
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.run()
  consumer.setReady(0)
  assert.equal(await cancel(broker, 'p'), true)
  assert.deepEqual(workOff(broker.afterKill()), ['d', 'q'])
  consumer.requeue(consumer.newest, 0)
  assert.deepEqual(workOff(broker), ['d', 'q'])
})

test('a parent that a paused topic withholds takes its children with it', async () => {
  const broker = familyBroker()
  broker.t.setPaused(true)
  addFamily(broker, 'p', ['a', 'b'])
  addFamily(broker, 'q', ['c'])
  assert.equal(await cancel(broker, 'p'), true)
  broker.t.setPaused(false)
  assert.deepEqual(workOff(broker), ['c', 'q'])
})

test('a replay runs the children again and then their parent, and leaves out a cancelled family', async () => {
  const broker = familyBroker({ retain_for: '1h' })
  addFamily(broker, 'p', ['a', 'b'])
  addFamily(broker, 'q', ['c'])
  await cancel(broker, 'q')
  assert.deepEqual(workOff(broker), ['a', 'b', 'p'])
  seek(broker, 'beginning')
  assert.equal(progressOf(broker, 'p'), '0/2')
  assert.deepEqual(workOff(broker), ['a', 'b', 'p'])
})

test('each channel waits for its own children, also one that copies another', () => {
  const broker = familyBroker()
  const copy = broker.channel('t', 'copy')
  broker.channel('t', 'other')
  addFamily(broker, 'p', ['a', 'b'])
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.run()
  consumer.setReady(0)
  consumer.finishAll()
  seek(broker, 'channel:c', copy)
  assert.deepEqual(workOff(broker, 'other'), ['a', 'b', 'p'])
  assert.equal(progressOf(broker, 'p'), '1/2')
  assert.deepEqual(workOff(broker, 'copy'), ['b', 'p'])
})

test('emptying a channel discards parents with their children', () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a'])
  broker.t.emptyChannel(broker.c)
  assert.equal(addFamily(broker, 'p', ['b']), true)
  assert.deepEqual(workOff(broker), ['b', 'p'])
})

test('children that a limit discards have ended', () => {
  const broker = familyBroker({ max_depth: 2, when_full: 'drop_oldest' })
  addFamily(broker, 'p', [{ body: 'a', delay_ms: 500 }])
  addFamily(broker, 'q', ['b', 'c'])
  broker.pub('x', 'y')
  assert.equal(progressOf(broker, 'p'), '0/1')
  assert.equal(progressOf(broker, 'q'), undefined)
})

test('a filter keeps a parent that it rejects until the children have ended', () => {
  const broker = familyBroker()
  broker.topic('t').settings.change({ filter: 'json:/page in *' }, broker.c.name)
  broker.topic('t').settingsChanged()
  addFamily(broker, 'p', ['{"page":1}'])
  assert.equal(broker.c.own.pendingCount, 2)
  assert.deepEqual(workOff(broker), ['{"page":1}'])
  assert.equal(broker.c.own.pendingCount, 0)
})

test("the children's records outlast keep_finished while their parent has not ended", () => {
  const broker = familyBroker({ keep_finished: '10s' }, { maxBytesPerFile: 300 })
  const records = (): number => broker.topic('t.c._tsq_finished').own.kept!.count
  addFamily(broker, 'p', ['a', 'b', { body: 'c', delay_ms: 120_000 }])
  assert.deepEqual(workOff(broker), ['a', 'b'])
  broker.pass(60_000)
  assert.equal(records(), 2)
  const restarted = broker.afterKill()
  restarted.pass(60_000)
  assert.equal(restarted.topic('t.c._tsq_finished').own.kept!.count, 2)
  broker.pass(60_000)
  assert.deepEqual(workOff(broker), ['c', 'p'])
  broker.pass(60_000)
  assert.equal(records(), 0)
})

test('a parent also waits for the retry of a dead child, after a kill too', () => {
  const broker = familyBroker()
  addFamily(broker, 'p', ['a', 'b'])
  const consumer = broker.consume('c', { takesHeaders: true })
  broker.run()
  const [a, b] = consumer.take()
  consumer.setReady(0)
  consumer.finish(a!)
  const headers = Buffer.from(a!.headers!)
  const retry = Buffer.concat([Buffer.of(0, headers.length), headers, Buffer.from('a again')])
  broker.t.intake.publishFor('c' as ChannelName, retry, true, true)
  consumer.finish(b!)
  broker.advance(2_000)
  for (const one of [broker.afterKill(), broker]) {
    one.run()
    assert.equal(progressOf(one, 'p'), '1/2')
    const worker = one.consume('c')
    for (const body of ['a again', 'p']) {
      one.advance(1_000)
      assert.deepEqual(worker.finishAll(), [body])
    }
  }
})

test('no kill lets the parent of a dead child run, not even before its own dead letter is stored', () => {
  const broker = familyBroker({ max_attempts: 1, keep_finished: '1h', keep_results: true })
  addFamily(broker, 'p', ['a', 'b'])
  const consumer = broker.consume('c')
  broker.run()
  const [a, b] = consumer.take()
  consumer.requeue(a!, 0)
  broker.pass(2_000)
  const before = broker.afterKill()
  assert.deepEqual(workOff(before), ['b'])
  // The parent's dead letter cannot be written, so the checkpoint lists the parent as waiting.
  const dead = deadTopicName(broker.t.name, broker.c.name)!
  const { intake } = broker.topic(dead).own
  intake.publishDeadLetter = () => {
    throw new PublishFailure('other', 'refused')
  }
  consumer.finish(b!)
  broker.pass(2_000)
  assert.equal(broker.c.own.pendingCount, 1)
  const after = broker.afterKill()
  assert.deepEqual(workOff(after), [])
  for (const one of [before, after]) {
    assert.equal(one.topic(dead).own.kept!.count, 2)
    assert.equal(one.c.own.pendingCount, 0)
  }
})
