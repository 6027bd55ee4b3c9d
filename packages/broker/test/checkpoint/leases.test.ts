import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { decodeLeases, encodeLeases } from '../../src/checkpoint/format/leases.ts'

const plain = { noNullPrototype: true }
const sequences = fc.integer({ min: 1, max: 2 ** 40 })
/** Often 0 or 1, by which the format tells its entries apart. */
const small = fc.nat(2)
const run = fc.record(
  {
    token: small,
    from: sequences,
    count: fc.integer({ min: 1, max: 3 }),
    attempts: small,
    deliveredMs: fc.nat(),
  },
  plain,
)
const holder = fc.record(
  {
    id: fc.stringMatching(/^[0-9a-f]{16}$/),
    connection: small,
    graceMs: small,
    periodMs: small,
    hasLeft: fc.boolean(),
    runs: fc.array(run, { minLength: 1, maxLength: 3 }),
  },
  plain,
)
const interruption = fc.record(
  { sequence: sequences, stops: small, isStarted: fc.boolean(), crash: small, candidates: small },
  plain,
)
const leases = fc.record(
  {
    logEnd: sequences,
    isExact: fc.boolean(),
    holders: fc.array(holder, { maxLength: 3 }),
    interruptions: fc.array(interruption, { minLength: 1, maxLength: 3 }),
    stopped: fc.array(sequences, { minLength: 1, maxLength: 3 }),
  },
  { ...plain, requiredKeys: ['logEnd', 'isExact', 'holders'] },
)

test("a checkpoint's holders, interruptions and stops are read as they were written", async () => {
  await fc.assert(
    fc.property(leases, (saved) => assert.deepEqual(decodeLeases(encodeLeases(saved)), saved)),
  )
})
