import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { checkLeases } from './model.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 60)

test('leases follow the model', async () => {
  for (let seed = SEED + 5; seed < SEED + 5 + RUNS; seed++) await checkLeases(seed)
})
