import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { fuzzSockets } from './sockets.ts'

const CONNECTIONS = 400

void test('invalid commands in random pieces close connections, but never crash the process', async (t) => {
  const seed = SEED
  t.diagnostic(`TSQ_SEED=${seed}`)
  const { connections } = await fuzzSockets(seed, { maxConnections: CONNECTIONS })
  assert.equal(connections, CONNECTIONS)
})
