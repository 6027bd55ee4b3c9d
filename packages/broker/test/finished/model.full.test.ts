import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRecordsModel } from './scenario.ts'

test('every job that ends has one true record, also after a crash', async () => {
  for (let run = 1; run <= 6; run++) await runRecordsModel(SEED + run)
})
