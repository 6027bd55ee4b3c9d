import { test } from 'node:test'

import { runScenario } from './scenario.ts'

const SCENARIOS = Number(process.env['TSQ_SCENARIOS'] ?? 100)
const FIRST_SEED = Number(process.env['TSQ_SEED'] ?? 1)

test('a channel discards only what its limits say, and delivers nothing that they forbid', async () => {
  for (let i = 0; i < SCENARIOS; i++) await runScenario(FIRST_SEED + i)
})
