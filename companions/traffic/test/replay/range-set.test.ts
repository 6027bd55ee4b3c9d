import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { RangeSet } from '../../src/replay/nsq/range-set.ts'

test('numbers added in any order form the fewest possible ranges', () => {
  const random = new Random(5)
  for (let round = 0; round < 50; round++) {
    const settled = new RangeSet()
    const added = new Set<number>()
    for (let i = 0; i < 200; i++) {
      const number = random.below(300)
      settled.add(number)
      added.add(number)
    }
    const read = new RangeSet(settled.ranges)
    for (let number = 0; number <= 300; number++) {
      assert.equal(read.has(number), added.has(number), `${number}`)
    }
    const starts = [...added].filter((number) => !added.has(number - 1))
    assert.deepEqual(
      settled.ranges.map(([from]) => from),
      starts.toSorted((one, other) => one - other),
    )
  }
})
