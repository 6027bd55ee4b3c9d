import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ours } from '../client/programs.ts'
import { tcpAbuses } from './abuses/index.ts'
import { measureBeside } from './bursts.ts'
import { p99Of } from './outcome.ts'

const SECONDS = 3

// Latency is measured by `main.js bursts`.
test('a well-behaved client is served while all TCP abuses run at once', async (t) => {
  const outcome = await measureBeside(tcpAbuses, ours.nsqd, SECONDS)
  assert.equal(outcome.failure, undefined)
  t.diagnostic(`p99 ${p99Of(outcome).toFixed(0)} ms`)
})
