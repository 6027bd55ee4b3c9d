// The long run: node packages/memberlist/dist/test/fuzz/main.js

import { runInParts } from '@tsq/testing'

import { fuzz } from './fuzz.ts'

const INPUTS = 10_000

await runInParts({ name: 'memberlist-fuzz', unit: 'inputs', goal: 10_000_000 }, (seed) => {
  fuzz(seed, INPUTS)
  return INPUTS
})
