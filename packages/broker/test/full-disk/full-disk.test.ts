import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

test('consumers empty a small full disk', async () => {
  await runScenario(SEED, { diskKib: 1_024 })
})
