import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

test('the durability guarantees hold after a crash at any moment of a few scenarios', async () => {
  for (let seed = SEED, states = 0; states < 100; seed++) states += await runScenario(seed)
})
