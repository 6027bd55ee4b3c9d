import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runKillLoop } from '../crash/kill-loop.ts'
import { CombinedWorkload } from './combined-workload.ts'

const KILLS = 6

test(`${KILLS} kills: each message is stored once, and is finished or dead-lettered once in the order of its key`, async (t) => {
  const count = await runKillLoop(CombinedWorkload, {
    seed: SEED,
    rounds: KILLS,
    ackAfter: 'write',
  })
  t.diagnostic(`seed ${SEED}: ${count} messages`)
})
