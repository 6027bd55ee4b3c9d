import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { compareWithRestarts } from './restarts.model.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 40)

test('restarts and kills change no answer about ids, and no delivery', async () => {
  for (let run = 0; run < RUNS; run++) await compareWithRestarts(SEED * 1_000_003 + run)
})
