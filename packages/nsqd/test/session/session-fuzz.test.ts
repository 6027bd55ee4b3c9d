import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { fuzzSessions } from './session.fuzz.ts'

const DURATION_MS = 2_500

void test('invalid commands in random pieces close connections, but never crash the process', async (t) => {
  const seed = SEED
  t.diagnostic(`TSQ_SEED=${seed}`)
  const { connections } = await fuzzSessions(seed, DURATION_MS)
  t.diagnostic(`${connections} connections`)
  assert.ok(connections > 50)
})
