import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Moves } from '../../../src/partitions/shards/moves.ts'

/** Node `a` has failed twice, and leads two shards. It copies a log into shard 1. Returns those that begin to move. */
function movedShards(isLeaving: boolean): number[] {
  const probations = [['a', { failures: 2, healthyMs: 5_000, leftMs: 1 }]]
  const [self, ...others] = ['a', 'b', 'c'].map((id) => {
    return { id, address: id, upMs: 1e6, isAvailable: true, shards: [], probations }
  })
  const states = [0, 1].map((shard) => ({ shard, move: undefined }))
  const led = new Map(
    states.map(({ shard }) => [shard, { shard, state: 'serving', isReserved: shard === 1 }]),
  )
  const table = { all: states, of: (shard: number) => states[shard] }
  const context = { broker: { failure: () => undefined }, clock: { now: () => 0 }, table }
  const peers = { self, others, all: [self, ...others], find: () => undefined }
  const host = { led, isLeaving, isSlow: () => false }
  new Moves(context as never, peers as never, undefined as never, host as never).balance()
  return states.filter(({ move }) => move !== undefined).map(({ shard }) => shard)
}

test('a node on probation keeps a shard into which it copies a log, unless it is leaving', () => {
  assert.deepEqual(movedShards(false), [0])
  assert.deepEqual(movedShards(true), [0, 1])
})
