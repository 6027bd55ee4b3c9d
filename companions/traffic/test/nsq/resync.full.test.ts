import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeResponse, withPartitionTag } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { findFrame } from '../../src/nsq/resync/frame-search.ts'
import { startAnywhere, type Kind, KINDS, decodeWithHoles } from './resync.ts'

const SEEDS = [SEED, SEED + 1]

for (const kind of Object.keys(KINDS) as Kind[]) {
  test(`${kind}: decoding resyncs from any starting point`, () => {
    const results = SEEDS.map((seed) => startAnywhere(kind, seed))
    const sum = (of: 'tried' | 'resynced'): number =>
      results.reduce((total, result) => total + result[of], 0)
    assert.ok(sum('resynced') >= sum('tried') * 0.9, JSON.stringify(results))
  })

  test(`${kind}: holes cause no false events`, () => {
    for (const seed of SEEDS) decodeWithHoles(kind, seed)
  })
}

test('a search finds responses that have a partition tag', () => {
  const frame = withPartitionTag(encodeResponse('OK'), 0x12345678)
  const stream = Buffer.concat(Array.from({ length: 6 }, () => frame))
  assert.equal(findFrame(stream, 1, 0, 1_024), frame.length)
})
