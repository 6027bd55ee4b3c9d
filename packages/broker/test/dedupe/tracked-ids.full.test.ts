import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT } from '../../src/in-memory/memory-files.ts'
import { IdTable } from '../../src/dedupe/id-table.ts'
import { inputOutput } from '../support/faulty-files.ts'
import { bodiesOf, drain, faultyBroker } from '../support/manual-broker.ts'
import { MemoryBroker, withChannels, withSettings } from '../support/memory-broker.ts'
import { add, cancel, find, replace, TRACKED } from './jobs.ts'

test('the table takes at most 36 bytes per id, and gives them back', () => {
  let oldest = 1
  const table = new IdTable(1, (sequence) => sequence >= oldest)
  const lookUp = (n: number): number => table.find(Buffer.from(`${n}`), 0, `${n}`.length)
  for (let n = 1; n <= 50_000; n++) {
    assert.equal(lookUp(n), 0)
    table.set(n)
    if (n >= 15_000 && n % 1_000 === 0) assert.ok(table.bytes <= 36 * n, `${table.bytes / n}`)
  }
  oldest = 50_000
  for (let i = 0; i < 256; i++) table.sweep()
  assert.deepEqual([lookUp(1), lookUp(50_000), table.count, table.bytes], [0, 50_000, 1, 1_280])
})

test('a cancellation frees the id, also after a kill', async () => {
  const broker = withSettings(TRACKED)
  broker.channel('t', 'c')
  add(broker, 'a', 'old')
  assert.ok(await cancel(broker, 'a'))
  for (const one of [broker.afterKill(), broker]) assert.ok(add(one, 'a', 'new'))
})

test('without track_ids a cancellation frees the id too, also after a kill', async () => {
  for (const broker of [withChannels('c'), withChannels()]) {
    broker.t.changeSettings({ dedupe_by: 'id' })
    add(broker, 'a', 'old', 9_000)
    assert.ok(await cancel(broker, 'a'))
    assert.deepEqual([broker.t.stats().depth, broker.t.stats().messageCount], [0, 1])
    for (const one of [broker.afterKill(), broker]) {
      assert.deepEqual([add(one, 'a', 'new'), add(one, 'a', 'again')], [true, false])
      assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['new'])
    }
  }
})

test('a repeat of an add, a cancellation and another add changes nothing', () => {
  let broker = withSettings(TRACKED)
  for (const isFirst of [true, false]) {
    const stored = [{ '##once': '1' }, { '##cancel': '2' }, { '##once': '3' }].map((headers, i) =>
      add(broker, 'a', `m${i}`, 0, headers),
    )
    assert.deepEqual(stored, [isFirst, isFirst, isFirst])
    broker.run()
    broker = broker.afterKill()
  }
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['m2'])
})

test('a cancellation counts neither in the depth of a paused topic nor towards max_depth', () => {
  const broker = withSettings({ ...TRACKED, max_depth: 1 })
  broker.channel('t', 'c')
  broker.t.setPaused(true)
  add(broker, 'a', 'old')
  add(broker, 'a', '-', 0, { '##cancel': '1' })
  broker.run()
  for (const one of [broker.afterKill(), broker])
    assert.deepEqual([one.t.stats().depth, add(one, 'b', 'new')], [0, true])
})

for (const directive of ['##cancel', '##replace']) {
  test(`an id stays free if a paused topic has dropped its ${directive}`, () => {
    const broker = withSettings({ ...TRACKED, dedupe_for: '1h' }, { maxBytesPerFile: 600 })
    const large = 'x'.repeat(600)
    broker.channel('t', 'c')
    add(broker, 'a', large)
    broker.run()
    broker.t.setPaused(true)
    add(broker, 'a', large, 0, { [directive]: '1' })
    broker.run()
    add(broker, 'b', large)
    broker.run()
    broker.t.empty()
    broker.pass(10_000)
    // The compaction of a replica stream leaves out dropped messages, as the loss of this segment does.
    broker.files.remove(broker.files.allFiles().filter((file) => file.endsWith('.log'))[1]!)
    assert.equal(add(broker.afterKill(), 'a', 'new'), true)
  })

  test(`an id stays taken if a power cut has lost a paused topic's ${directive}`, () => {
    const options = { topics: [{ match: 't', ...TRACKED, dedupe_for: '1h' }] }
    const broker = new MemoryBroker(options)
    broker.channel('t', 'c')
    const consumer = broker.consume()
    add(broker, 'a', 'first')
    broker.run()
    consumer.finishAll()
    broker.t.setPaused(true)
    broker.pass(10_000)
    const end = broker.t.endSequence
    broker.files.writeBack(() => true)
    add(broker, 'a', 'second', 0, { [directive]: '1' })
    broker.turn.run()
    broker.t.own.saver.saveStateNow()
    broker.files.writeBack((file) => file.endsWith('topic.json'))
    const left = broker.files.afterPowerCut(HARSHEST_CUT)
    const after = new MemoryBroker(options, left, new ManualClock(broker.clock.wallMs()))
    assert.equal(after.t.own.log.countBetween(end, after.t.endSequence), 0)
    assert.equal(add(after, 'a', 'first'), false)
  })
}

