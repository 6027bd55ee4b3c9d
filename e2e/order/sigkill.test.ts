import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRounds } from './rounds.ts'

const seed = SEED
const KILLS = 6

test(`${KILLS} kills: all messages of a key are delivered, one at a time and in order`, async (t) => {
  const count = await runRounds({ seed, rounds: KILLS, ackAfter: 'write' })
  t.diagnostic(`seed ${seed}: ${count} messages`)
})
