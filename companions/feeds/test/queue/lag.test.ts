import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Lag } from '../../src/stats.ts'

test('the lag grows while a job waits or fails, and is 0 once it is done', async () => {
  const lag = new Lag()
  const failing = lag.track(new Date(1_000), Promise.reject(new Error('the store is down')))
  assert.equal(lag.msAt(3_000), 2_000)
  await assert.rejects(failing, /down/)
  assert.equal(lag.msAt(9_000), 8_000)
  await lag.track(new Date(1_000), Promise.resolve())
  assert.equal(lag.msAt(9_000), 0)
})
