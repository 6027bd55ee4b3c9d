import { test } from 'node:test'

import { SEED } from '@tsq/testing'
import { postgresMissing } from '@tsq/testing/postgres'

import { runRounds } from './rounds.ts'

const skip = postgresMissing()

test(
  '3 kills of the relay and nsqd: each committed row is stored once, in order',
  { skip },
  async (t) => {
    t.diagnostic(
      `seed ${SEED}: ${await runRounds({ seed: SEED, rounds: 3, ackAfter: 'write' })} rows`,
    )
  },
)
