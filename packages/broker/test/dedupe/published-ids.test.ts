import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { PublishedIds } from '../../src/dedupe/published-ids.ts'

const EXPIRY_MS = 60_000

class Ids extends PublishedIds {
  sequence = 1

  constructor(count: number) {
    super(count, EXPIRY_MS, 1)
  }

  /** Publishes an id. Returns the sequence number of the first message with it, or 0 if it is new. */
  publish(id: string, nowMs: number): number {
    const bytes = Buffer.from(id)
    const first = this.find(bytes, 0, bytes.length, nowMs)
    if (first === 0) this.add(this.sequence++, nowMs)
    return first
  }
}

test('an id republished after expiry stays known when its first entry is evicted', () => {
  const ids = new Ids(10)
  assert.equal(ids.publish('a', 0), 0)
  assert.equal(ids.publish('a', EXPIRY_MS - 1), 1)
  assert.equal(ids.publish('a', EXPIRY_MS + 100), 0)
  assert.equal(ids.publish('b', EXPIRY_MS + 100), 0)
  assert.equal(ids.publish('a', EXPIRY_MS + 200), 2)
})

test('ids added before a rejected batch can still be forgotten', () => {
  const ids = new Ids(10)
  for (const id of ['a', 'refused 1', 'refused 2']) assert.equal(ids.publish(id, 0), 0)
  ids.forget(2, Infinity)
  ids.sequence = 2
  assert.equal(ids.publish('b', 0), 0)
  ids.forget(1, 3)
  assert.equal(ids.publish('a', 0), 0)
})

test('growing the table keeps all known ids', () => {
  const ids = new Ids(3_000)
  const publishAll = (from: number, to: number, nowMs: number): number[] =>
    Array.from({ length: to - from }, (_, i) => ids.publish(`id ${from + i}`, nowMs))
  publishAll(1, 500, 0)
  // Some have expired, some are forgotten, and the ring has wrapped around.
  publishAll(500, 2_500, EXPIRY_MS + 1_000)
  ids.forget(2_001, 2_101)
  publishAll(2_500, 3_500, EXPIRY_MS + 1_000)
  const found = publishAll(500, 3_500, EXPIRY_MS + 2_000)
  for (let id = 500; id < 2_500; id++) {
    const isForgotten = id > 2_000 && id <= 2_100
    assert.equal(found[id - 500], isForgotten ? 0 : id)
  }
})

test('PublishedIds behaves like a list of recent ids', () => {
  for (let seed = SEED; seed < SEED + 30; seed++) {
    const random = new Random(seed)
    const limit = random.between(1, 40)
    const ids = new Ids(limit)
    let known: { id: string; sequence: number; ms: number }[] = []
    let nowMs = 0
    for (let i = 0; i < 2_000; i++) {
      const where = `seed ${seed}, step ${i}`
      if (random.chance(0.3)) nowMs += random.below(10_000)
      if (random.chance(0.05)) {
        const from = ids.sequence - random.below(10)
        const to = from + random.below(10)
        ids.forget(from, to)
        // A forgotten id still occupies its slot in the ring.
        known = known.map((one) =>
          one.sequence >= from && one.sequence < to ? { ...one, id: '' } : one,
        )
      }
      const id = String(random.below(60))
      const first = known.findLast((one) => one.id === id)
      const ageMs = first === undefined ? Infinity : nowMs - first.ms
      const found = ids.publish(id, nowMs)
      // Ids expire a little later than asked, together with their neighbours.
      const isExact = ageMs < EXPIRY_MS || ageMs > EXPIRY_MS * 1.001
      if (isExact) assert.equal(found, ageMs < EXPIRY_MS ? first!.sequence : 0, where)
      if (found === 0) known.push({ id, sequence: ids.sequence - 1, ms: nowMs })
      known = known.slice(-limit)
    }
  }
})
