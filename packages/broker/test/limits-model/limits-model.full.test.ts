import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

const SCENARIOS = Number(process.env['TSQ_SCENARIOS'] ?? 40)

test('a channel discards only what its limits say, and delivers nothing that they forbid', async () => {
  for (let i = 0; i < SCENARIOS; i++) await runScenario(SEED + i)
})

test('nothing is dropped while the index is catching up after a kill or a pause', async () => {
  for (const seed of [3_040, 4_705]) await runScenario(seed)
})

test('priorities, retries, timed pauses, rates and limits on dead letters have exactly their effect', async () => {
  for (let i = 0; i < 2 * SCENARIOS; i++) await runScenario(SEED + i, { hasJobOptions: true })
})
