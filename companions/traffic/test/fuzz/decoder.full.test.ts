import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { fuzz } from './fuzz.ts'

const SEEDS = 15

test('damaged conversations and recordings are read without an unexpected error', async () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) await fuzz(seed)
})
