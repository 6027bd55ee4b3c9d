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

test('a claim that gets no response does not hold up the other nodes', async () => {
  // With this seed the faulty machine claims a shard whose stream then takes 17 s to elect a leader.
  const row: Row = { fault: 'machine: drops large packets', natsLeader: 0 }
  assert.deepEqual((await runLimping(8_904_887, row, 'light')).violations, [])
})

test('a starved node does not lose its turn to a direct connection that has closed', async () => {
  // With this seed it forwards a publish just before it reads that the leader has closed the connection.
  const row: Row = { fault: "nsqd's process: starved", natsLeader: 2 }
  assert.deepEqual((await runLimping(119, row)).violations, [])
})
