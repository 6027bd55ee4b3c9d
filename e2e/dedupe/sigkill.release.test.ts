import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runKillLoop } from '../crash/kill-loop.ts'
import { DedupeWorkload } from './workload.ts'

const seed = SEED

for (const [ackAfter, rounds] of [
  ['write', 6],
  ['fsync', 4],
] as const) {
  test(`${rounds} kills with --ack-after=${ackAfter}: a repeated publish is stored once`, async (t) => {
    const count = await runKillLoop(DedupeWorkload, { seed, rounds, ackAfter })
    t.diagnostic(`seed ${seed}: ${count} ids`)
  })
}
