import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { Duplicates } from '../../src/dedupe/duplicates.ts'
import { MAX_STAGED, PublishedIds } from '../../src/dedupe/published-ids.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'

const LIFETIME_MS = 60_000

function mpubOf(bodies: readonly string[]): Buffer {
  return Buffer.concat(
    bodies.flatMap((body) => [Buffer.of(0, 0, 0, body.length), Buffer.from(body)]),
  )
}

/** Ids in several spellings, and bodies without one. */
function randomBody(random: Random, ids: number): string {
  const id = random.below(ids)
  return random.pick([
    `{"id":${id}}`,
    `{"id":${id}.0}`,
    `{"a":"b","id":"x${id}"}`,
    `{"id":"\\u0078${id}"}`,
    random.pick(['{"id":""}', '{}', `{"id":${id}`]),
  ])
}

test('a batch has the same effect as its messages one by one', () => {
  for (let seed = SEED; seed < SEED + 8; seed++) {
    const random = new Random(seed)
    const clock = new ManualClock()
    const dedupeCount = random.pick([5, 100, 2_100])
    const settings = { dedupeBy: 'json:/id', dedupeForMs: LIFETIME_MS, dedupeCount }
    const batched = new Duplicates(settings, clock, () => 0.5)
    const single = new Duplicates(settings, clock, () => 0.25)
    let next = 1
    for (let round = 0; round < 50; round++) {
      clock.advance(random.pick([0, 10, 2_000]))
      const length = random.pick([1, MAX_STAGED, MAX_STAGED + 1, random.between(1, 300)])
      const bodies = Array.from({ length }, () => randomBody(random, 2 * dedupeCount))
      const source = mpubOf(bodies)
      const stored: Buffer[] = []
      const lowest = batched.publishNew(source, 0, length, next, (start, count, bodyBytes) => {
        stored.push(source.subarray(start, start + 4 * count + bodyBytes))
      })
      const firsts = bodies.map((body) => {
        const first = single.firstOf(Buffer.from(body), 0, body.length)
        if (first === 0) single.stored(next++)
        return first
      })
      const where = `seed ${seed}, round ${round}`
      assert.ok(
        Buffer.concat(stored).equals(mpubOf(bodies.filter((_, i) => firsts[i] === 0))),
        where,
      )
      assert.equal(lowest, Math.min(...firsts.filter((first) => first > 0)), where)
      assert.equal(batched.missingCount, single.missingCount, where)
    }
  }
})

test('a full table finds exactly the latest ids, also those far from their home slot', () => {
  const count = 3_000
  const ids = new PublishedIds(count, LIFETIME_MS, 1)
  const bytes = Buffer.alloc(4)
  const find = (id: number): number => ids.find(bytes, 0, bytes.writeUInt32BE(id), 0)
  for (let id = 1; id <= 200_000; id++) {
    if (find(id) !== 0) assert.fail(`${id} is new`)
    ids.add(id, 0)
    const oldest = id - count + 1
    if (oldest > 1 && (find(oldest) !== oldest || find(oldest - 1) !== 0))
      assert.fail(`after ${id}`)
  }
})
