import { test } from 'node:test'

import { fuzz } from './fuzz.ts'

void test('a member keeps working after malformed packets and streams', () => {
  for (let seed = 1; seed <= 10; seed++) fuzz(seed, 2_000)
})