test('a paused topic drops down to max_depth at once, past a cancellation', () => {
  const broker = withSettings({ ...TRACKED, max_depth: 2, when_full: 'drop_oldest' })
  broker.channel('t', 'c')
  broker.t.setPaused(true)
  add(broker, 'a', 'old')
  add(broker, 'a', '-', 0, { '##cancel': '1' })
  for (const id of ['b', 'c', 'd']) add(broker, id, id)
  broker.run()
  assert.equal(broker.t.stats().depth, 2)
})

test('a replacement in a full, paused topic drops no other message', () => {
  const broker = withSettings({ ...TRACKED, max_depth: 2, when_full: 'drop_oldest' })
  broker.channel('t', 'c')
  broker.t.setPaused(true)
  for (const id of ['a', 'b']) add(broker, id, id)
  broker.run()
  add(broker, 'b', 'new', 0, { '##replace': '1' })
  broker.run()
  broker.t.setPaused(false)
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['a', 'new'])
})

test('a replacement that cannot be written leaves the earlier message', () => {
  const { broker, faulty } = faultyBroker({ topics: [{ match: 't', ...TRACKED }] })
  broker.channel('t', 'c')
  add(broker, 'a', 'old')
  broker.run()
  faulty.fail('writev', inputOutput)
  replace(broker, 'a', 'new')
  replace(broker, 'a', 'newer')
  broker.run()
  faulty.heal()
  assert.equal(find(broker, 'a'), 'old')
  assert.equal(replace(broker, 'a', 'new'), 'replaced')
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['new'])
})

test('a message stays replaced after a kill, although a paused topic has dropped its replacement', () => {
  const broker = withSettings(TRACKED)
  broker.channel('t', 'c')
  add(broker, 'a', 'first')
  broker.pass(2_000)
  broker.t.setPaused(true)
  for (const body of ['second', 'third', 'fourth']) {
    replace(broker, 'a', body)
    broker.run()
  }
  const next = broker.afterKill()
  next.t.setPaused(false)
  assert.deepEqual(bodiesOf(drain(next, 't', 'c')), ['fourth'])
})

test('the retry of a publish whose sync has failed is stored in its place', () => {
  const { broker, faulty } = faultyBroker({
    topics: [{ match: 't', ...TRACKED }],
    ackAfter: 'fsync',
  })
  broker.channel('t', 'c')
  faulty.fail('syncLater', inputOutput)
  add(broker, 'a', 'first')
  broker.run()
  faulty.heal()
  assert.ok(add(broker, 'a', 'retry'))
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['retry'])
})

test('turning it on finds the backlog, and discards none of it', () => {
  const broker = withSettings({ dedupe_by: 'off' }, { ackAfter: 'memory' })
  add(broker, 'a', 'first')
  add(broker, 'a', 'second')
  broker.pass(3_000)
  add(broker, 'b', 'unwritten')
  broker.t.changeSettings(TRACKED)
  assert.deepEqual([find(broker, 'a'), find(broker, 'b')], ['second', 'unwritten'])
  assert.equal(drain(broker, 't', 'c').length, 3)
})

test('an id outlasts the compaction of its segment', async () => {
  const broker = withSettings(TRACKED, { maxBytesPerFile: 1_000_000 })
  const consumer = broker.consume()
  for (let i = 0; i < 400; i++) {
    add(broker, `${i}`, i % 20 === 0 ? 'late' : 'x'.repeat(50_000), i % 20 === 0 ? 86_400_000 : 0)
    broker.run()
    consumer.finishAll()
  }
  broker.pass(300_000)
  assert.ok(broker.t.log.diskBytes < 10_000_000, `${broker.t.log.diskBytes}`)
  const next = await broker.reopen()
  assert.deepEqual(
    [find(next, '20'), add(next, '20', 'x'), add(next, '21', 'x')],
    ['late', false, true],
  )
})

test('at max_tracked_ids only new ids are refused', async () => {
  const broker = withSettings({ ...TRACKED, max_tracked_ids: 1_000 })
  broker.channel('t', 'c')
  for (let i = 0; i < 1_000; i++) add(broker, `${i}`, 'x')
  assert.throws(() => add(broker, 'more', 'x'), /max_tracked_ids=1000/)
  assert.equal(replace(broker, '1', 'y'), 'replaced')
  await cancel(broker, '2')
  assert.ok(add(broker, 'more', 'x'))
})
