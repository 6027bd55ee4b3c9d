import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

test('messages are delivered as the settings say in a few scenarios', async () => {
  for (let seed = SEED, steps = 0; steps < 1_000; seed++) steps += await runScenario(seed)
})

test('the settings of a job queue hold in a few scenarios', async () => {
  for (let seed = SEED; seed < SEED + 4; seed++) await runScenario(seed, { hasJobOptions: true })
})

test('changing filters lose and reorder no matching message in a few scenarios', async () => {
  for (let seed = SEED; seed < SEED + 4; seed++) await runScenario(seed, { hasFilters: true })
})
