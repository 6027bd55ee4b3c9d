// The long form: node packages/broker/dist/test/crash-states/main.js

import { runInParts } from '@tsq/testing'

import { runLifecycle } from './lifecycle.ts'
import { runScenario } from './scenario.ts'

/** They are much shorter than the other scenarios. */
const LIFECYCLES_PER_SEED = 30

await runInParts({ name: 'crash-states', unit: 'crash states', goal: 1_000_000 }, async (seed) => {
  let states = await runScenario(seed)
  for (let i = 0; i < LIFECYCLES_PER_SEED; i++)
    states += runLifecycle(seed * LIFECYCLES_PER_SEED + i)
  return states
})
