import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { fuzz } from './fuzz.ts'

void test('a member keeps working after malformed packets and streams', () => {
  for (let seed = SEED; seed < SEED + 10; seed++) fuzz(seed, 2_000)
})
