import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'

import { STEP_MESSAGES } from '../../src/dedupe/replay-reader.ts'
import { ResolvedPosition } from '../../src/history/positions.ts'
import { cancelMessage, releaseDeadId } from '../../src/topic/cancelling.ts'
import { addPartition, otherNode } from '../support/partitions.ts'
import { bodiesOf, drain } from '../support/manual-broker.ts'
import { assertCountsAddUp, MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { listAll } from '../support/pages.ts'
import { seek } from '../support/seek.ts'
import { add, cancel, find, replace, REUSE, TRACKED } from './jobs.ts'

function retained(settings: object = TRACKED): MemoryBroker {
  const broker = withSettings({ retain_for: '1h', ...settings })
  broker.channel('t', 'c')
  return broker
}

function finishAll(broker: MemoryBroker): void {
  const consumer = broker.consume()
  broker.run()
  consumer.finishAll()
  consumer.leave()
  broker.pass(2_000)
}

async function cancelAt(broker: MemoryBroker, sequence: number): Promise<void> {
  broker.run()
  const cancelling = cancelMessage(broker.t, broker.t.intake.idOf(sequence))
  broker.pass(1_500)
  assert.deepEqual((await cancelling)?.cancelled, ['c'])
}

for (const settings of [{}, { dedupe_by: 'id' }, TRACKED]) {
  test(`a replay does not deliver, count or list cancelled messages, with ${JSON.stringify(settings)}`, async () => {
    const broker = retained(settings)
    add(broker, 'a', 'kept')
    add(broker, 'b', 'deferred', 9_000)
    add(broker, 'c', 'waiting')
    await cancelAt(broker, 2)
    await cancelAt(broker, 3)
    finishAll(broker)
    for (const one of [broker.afterKill(), await broker.afterKill().reopen(600_000), broker]) {
      assert.equal(seek(one, 'beginning'), 1)
      assertCountsAddUp(one)
      assert.deepEqual(listAll(one, {}), ['kept'])
      for (const each of [one.afterKill(), one])
        assert.deepEqual(bodiesOf(drain(each, 't', 'c')), ['kept'])
    }
  })
}

test('a replaced message stays out of a replay after its replacement has been deleted', () => {
  const broker = withSettings(TRACKED)
  broker.channel('t', 'c')
  add(broker, 'straggler', 'straggler', 3_000_000)
  add(broker, 'a', 'old')
  broker.pass(5_000)
  replace(broker, 'a', 'new')
  finishAll(broker)
  broker.pass(20_000)
  const next = broker.afterKill()
  assert.equal(seek(next, 'beginning'), 1)
  assert.deepEqual(listAll(next, {}), ['straggler'])
})

test('a replay of a partition leaves out what was cancelled on its former node', async () => {
  const dead = otherNode()
  dead.channel('t', 'c')
  dead.pub('kept', 'cancelled')
  await cancelAt(dead, 2)
  const broker = new MemoryBroker()
  addPartition(broker, dead)
  assert.equal(seek(broker, 'beginning'), 1)
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['kept'])
})

test('a replay includes the messages that have only freed their id, also after a kill', async () => {
  const broker = retained()
  add(broker, 'dead', 'dead')
  finishAll(broker)
  const releasing = releaseDeadId(broker.t, broker.t.intake.idOf(1), Buffer.from('"dead"'))
  broker.pass(50)
  await releasing
  add(broker, 'emptied', 'emptied')
  add(broker, 'older', 'emptied by 0.6.0')
  broker.run()
  assert.equal(broker.t.endSequence, 5)
  broker.t.emptyChannel(broker.c)
  const record = withHeaders(Buffer.from('{"##cancelled":"4"}'), Buffer.from('-'))
  broker.t.intake.storeCancellation(record, 0, record.length, 0)
  broker.run()
  seek(broker, 'beginning')
  for (const one of [broker.afterKill(), broker])
    assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['dead', 'emptied', 'emptied by 0.6.0'])
})

test('an id that several replayed messages have finds each of them in turn', async () => {
  let broker = retained()
  for (const body of ['first', 'second']) {
    add(broker, 'a', body, 0, REUSE)
    finishAll(broker)
  }
  broker = await broker.reopen(60_000)
  seek(broker, 'beginning')
  for (const body of ['second', 'first']) {
    assert.deepEqual([add(broker, 'a', 'again'), find(broker, 'a')], [false, body])
    assert.ok(await cancel(broker, 'a'))
  }
  assert.deepEqual(drain(broker, 't', 'c'), [])
})

test('a run that a cancellation came too late for keeps its id and is retried, also after a kill', () => {
  const broker = retained()
  const consumer = broker.consume()
  add(broker, 'a', 'running')
  broker.run()
  add(broker, 'a', '-', 0, { '##cancel': '1' })
  broker.run()
  consumer.leave()
  for (const one of [broker.afterKill(), broker]) {
    assert.deepEqual([find(one, 'a'), add(one, 'a', 'next')], ['running', false])
    assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['running'])
  }
})

test('a long replay is read before its first delivery and before a lookup', async () => {
  const first = retained()
  add(first, 'a', 'old')
  first.mpub(Array.from({ length: 5 * STEP_MESSAGES }, () => 'filler'))
  replace(first, 'a', 'new')
  first.run()
  seek(first, 'end')
  const broker = await first.reopen(60_000)
  // As beyond the limit of the list.
  broker.t.own.removals.omitted.clear()
  const start = new ResolvedPosition(new Map([[broker.t.own, 0]]))
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.t.seekChannel(broker.c, start)
  broker.run()
  assert.deepEqual(consumer.takeBodies(), ['filler'])

  seek(broker, 'end')
  const next = await broker.reopen()
  next.t.seekChannel(next.c, new ResolvedPosition(new Map([[next.t.own, 0]])))
  assert.equal(find(next, 'a'), 'new')
})
