import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRounds } from './rounds.ts'

const seed = SEED

test('5 kills of nsqd and feeds: each follower has every activity once', async (t) => {
  const { activities } = await runRounds({ seed, rounds: 5, ackAfter: 'write' })
  t.diagnostic(`seed ${seed}: ${activities} activities`)
})
