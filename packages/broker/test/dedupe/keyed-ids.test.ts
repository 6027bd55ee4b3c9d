import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { Duplicates } from '../../src/dedupe/duplicates.ts'
import type { Clock } from '../../src/time/clock.ts'

const STEPS = 10_000
const clock = { now: () => 0, wallMs: () => 0 } as Clock

// The larger window outgrows its first arrays.
for (const dedupeCount of [20, 3_000]) {
  void test(`a window of ${dedupeCount} finds exactly the earlier message with the same id and key`, () => {
    const random = new Random(SEED)
    const settings = {
      dedupeBy: 'json:/id',
      dedupeWithin: 'json:/key',
      dedupeForMs: 60_000,
      dedupeCount,
    } as const
    const duplicates = new Duplicates(settings, clock, () => 0.5, true)
    const stored = new Map<string, number>()
    let next = 1
    for (let step = 0; step < STEPS; step++) {
      const text = JSON.stringify({
        id: random.below(dedupeCount),
        key: random.pick(['a', 'b', undefined]),
      })
      const earlier = stored.get(text) ?? 0
      const expected = earlier >= next - dedupeCount ? earlier : 0
      assert.equal(duplicates.firstOf(Buffer.from(text), 0, text.length), expected, `step ${step}`)
      if (expected > 0) continue
      stored.set(text, next)
      duplicates.stored(next++)
    }
  })
}

void test('a failed write frees its pairs, and no earlier ones', () => {
  const settings = {
    dedupeBy: 'json:/id',
    dedupeWithin: 'json:/key',
    dedupeForMs: 60_000,
    dedupeCount: 10,
  } as const
  const duplicates = new Duplicates(settings, clock, () => 0.5, true)
  const firstOf = (key: string): number => {
    const body = Buffer.from(JSON.stringify({ id: 1, key }))
    return duplicates.firstOf(body, 0, body.length)
  }
  for (const [index, key] of ['a', 'b', 'c'].entries()) {
    assert.equal(firstOf(key), 0)
    duplicates.stored(index + 1)
  }
  duplicates.forget(2, 4)
  assert.deepEqual(['a', 'b', 'c'].map(firstOf), [1, 0, 0])
})
