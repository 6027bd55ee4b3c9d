import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { ROWS, runLimping } from './scenario.ts'

for (const [i, row] of ROWS.entries()) {
  test(`every key flows again: ${row.fault}, NATS leader ${row.natsLeader}`, async () => {
    assert.deepEqual((await runLimping(SEED + i, row)).violations, [])
  })
}
