import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { PROPERTIES } from './properties.ts'
import { checkRequests } from './requests.ts'

const SCENARIOS = 50

for (const [name, property] of Object.entries(PROPERTIES)) {
  test(`${name}, in a few scenarios`, () => fc.assert(property, { numRuns: SCENARIOS }))
}

test('acknowledged and queued writes take effect in order, and refused ones never, in a few scenarios', () =>
  checkRequests({ numRuns: 15 }))
