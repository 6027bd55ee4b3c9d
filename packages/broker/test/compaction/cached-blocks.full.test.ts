// A block that was read from a compacted segment stays in memory while the log's holes change.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { resolvePosition } from '../../src/history/positions.ts'
import { doAll } from '../../src/base/steps.ts'
import type { Consumer } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

/** More than the smallest pool holds, even after compaction. The last one is kept in every case, as compaction does. */
const SEQUENCES = Array.from({ length: 9_001 }, (_, i) => i + 1)
const OPTIONS = { maxBytesPerFile: 1_000_000, tailBytes: 1, tailBytesPerTopic: 1 }
const PADDING = 'x'.repeat(600)

const bodyOf = (n: number): string => JSON.stringify({ k: n % 101, n, PADDING })
const everyNth = (step: number): number[] => SEQUENCES.filter((sequence) => sequence % step === 1)

function publishAll(broker: MemoryBroker): void {
  for (let i = 0; i < SEQUENCES.length; i += 100)
    broker.mpub(SEQUENCES.slice(i, i + 100).map(bodyOf))
}

/** Cancels all other messages of the channel `c`, and waits for compaction. */
function keepOnly(broker: MemoryBroker, kept: readonly number[]): void {
  const before = broker.t.log.diskBytes
  const isKept = new Set(kept)
  const others = SEQUENCES.filter((sequence) => !isKept.has(sequence))
  broker.c.own.admin.take(others, false)
  for (let i = 0; i < 30; i++) broker.advance(1_000)
  assert.ok(broker.t.log.diskBytes < before / 2, 'the log is compacted')
}

function drain(broker: MemoryBroker, consumer: Consumer): number[] {
  consumer.setReady(100)
  const numbers: number[] = []
  for (broker.run(); consumer.inFlight > 0; broker.run()) {
    for (const body of consumer.finishAll()) numbers.push((JSON.parse(body) as { n: number }).n)
  }
  return numbers
}

for (const setting of ['order_by', 'fair_by']) {
  test(`${setting} delivers from a block whose segment was compacted again`, async (t) => {
    const before = new MemoryBroker(OPTIONS)
    before.t.changeSettings({ [setting]: 'json:/k' }, before.c.name)
    publishAll(before)
    keepOnly(before, everyNth(3))
    const broker = await before.reopen()
    broker.run()

    // The consumer has no room by the time that the first block has been read.
    const consumer = broker.consume('c', { readyCount: 1 })
    const read = broker.files.readLater.bind(broker.files)
    const stopConsumer: typeof read = (...args) => {
      consumer.setReady(0)
      read(...args)
    }
    t.mock.method(broker.files, 'readLater', stopConsumer, { times: 1 })
    broker.run()
    assert.equal(consumer.inFlight, 0)
    keepOnly(broker, everyNth(9))

    const numbers = drain(broker, consumer).toSorted((a, b) => a - b)
    assert.deepEqual(numbers, everyNth(9))
  })
}

test('an ephemeral channel replays from a block whose segment was deleted', async () => {
  const before = new MemoryBroker(OPTIONS)
  publishAll(before)
  keepOnly(before, everyNth(3))
  const broker = await before.reopen()
  const consumer = broker.consume('replay#ephemeral', { readyCount: 1 })
  broker.t.seekChannel(consumer.channel, doAll(resolvePosition(broker.t, { kind: 'beginning' }))!)
  broker.run()
  assert.deepEqual(consumer.finishAll(), [bodyOf(1)])
  consumer.setReady(0)
  keepOnly(broker, everyNth(3).slice(-10))

  const numbers = drain(broker, consumer)
  // History may disappear under such a channel, but it never gets anything else.
  const delivered = new Set(numbers)
  assert.deepEqual(
    numbers,
    everyNth(3).filter((n) => delivered.has(n)),
  )
  assert.deepEqual(numbers.slice(-10), everyNth(3).slice(-10))
  assert.equal(consumer.channel.own.pendingCount, 0)
})
