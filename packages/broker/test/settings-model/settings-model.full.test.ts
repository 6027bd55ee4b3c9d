import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

const STEPS = 6_000

test('under any changes of settings, every pending message is delivered accordingly', async () => {
  let steps = 0
  for (let seed = SEED; steps < STEPS; seed++) steps += await runScenario(seed)
})

test('the settings of a job queue hold together with all others', async () => {
  for (let seed = SEED, steps = 0; steps < STEPS; seed++)
    steps += await runScenario(seed, { hasJobOptions: true })
})

test('changing filters lose and reorder no matching message', async () => {
  for (let seed = SEED * 100; seed < (SEED + 1) * 100; seed++)
    await runScenario(seed, { hasFilters: true, hasJobOptions: seed % 2 === 0 })
})
