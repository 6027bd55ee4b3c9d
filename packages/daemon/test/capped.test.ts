import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CappedMap, CappedSet } from '../src/capped.ts'

test('a full map takes a new value for a known key, and empties itself for a new key', () => {
  const map = new CappedMap<string, number>(2).set('a', 1).set('b', 2).set('a', 3)
  assert.deepEqual(Object.fromEntries(map), { a: 3, b: 2 })
  assert.deepEqual(Object.fromEntries(map.set('c', 4)), { c: 4 })
})

test('getOrInsert and getOrInsertComputed keep to the limit', () => {
  const map = new CappedMap<string, number>(1).set('a', 1)
  assert.equal(map.getOrInsert('a', 2), 1)
  assert.equal(map.getOrInsert('b', 2), 2)
  assert.deepEqual(Object.fromEntries(map), { b: 2 })
  assert.equal(
    map.getOrInsertComputed('c', () => 3),
    3,
  )
  assert.deepEqual(Object.fromEntries(map), { c: 3 })
})

test('a full set ignores a known value, and empties itself for a new one', () => {
  const set = new CappedSet<string>(2).add('a').add('b').add('a')
  assert.deepEqual([...set], ['a', 'b'])
  assert.deepEqual([...set.add('c')], ['c'])
})
