import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { PROPERTIES } from './properties.ts'
import { checkRequests } from './requests.ts'

const SCENARIOS = 1_000

for (const [name, property] of Object.entries(PROPERTIES)) {
  test(name, () => fc.assert(property, { numRuns: SCENARIOS }))
}

test('acknowledged and queued writes take effect in order, and refused ones never', () =>
  checkRequests({ numRuns: 200 }))
