import assert from 'node:assert/strict'
import { test } from 'node:test'

import { compare, type Side } from './compare.ts'

/** The baseline always costs 10, and the current side what the list says. */
async function compared(costs: number[], pairs: number) {
  const order: Side[] = []
  const result = await compare(async (side) => {
    order.push(side)
    return side === 'baseline' ? 10 : costs.shift()!
  }, pairs)
  return { ...result, order }
}

test('the side that starts alternates, and pairs within the limit end the comparison', async () => {
  const { order, ratio, baseline, current } = await compared([5, 10], 2)
  assert.deepEqual(order, ['baseline', 'current', 'current', 'baseline'])
  assert.deepEqual([baseline, current, ratio], [10, 7.5, 0.75])
})

test('pairs that disagree are joined by more, and none is discarded', async () => {
  const { ratios, ratio } = await compared([10, 20, 20, 20, 20, 10], 2)
  assert.deepEqual(ratios, [1, 2, 2, 2, 2, 1])
  assert.equal(ratio, 2)
})

test('a workload is not named on its first pairs alone', async () => {
  const { ratio } = await compared([12, 12, 10, 10, 10, 10], 2)
  assert.equal(ratio, 1)
})

test('a cost that was not measured is an error', async () => {
  for (const cost of [0, NaN]) await assert.rejects(compared([cost], 1), /with a cost of/)
})
