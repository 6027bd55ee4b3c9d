import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { JSON_HEADERS, NO_HEADERS, withHeaders } from '../src/headers.ts'
import {
  INVALID_RUN_TIME,
  MAX_RUN_TIME_MS,
  MIN_RUN_TIME_MS,
  NO_RUN_TIME,
  RUN_TIME_HEADER,
  runTimeAt,
} from '../src/run-time.ts'
import { formatDuration } from '../src/values/duration.ts'

const LOOKALIKE = `{"${RUN_TIME_HEADER}":"5s"}`

function limitOf(headers: object): number {
  const message = withHeaders(Buffer.from(JSON.stringify(headers)), Buffer.from(LOOKALIKE))
  return runTimeAt(Buffer.concat([Buffer.of(9, JSON_HEADERS), message]), 1)
}

test('any limit in the range is read back, in either notation and beside any other header', async () => {
  const limits = fc.integer({ min: MIN_RUN_TIME_MS, max: MAX_RUN_TIME_MS })
  await fc.assert(
    fc.property(limits, fc.string(), (ms, other) => {
      for (const text of [`${ms}ms`, formatDuration(ms)])
        assert.equal(limitOf({ other, [RUN_TIME_HEADER]: text }), ms)
    }),
  )
})

test('a value without a unit or out of range is invalid', () => {
  for (const value of ['5000', 5_000, '0', '999ms', `${MAX_RUN_TIME_MS + 1}ms`, '', true])
    assert.equal(limitOf({ [RUN_TIME_HEADER]: value }), INVALID_RUN_TIME, String(value))
})

test("the header's name in a value or in the body is no limit", () => {
  assert.equal(limitOf({ text: LOOKALIKE, nested: { [RUN_TIME_HEADER]: '5s' } }), NO_RUN_TIME)
  assert.equal(
    runTimeAt(Buffer.concat([Buffer.of(NO_HEADERS), Buffer.from(LOOKALIKE)]), 0),
    NO_RUN_TIME,
  )
})
