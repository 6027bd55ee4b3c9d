import assert from 'node:assert/strict'
import { test } from 'node:test'

import { postgresMissing } from '@tsq/testing/postgres'

import { runFaults } from './rounds.ts'

test(
  'no acknowledged post or like is lost or repeated when the writer is killed or cut off',
  { skip: postgresMissing() },
  async (t) => {
    const count = await runFaults(3, ['killed', 'cut off from PostgreSQL'], (fault, resumedMs) =>
      t.diagnostic(`${fault}: writing resumed after ${Math.round(resumedMs)} ms`),
    )
    assert.ok(count >= 100)
  },
)
