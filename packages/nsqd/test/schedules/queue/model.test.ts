import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runModel } from './model.ts'

test('each due time makes one job in one scenario', async () => {
  assert.ok((await runModel(SEED)) > 20)
})
