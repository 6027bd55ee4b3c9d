import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { REQUESTS } from './requests.ts'
import { expectationOf, runChange, SILENCES_MS } from './scenario.ts'
import { SITUATIONS } from './situations.ts'

const CASES = SILENCES_MS.flatMap((silenceMs) =>
  SITUATIONS.map((situation) => ({ situation, silenceMs })),
)
/** For each request. The requests take the cases in turn, and with 100 each meets them all. */
const COUNT = Math.min(Number(process.env['TSQ_SCENARIOS'] ?? 2), CASES.length)

for (const [index, request] of REQUESTS.entries()) {
  test(`what ${request.name} confirms survives its node, and what it refuses can be repeated`, async () => {
    const expected = await expectationOf(SEED, request)
    for (let i = 0; i < COUNT; i++) {
      const { situation, silenceMs } = CASES[(SEED + index * COUNT + i) % CASES.length]!
      const { violations } = await runChange(SEED, request, expected, situation, silenceMs)
      assert.deepEqual(violations, [], `seed ${SEED}`)
    }
  })
}
