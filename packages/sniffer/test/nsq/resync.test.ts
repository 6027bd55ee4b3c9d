import assert from 'node:assert/strict'
import { test } from 'node:test'

import { startAnywhere, type Kind, KINDS, decodeWithHoles } from './resync.ts'

const SEEDS = [1, 2]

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
