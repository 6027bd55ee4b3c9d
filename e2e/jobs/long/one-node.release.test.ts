import assert from 'node:assert/strict'
import { test } from 'node:test'

import { afterKilledWorker, throughPlannedEvents } from './one-node.ts'

test('jobs of two minutes run once through restarts and dropped connections', async (t) => {
  const waitedMs = await throughPlannedEvents(120_000)
  t.diagnostic(`another queue's jobs waited up to ${Math.round(waitedMs)} ms`)
})

test("a killed worker's jobs return long before their leases would end", async (t) => {
  const returnedMs = await afterKilledWorker()
  t.diagnostic(`after ${Math.round(returnedMs)} ms`)
  assert.ok(returnedMs < 30_000)
})
