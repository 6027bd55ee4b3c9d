import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  coversAlone,
  gapsIn,
  heldThroughout,
  type Holdings,
} from '../../src/partitions/calls/coverage.ts'

const NOTHING = { shards: [], streams: [], neededShards: [], neededStreams: [], isRestoring: false }

function leading(shards: readonly number[], term = 1): Holdings {
  return { ...NOTHING, neededShards: [0, 1], shards: shards.map((shard) => [shard, term]) }
}

test('each partition must have had one leader throughout', () => {
  assert.deepEqual(gapsIn([leading([0]), leading([1, 7])]), [])
  for (const other of [
    leading([]),
    leading([0, 1]),
    heldThroughout(leading([1]), leading([])),
    heldThroughout(leading([]), leading([1])),
    heldThroughout(leading([1]), leading([1], 3)),
  ])
    assert.match(gapsIn([leading([0]), other]).join(), /^1 of 2 partitions/)
})

test('a partition that only one node knows of is needed', () => {
  assert.match(gapsIn([NOTHING, leading([0])]).join(), /^1 of 2 partitions/)
})

test("a dead node's stream is covered once another has taken it over before the request", () => {
  const waiting = { ...NOTHING, neededStreams: [{ streamName: 'b', address: 'b:4151' }] }
  const successor = { ...waiting, streams: ['b'] }
  assert.match(gapsIn([heldThroughout(waiting, successor)]).join(), /messages of b:4151/)
  assert.deepEqual(gapsIn([waiting, heldThroughout(successor, successor)]), [])
})

test('nothing is certain before the streams are listed, or during a restore', () => {
  assert.match(gapsIn([{ ...NOTHING, neededStreams: undefined }]).join(), /not listed/)
  assert.match(gapsIn([{ ...NOTHING, isRestoring: true }]).join(), /restore/)
})

test('one answer covers some shards exactly if it has no gap for them', () => {
  const stream = { streamName: 'b', address: 'b:4151' }
  for (const shards of [[], [0], [1], [0, 1]])
    for (const neededShards of [[0], [0, 1]])
      for (const neededStreams of [undefined, [], [stream]])
        for (const streams of [[], ['b']])
          for (const isRestoring of [false, true]) {
            const answer = { ...leading(shards), neededStreams, streams, isRestoring }
            const gaps = gapsIn([{ ...answer, neededShards }])
            assert.equal(
              coversAlone(answer, neededShards),
              gaps.length === 0,
              JSON.stringify(answer),
            )
          }
})
