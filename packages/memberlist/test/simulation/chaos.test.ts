import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runChaos } from './chaos.ts'

const RUNS = 10

void test('whatever happens to a cluster, its members agree again when it is quiet', () => {
  for (let seed = SEED; seed < SEED + RUNS; seed++) runChaos(seed, { size: 7, steps: 40 })
})
