import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runKillLoop } from '../crash/kill-loop.ts'
import { CombinedWorkload } from './combined-workload.ts'
import { OrderWorkload } from './workload.ts'

test('6 kills: all messages of a key are delivered, one at a time and in order', async (t) => {
  const count = await runKillLoop(OrderWorkload, { seed: SEED, rounds: 6, ackAfter: 'write' })
  t.diagnostic(`seed ${SEED}: ${count} messages`)
})

test('20 kills with --ack-after=fsync: order, deduplication and dead letters hold together', async (t) => {
  const count = await runKillLoop(CombinedWorkload, { seed: SEED, rounds: 20, ackAfter: 'fsync' })
  t.diagnostic(`seed ${SEED}: ${count} messages`)
})
