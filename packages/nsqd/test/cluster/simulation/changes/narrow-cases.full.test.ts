// The combinations in which a change is most easily confirmed too early, whatever the seed chooses.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { REQUESTS } from './requests.ts'
import { expectationOf, runChange } from './scenario.ts'
import { SITUATIONS } from './situations.ts'

const CLOSING = 'a closing term waits for a publish'
const ADOPTED = 'the adopted log is served'

for (const [route, state, silenceMs, isConfirmed] of [
  ['POST /message/cancel', 'the shard is served', 3_000, true],
  ['POST /message/cancel', CLOSING, 20_000, false],
  ['POST /message/cancel', ADOPTED, 20_000, true],
  ['POST /message/promote', CLOSING, 3_000, true],
  ['POST /message/replace', ADOPTED, 3_000, true],
  ['POST /dead/drop to one node', CLOSING, 20_000, false],
  ['POST /channel/empty', "the node's own log is served", 3_000, true],
] as const) {
  test(`${route} while ${state}, whose stream is silent for ${silenceMs} ms`, async () => {
    const request = REQUESTS.find(({ name }) => name === route)!
    const situation = SITUATIONS.find(({ name }) => name === state)!
    const expected = await expectationOf(SEED, request)
    const result = await runChange(SEED, request, expected, situation, silenceMs)
    assert.deepEqual(result.violations, [])
    // A node that refused everything would lose nothing either.
    if (isConfirmed) assert.ok(result.isConfirmed)
  })
}
