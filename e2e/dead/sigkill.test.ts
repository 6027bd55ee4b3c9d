import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRounds } from './rounds.ts'

const seed = SEED

for (const [ackAfter, rounds] of [
  ['write', 5],
  ['fsync', 4],
] as const) {
  test(`${rounds} kills with --ack-after=${ackAfter}: each failing message is dead-lettered once`, async (t) => {
    const count = await runRounds({ seed, rounds, ackAfter })
    t.diagnostic(`seed ${seed}: ${count} messages`)
  })
}
