// The long form: node packages/broker/dist/test/full-disk/main.js

import { runInParts } from '@tsq/testing'

import { runScenario } from './scenario.ts'
import { runSteps } from './steps.ts'

await runInParts({ name: 'full-disk', unit: 'messages', goal: 10_000_000 }, (seed) => {
  runSteps(seed, 2)
  return runScenario(seed)
})
