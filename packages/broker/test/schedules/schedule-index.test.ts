import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { type Entry, ScheduleIndex } from '../../src/schedules/schedule-index.ts'

test('the index agrees with a map, by id and by due time', () => {
  const random = new Random(SEED)
  const index = new ScheduleIndex()
  const model = new Map<string, Entry>()
  for (let step = 1; step <= 30_000; step++) {
    const id = `user:${random.below(4_000)}`
    const entry = index.find(id)
    assert.equal(entry, model.get(id))
    // It first grows, and then shrinks.
    const isRemoval = random.chance(step < 15_000 ? 0.2 : 0.9)
    if (entry === undefined && !isRemoval) {
      const added = { id, record: step, dueMs: random.below(50), slot: 0 }
      index.add(added)
      model.set(id, added)
    } else if (entry !== undefined && isRemoval) {
      index.delete(entry)
      model.delete(id)
    } else if (entry !== undefined) {
      index.setDue(entry, random.below(50))
    }
    if (step % 500 !== 0) continue
    const byDue = [...model.values()].toSorted((a, b) => a.dueMs - b.dueMs || a.record - b.record)
    assert.equal(index.earliest, byDue[0])
    assert.equal(index.count, model.size)
    assert.deepEqual(
      Array.from(index.from(id), (one) => one.id),
      [...model.keys()].filter((one) => one >= id).toSorted(),
    )
  }
})

test('the ids with a prefix are counted across leaves', () => {
  const index = new ScheduleIndex()
  assert.equal(index.countWith('a'), 0)
  const ids = [...Array.from({ length: 3_000 }, (_, i) => `u${i}`), 'v', 'u\uFFFFx', '\uFFFF']
  for (const [record, id] of ids.entries()) index.add({ id, record, dueMs: 0, slot: 0 })
  for (const prefix of ['', 'a', 'u', 'u1', 'u29', 'u2999', 'u\uFFFF', 'v', 'w', '\uFFFF'])
    assert.equal(index.countWith(prefix), ids.filter((id) => id.startsWith(prefix)).length, prefix)
})
