import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRecordsModel } from './scenario.ts'

test('every job that ends has one true record, also after a crash', async () => {
  await runRecordsModel(SEED)
})
