import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runChaos } from './chaos.ts'

const RUNS = 10

void test('members converge after random faults', () => {
  for (let seed = SEED; seed < SEED + RUNS; seed++) runChaos(seed, { size: 7, steps: 40 })
})
