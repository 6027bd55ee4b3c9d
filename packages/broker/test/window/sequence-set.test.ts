import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { SequenceSet } from '../../src/window/sequence-set.ts'

function membersOf(set: SequenceSet): number[] {
  return [...set.ranges()].flatMap(([from, to]) =>
    Array.from({ length: to - from }, (_, i) => from + i),
  )
}

test('behaves like a set of numbers, across pages and beyond 32 bits', () => {
  const random = new Random(SEED)
  const any = (): number => random.pick([1, 4_000, 8_100, 2 ** 40 - 100]) + random.between(0, 200)
  const set = new SequenceSet()
  const model = new Set<number>()
  for (let i = 0; i < 600; i++) {
    const from = any()
    const to = from + random.pick([1, 1, 5, 70])
    if (random.chance(0.3)) {
      set.addRange(from, to)
      for (let at = from; at < to; at++) model.add(at)
    } else {
      for (let at = from; at < to; at++) assert.equal(set.delete(at), model.delete(at))
    }
    const members = [...model].toSorted((a, b) => a - b)
    const [low, high] = [any(), any()]
    const between = members.filter((one) => one >= low && one < high)
    assert.equal(set.count, model.size)
    assert.equal(set.has(low), model.has(low))
    assert.equal(set.next(low), members.find((one) => one >= low) ?? Infinity)
    assert.equal(set.countIn(low, high), between.length)
    assert.deepEqual(membersOf(set), members)
    assert.deepEqual(membersOf(set.slice(low, high)), between)
  }
})

test('a copy does not change with its original', () => {
  const set = new SequenceSet()
  set.addRange(1, 10_000)
  const copy = set.slice()
  set.delete(5_000)
  copy.delete(1)
  assert.deepEqual([copy.has(5_000), set.has(1), copy.count], [true, true, 9_998])
})
