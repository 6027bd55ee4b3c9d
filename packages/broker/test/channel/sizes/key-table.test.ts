import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { KeyTable } from '../../../src/channel/sizes/key-table.ts'

test('KeyTable behaves like a Map', () => {
  const random = new Random(1)
  const table = new KeyTable()
  const map = new Map<number, number>()
  // Many keys collide in the same slot.
  const keys = Array.from({ length: 400 }, (_, i) => (i % 7) + 1 + random.below(2 ** 20) * 4_096)
  for (let i = 1; i < 50_000; i++) {
    const key = random.pick(keys)
    if (random.chance(0.5)) {
      table.set(key, i)
      map.set(key, i)
    } else {
      table.delete(key)
      map.delete(key)
    }
    const asked = random.pick(keys)
    assert.equal(table.get(asked), map.get(asked) ?? 0)
    assert.equal(table.count, map.size)
  }
})
