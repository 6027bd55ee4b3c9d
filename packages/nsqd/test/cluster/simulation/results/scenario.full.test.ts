import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runResultsModel } from './scenario.ts'

test('a job has its result exactly if results were kept at its finish', async () => {
  for (let seed = SEED; seed < SEED + 3; seed++) await runResultsModel(seed)
})
