import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

/** The second process shows crashes during a recovery. crash-states.full.test.ts runs the same seed further. */
const RUNS = 2

test('the durability guarantees hold after a crash at any moment of a short scenario', async () => {
  for (let seed = SEED, states = 0; states < 100; seed++) states += await runScenario(seed, RUNS)
})
