// The long form: node packages/broker/dist/test/limits-model/main.js

import { runInParts } from '@tsq/testing'

import { runScenario } from './scenario.ts'

await runInParts({ name: 'limits-model', unit: 'scenarios', goal: 200_000 }, async (seed) => {
  await runScenario(seed)
  await runScenario(seed, { hasJobOptions: true })
  return 2
})
