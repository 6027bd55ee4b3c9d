import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runSteps } from './steps.ts'

test('faults in the steps of compaction lose nothing in one scenario', () => {
  runSteps(SEED)
})
