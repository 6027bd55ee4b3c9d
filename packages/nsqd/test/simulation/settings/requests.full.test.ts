import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRequests } from './scenario.ts'

const SCENARIOS = Number(process.env['TSQ_SCENARIOS'] ?? 8)

test('requests, shutdowns and history follow the settings through changes and kills', async () => {
  for (let seed = SEED; seed < SEED + SCENARIOS; seed++) await runRequests(seed)
})
