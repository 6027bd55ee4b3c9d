import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { Holes } from '../../src/log/holes.ts'

const SPACE = 60

const anySequence = fc.nat({ max: SPACE })
const step = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(fc.constant('add'), anySequence, anySequence) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('dropBelow'), anySequence, anySequence) },
)

/** The ranges of a set, end exclusive. */
function rangesOf(set: ReadonlySet<number>): [number, number][] {
  const ranges: [number, number][] = []
  for (let i = 0; i <= SPACE; i++) {
    if (!set.has(i)) continue
    const last = ranges.at(-1)
    if (last?.[1] === i) last[1] += 1
    else ranges.push([i, i + 1])
  }
  return ranges
}

function rangeOf(from: number, to: number): number[] {
  return Array.from({ length: Math.max(to - from, 0) }, (_, i) => from + i)
}

function assertSame(holes: Holes, set: ReadonlySet<number>): void {
  assert.deepEqual(holes.ranges(), rangesOf(set))
  for (let i = 0; i <= SPACE; i++) {
    let skipped = i
    while (set.has(skipped)) skipped += 1
    assert.equal(holes.skip(i), skipped)
    const next = [...set].filter((n) => n >= i)
    assert.equal(holes.nextFrom(i), next.length === 0 ? Infinity : Math.min(...next))
  }
  for (let from = 0; from <= SPACE; from += 7) {
    for (let to = 0; to <= SPACE; to += 5) {
      const expected = [...set].filter((n) => n >= from && n < to).length
      assert.equal(holes.countIn(from, to), expected)
      const present = rangeOf(0, to).filter((n) => !set.has(n))
      const count = from / 7
      if (count > 0 && count <= present.length) {
        assert.equal(holes.countBack(to, count), present.at(-count))
      }
      const others = [...holes.outside(from, to)].flatMap(([a, b]) => rangeOf(a, b))
      assert.deepEqual(
        others,
        rangeOf(from, to).filter((n) => !set.has(n)),
      )
    }
  }
}

test('holes are a set of sequence numbers', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
      const holes = new Holes()
      const set = new Set<number>()
      for (const [kind, a, b] of steps) {
        if (kind === 'add') {
          holes.add(a, b)
          for (let i = a; i < b; i++) set.add(i)
          continue
        }
        holes.dropBelow(a)
        // A range that reaches further is kept whole.
        for (const [from, to] of rangesOf(set)) {
          if (to <= a) for (let i = from; i < to; i++) set.delete(i)
        }
      }
      assertSame(holes, set)
    }),
    { numRuns: 300 },
  )
})

test('adjacent ranges are merged', () => {
  const holes = new Holes()
  holes.add(10, 20)
  holes.add(30, 40)
  holes.add(20, 30)
  assert.deepEqual(holes.ranges(), [[10, 40]])
  holes.add(40, 41)
  holes.add(9, 10)
  holes.add(15, 16)
  assert.deepEqual(holes.ranges(), [[9, 41]])
})

test('subtracting leaves the numbers that the other set lacks', async () => {
  const numbers = fc.uniqueArray(anySequence, { maxLength: SPACE, size: 'max' })
  await fc.assert(
    fc.property(numbers, numbers, (own, other) => {
      const [holes, others] = [new Holes(), new Holes()]
      for (const n of own) holes.add(n, n + 1)
      for (const n of other) others.add(n, n + 1)
      holes.subtract(others)
      assert.deepEqual(holes.ranges(), rangesOf(new Set(own.filter((n) => !other.includes(n)))))
    }),
  )
})

test('counting agrees with a plain set while the holes change', () => {
  const random = new Random(SEED)
  const holes = new Holes()
  for (let i = 0; i < 3_000; i++) {
    const at = random.below(300)
    if (i % 60 === 0) holes.clear()
    else if (i % 13 === 0) holes.dropBelow(at / 4)
    else if (i % 2 === 0) holes.add(at, at + random.below(9))
    else holes.addSorted([[at, at + 1]])
    const [from, end] = [random.below(300), random.below(300)]
    const present = Array.from({ length: end }, (_, n) => n).filter((n) => holes.skip(n) === n)
    const inRange = present.filter((n) => n >= from).length
    assert.equal(holes.countIn(from, end), Math.max(end - from, 0) - inRange)
    if (inRange > 0) assert.equal(holes.countBack(end, inRange), present.at(-inRange))
  }
})

test('counting does not visit every hole', () => {
  const holes = new Holes()
  const count = 200_000
  holes.addSorted(Array.from({ length: count }, (_, i) => [2 * i, 2 * i + 1]))
  // A linear count would make 4 × 10¹⁰ steps here.
  for (let i = 1; i < count; i++) assert.equal(holes.countIn(0, 2 * i), i)
  for (let i = 1; i < count; i += 10)
    assert.equal(holes.countBack(2 * count, i), 2 * (count - i) + 1)
})
