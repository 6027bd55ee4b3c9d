// The long form: node packages/broker/dist/test/settings-model/main.js

import { runInParts } from '@tsq/testing'

import { runScenario } from './scenario.ts'

await runInParts(
  { name: 'settings-model', unit: 'steps', goal: 50_000_000 },
  async (seed) =>
    (await runScenario(seed)) +
    (await runScenario(seed, { hasJobOptions: true })) +
    (await runScenario(seed, { hasFilters: true })),
)
