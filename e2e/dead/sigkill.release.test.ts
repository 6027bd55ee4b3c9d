import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runKillLoop } from '../crash/kill-loop.ts'
import { DeadLetterWorkload } from './workload.ts'

const seed = SEED

for (const [ackAfter, rounds] of [
  ['write', 5],
  ['fsync', 4],
] as const) {
  test(`${rounds} kills with --ack-after=${ackAfter}: each failing message is dead-lettered once`, async (t) => {
    const count = await runKillLoop(DeadLetterWorkload, { seed, rounds, ackAfter })
    t.diagnostic(`seed ${seed}: ${count} messages`)
  })
}
