// The long form: node packages/feeds/dist/test/model/main.js

import { runInParts } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { PROPERTIES } from './properties.ts'

/** How many stories of each kind a seed stands for. */
const STORIES = 100

await runInParts({ name: 'feeds-model', unit: 'stories', goal: 200_000 }, async (seed) => {
  const properties = Object.values(PROPERTIES)
  for (const property of properties) await fc.assert(property, { seed, numRuns: STORIES })
  return properties.length * STORIES
})
