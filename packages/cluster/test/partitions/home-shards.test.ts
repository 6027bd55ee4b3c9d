import assert from 'node:assert/strict'
import { test } from 'node:test'

import { leastUsedShard } from '../../src/partitions/home-shards.ts'

/** The number of partitions in each shard, after `count` further topics. */
function loadsAfter(count: number, nodeCount: number, before: readonly number[] = []): number[] {
  const loads = new Map(before.entries())
  for (let i = 0; i < count; i++) {
    const shard = leastUsedShard(loads, nodeCount)
    loads.set(shard, (loads.get(shard) ?? 0) + 1)
  }
  return [...loads.values()]
}

test('a few topics use one shard for each node, and at least three', () => {
  assert.deepEqual(loadsAfter(30, 3), [10, 10, 10])
  assert.deepEqual(loadsAfter(30, 1), [10, 10, 10])
  assert.deepEqual(loadsAfter(30, 5), [6, 6, 6, 6, 6])
})

test('with more topics, each node gets a further shard, up to the maximum', () => {
  assert.deepEqual(loadsAfter(96, 3), [32, 32, 32])
  assert.deepEqual(loadsAfter(99, 3), [32, 32, 32, 1, 1, 1])
  assert.deepEqual(loadsAfter(1_200, 3), Array(12).fill(100))
})

test('the next topics go to a new shard when a node is added', () => {
  assert.deepEqual(loadsAfter(5, 4, [10, 10, 10]), [10, 10, 10, 5])
})

test('the shards of a topic with many partitions are used too', () => {
  assert.deepEqual(loadsAfter(6, 3, [1, 1, 1, 1, 1, 1]), [2, 2, 2, 2, 2, 2])
})
