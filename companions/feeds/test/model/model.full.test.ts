import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { PROPERTIES } from './properties.ts'

const SCENARIOS = 1_000

for (const [name, property] of Object.entries(PROPERTIES)) {
  test(name, () => fc.assert(property, { numRuns: SCENARIOS }))
}
