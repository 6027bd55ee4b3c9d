import assert from 'node:assert/strict'
import { test } from 'node:test'

import { seededRandom } from '@tsq/testing'

import { compare, LIMIT, type Side } from './compare.ts'

/** The baseline always costs 10, and the current side what the list says. */
async function compared(costs: number[], pairs: number) {
  const order: Side[] = []
  const servers = { started: 0, stopped: 0 }
  const result = await compare(async function* (side) {
    servers.started += 1
    try {
      for (;;) {
        order.push(side)
        yield side === 'baseline' ? 10 : costs.shift()!
      }
    } finally {
      servers.stopped += 1
    }
  }, pairs)
  return { ...result, order, servers }
}

test('the side that starts alternates, and pairs within the limit end the comparison', async () => {
  const { order, ratio, baseline, current } = await compared([5, 10], 2)
  assert.deepEqual(order, ['baseline', 'current', 'current', 'baseline'])
  assert.deepEqual([baseline, current, ratio], [10, 7.5, 0.75])
})

test('pairs that disagree are joined by more, and none is discarded', async () => {
  const { ratios, ratio } = await compared([20, 10, 10, 10, 10, 20], 2)
  assert.deepEqual(ratios, [2, 1, 1, 1])
  assert.equal(ratio, 1)
})

test('a slowdown is named after both orders of starting', async () => {
  const { order, ratios, ratio } = await compared(
    Array.from({ length: 48 }, () => 12),
    6,
  )
  assert.deepEqual([order[0], order[16], ratios.length, ratio], ['baseline', 'current', 16, 1.2])
})

test('a cost of being started second is not taken for a slowdown', async () => {
  let started = 0
  const { ratio } = await compare(async function* () {
    const cost = started++ % 2 === 0 ? 10 : 12.5
    for (;;) yield cost
  }, 6)
  assert.ok(ratio < LIMIT, String(ratio))
})

test('a result at the limit ends too, and uses several servers', async () => {
  const costs = Array.from({ length: 100 }, (_, i) => (i % 2 === 0 ? 10 : 12))
  const { ratios, servers } = await compared(costs, 2)
  assert.equal(ratios.length, 16)
  assert.deepEqual(servers, { started: 4, stopped: 4 })
})

test('with noise of a quarter either way, it tells equal cost from a fifth more', async () => {
  const random = seededRandom()
  const timesNamed = async (cost: number) => {
    let named = 0
    for (let i = 0; i < 500; i++) {
      const costs = Array.from({ length: 48 }, () => cost * 1.25 ** (2 * random() - 1))
      if ((await compared(costs, 6)).ratio > LIMIT) named += 1
    }
    return named
  }
  assert.ok((await timesNamed(10)) <= 15)
  assert.ok((await timesNamed(12)) >= 485)
})

test('a cost that was not measured is an error', async () => {
  for (const cost of [0, NaN]) await assert.rejects(compared([cost], 1), /with a cost of/)
})
