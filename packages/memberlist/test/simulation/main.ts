// The long run of the random simulation: node packages/memberlist/dist/test/simulation/main.js

import { runInParts } from '@tsq/testing'

import { runChaos } from './chaos.ts'

await runInParts({ name: 'memberlist', unit: 'clusters', goal: 10_000 }, (seed) => {
  runChaos(seed, { size: 3 + (seed % 18), steps: 100 })
  return 1
})
