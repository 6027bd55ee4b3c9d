import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { COURSES } from './courses.ts'
import { runIntermittent } from './scenario.ts'

// The long run has the rare dropouts, and the other places of the NATS leaders.
const faults = Object.keys(COURSES).filter((name) => !name.endsWith('rare dropouts'))

for (const [i, fault] of faults.entries()) {
  test(`no key waits long, and nothing is lost or reordered: ${fault}`, async () => {
    assert.deepEqual((await runIntermittent(SEED + i, { fault, natsLeader: 0 })).violations, [])
  })
}
