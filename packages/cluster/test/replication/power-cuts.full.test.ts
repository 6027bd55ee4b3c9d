import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { cutPower } from './power-cuts.ts'

const SEEDS = 5

test('a replicated topic keeps every acknowledged message after a power cut at any moment', async () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) await cutPower(seed)
})
