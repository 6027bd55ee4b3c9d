// The long run: node companions/feeds/dist/test/model/main.js

import { runInParts } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { PROPERTIES } from './properties.ts'
import { checkRequests } from './requests.ts'

/** Scenarios per property and seed. */
const SCENARIOS = 100

await runInParts({ name: 'feeds-model', unit: 'scenarios', goal: 200_000 }, async (seed) => {
  const properties = Object.values(PROPERTIES)
  for (const property of properties) await fc.assert(property, { seed, numRuns: SCENARIOS })
  await checkRequests({ seed, numRuns: SCENARIOS })
  return (properties.length + 1) * SCENARIOS
})
