import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

test('a channel keeps to its limits in a few scenarios', async () => {
  for (let seed = SEED; seed < SEED + 8; seed++) await runScenario(seed)
})

test('the settings of a job queue hold in a few scenarios', async () => {
  for (let seed = SEED; seed < SEED + 4; seed++) await runScenario(seed, { hasJobOptions: true })
})

test('compacting the first batch of a full backlog drops no message', () => runScenario(7365438))
