import { test } from 'node:test'

import { cutPower } from './power-cuts.ts'

const STORIES = 5

test('a replicated topic keeps every acknowledged message after a power cut at any moment', async () => {
  for (let seed = 1; seed <= STORIES; seed++) await cutPower(seed)
})
