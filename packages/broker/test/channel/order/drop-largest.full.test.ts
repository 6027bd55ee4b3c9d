import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Entries, NEWER, OLDER } from '../../../src/channel/order/index/entries.ts'
import { MAX_READY_KEYS } from '../../../src/channel/order/lookahead.ts'
import { drain, orderedBroker, publish } from './keyed-broker.ts'

const flood = (count: number): string[] => Array.from({ length: count }, (_, i) => `x${i}`)

test('a flood is found behind more keys than a channel otherwise looks ahead', () => {
  const keys = MAX_READY_KEYS + 10
  const broker = orderedBroker({ max_depth: keys + 5, when_full: 'drop_largest' })
  broker.mpub(Array.from({ length: keys }, (_, k) => JSON.stringify({ k })))
  publish(broker, ...flood(50))
  assert.equal(broker.c.stats().droppedCount, 45)
  assert.equal(broker.c.own.view().window.held.countIn(1, keys + 1), keys)
})

test('a channel whose index is smaller than max_depth refuses publishes instead of guessing', () => {
  const broker = orderedBroker({ max_depth: 5, when_full: 'drop_largest' })
  Object.assign(broker.channelLimits, { maxHeld: 3 })
  publish(broker, 'a1', 'b1', 'c1', ...flood(4))
  assert.throws(() => publish(broker, 'x4'), /key index is too small for drop_largest/)
  assert.equal(drain(broker), 'a1 b1 c1 x0 x1 x2 x3')
  publish(broker, 'x4')
})

test('the entries of dropped messages do not fill the index', () => {
  const broker = orderedBroker({ max_depth: 3, when_full: 'drop_largest' })
  Object.assign(broker.channelLimits.indexMemory, { maxBytes: 100_000 })
  publish(broker, 'a1')
  for (let i = 0; i < 10; i++) publish(broker, ...flood(1_000))
  assert.equal(drain(broker), 'a1 x998 x999')
})

test("a key's messages may be more than 2^32 apart", () => {
  const entries = new Entries(false, true)
  const sequence = 2 ** 36
  entries.add(sequence, 1, 0, 0, 0)
  for (const [older, newer] of [
    [1, 2 ** 39],
    [2 ** 37, 5],
    [0, sequence + 2 ** 31],
  ] as const) {
    entries.setNeighbor(sequence, OLDER, older)
    entries.setNeighbor(sequence, NEWER, newer)
    assert.equal(entries.neighborOf(sequence, OLDER), older)
    assert.equal(entries.neighborOf(sequence, NEWER), newer)
  }
})
