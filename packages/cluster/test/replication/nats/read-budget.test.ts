import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { Random, SEED } from '@tsq/testing'

import {
  type Grant,
  MAX_OUTSTANDING_BYTES,
  ReadBudget,
  RECORD_BYTES,
} from '../../../src/replication/nats/read-budget.ts'

const MIB = 1024 * 1024

test('the largest possible responses stay within the budget, and every read gets its turn', async () => {
  const random = new Random(SEED)
  const budget = new ReadBudget()
  const open: Grant[] = []
  let left = 0
  for (let step = 0; step < 300 || left > 0; step++) {
    for (let i = step < 300 ? random.pick([0, 0, 0, 0, 1, 30]) : 0; i > 0; i--, left++) {
      const grant = random.chance(0.5) ? budget.forBatch() : budget.forRecord()
      void grant.then((one) => open.push(one))
    }
    await turn()
    const worst = open.reduce((sum, { maxBytes }) => sum + maxBytes - 1 + RECORD_BYTES, 0)
    assert.ok(worst <= MAX_OUTSTANDING_BYTES, `${worst} bytes`)
    assert.equal(open.length === 0, left === 0)
    for (const grant of open.splice(random.below(open.length + 1) >> 1, 5)) {
      grant.release(grant.maxBytes, random.pick([10, 10, 500, 2_000]))
      left -= 1
    }
  }
})

for (const [mbit, min, max] of [
  [10_000, 16, 16],
  [200, 5, 16],
  [10, 1, 1],
] as const) {
  test(`at ${mbit} Mbit/s batches settle at ${min} to ${max} MiB`, async () => {
    const budget = new ReadBudget()
    let bytes = 0
    for (let i = 0; i < 20; i++) {
      const grant = await budget.forBatch()
      bytes = grant.maxBytes
      grant.release(bytes, (bytes * 8) / mbit / 1_000)
    }
    assert.ok(bytes >= min * MIB && bytes <= max * MIB, `${bytes} bytes`)
  })
}

test('40 MiB of reads are outstanding, and the next waits for one of them', async () => {
  const budget = new ReadBudget()
  const open: Grant[] = []
  // A record counts with its largest size, 1 MiB.
  for (let i = 0; i < 41; i++) void budget.forRecord().then((grant) => open.push(grant))
  await turn()
  assert.equal(open.length, 40)
  open[0]!.release(1, 1)
  await turn()
  assert.equal(open.length, 41)
})
