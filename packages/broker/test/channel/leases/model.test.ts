import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { checkLeases } from './model.ts'

test('leases follow the model in a few scenarios', async () => {
  for (let seed = SEED; seed < SEED + 5; seed++) await checkLeases(seed)
})
