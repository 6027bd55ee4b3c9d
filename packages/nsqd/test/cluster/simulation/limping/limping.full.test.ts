// A few rows of the table. `limping.release.test.ts` has all of them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { type Row, runLimping } from './scenario.ts'

const SOME_ROWS: readonly Row[] = [
  { fault: 'link: cut', natsLeader: 0 },
  { fault: 'machine: drops large packets', natsLeader: 'mixed' },
  { fault: 'each disk: hung', natsLeader: 0 },
]

for (const row of SOME_ROWS) {
  test(`every key flows again, and nothing is lost or reordered: ${row.fault}`, async () => {
    assert.deepEqual((await runLimping(SEED, row)).violations, [])
  })
}
