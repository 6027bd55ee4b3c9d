import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { Entries, FRESH } from '../../../src/channel/order/index/entries.ts'
import {
  ABSENT,
  ACTIVE,
  AWAY,
  JOINING,
  QUEUED,
  REMOVED,
} from '../../../src/channel/order/index/states.ts'
import { FIRST_FIELD, KeyRecords } from '../../../src/channel/order/index/key-records.ts'
import { FrameCache } from '../../../src/log/memory/frame-cache.ts'

test('keys whose hashes agree in some words have different records', () => {
  const random = new Random(SEED)
  const records = new KeyRecords(8)
  const model = new Map<string, number>()
  for (let i = 0; i < 20_000; i++) {
    const hash = Int32Array.of(random.below(500) * 7_919 - 1e6, random.below(2), random.below(2))
    const id = model.get(hash.join()) ?? 0
    assert.equal(records.find(hash), id)
    if (id === 0) {
      const added = records.acquire(hash)
      assert.equal(records.add(added, FIRST_FIELD, 1), 1)
      model.set(hash.join(), added)
    } else if (random.chance(0.3)) {
      records.release(id)
      model.delete(hash.join())
    }
  }
  assert.equal(records.count, model.size)
})

test('entries keep their fields, in whatever order they are added and deleted', () => {
  const random = new Random(SEED)
  const entries = new Entries(true)
  const model = new Map<number, (number | undefined)[]>()
  const any = (): number => random.pick([1, 3_900, 2 ** 36]) + random.below(600)
  for (let i = 0; i < 30_000; i++) {
    const sequence = any()
    const fields = model.get(sequence)
    const isFilling = Math.floor(i / 5_000) % 2 === 0
    assert.equal(entries.stateOf(sequence) === ABSENT, fields === undefined)
    if (fields === undefined) {
      if (!isFilling) continue
      const next = any() + 2 ** 33
      entries.add(sequence, i, i + 1, FRESH, i + 2)
      entries.setNext(sequence, next)
      model.set(sequence, [i, i + 1, i + 2, next])
      continue
    }
    const keys = [entries.keyOf(sequence), entries.secondKeyOf(sequence)]
    assert.deepEqual([...keys, entries.sizeOf(sequence), entries.nextOf(sequence)], fields)
    if (isFilling) continue
    entries.delete(sequence)
    model.delete(sequence)
  }
  assert.equal(entries.count, model.size)
})

test('a change of state that the table forbids throws, and changes nothing', () => {
  const entries = new Entries(false)
  const broken = { code: 'E_BROKEN_INVARIANT' }
  entries.add(1, 1, 0, 0, 0, JOINING)
  entries.setState(1, QUEUED)
  assert.throws(() => entries.setState(1, AWAY), broken, 'leaves its lane without being taken')
  assert.throws(() => entries.delete(1), broken, 'is deleted while it is linked into its lane')
  assert.throws(() => entries.add(1, 1, 0, 0, 0), broken, 'is added twice')
  assert.throws(() => entries.add(2, 1, 0, 0, 0, QUEUED), broken, 'is queued without joining')
  assert.throws(() => entries.setState(2, ACTIVE), broken, 'has no entry')
  assert.deepEqual([entries.stateOf(1), entries.stateOf(2), entries.count], [QUEUED, ABSENT, 1])
  entries.setState(1, REMOVED)
  entries.delete(1)
  assert.throws(() => entries.delete(1), broken, 'is deleted twice')
  assert.equal(entries.count, 0)
})

test('a cache position is never mistaken for a later one', () => {
  const entries = new Entries(false)
  for (const sequence of [1, 2, 3]) entries.add(sequence, 1, 0, 0, 0)
  entries.setCachedAt(1, 100)
  entries.setCachedAt(2, 2 ** 32)
  entries.setCachedAt(3, 2 ** 32 + 2 ** 29)
  assert.deepEqual([entries.cachedAt(2), entries.cachedAt(3)], [2 ** 32, 2 ** 32 + 2 ** 29])
  assert.ok(entries.cachedAt(1) <= 2 ** 32 - 2 ** 30)
})

test('the frame cache forgets what it overwrites, and everything when its last user leaves', () => {
  const cache = new FrameCache(10)
  cache.join(cache)
  const [first, second, third] = ['aaaa', 'bbbb', 'ccc'].map((text) =>
    cache.store(Buffer.from(text), 0, text.length),
  )
  assert.deepEqual(
    [first!, second!, third!].map((one) => cache.offsetOf(one)),
    [-1, 4, 0],
  )
  assert.equal(cache.bytes.toString('latin1', 0, 8), 'cccabbbb')
  cache.leave(cache)
  assert.equal(cache.offsetOf(third!), -1)
})
