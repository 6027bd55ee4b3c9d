import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { readSideBySide } from './side-by-side.ts'

const seed = SEED

test('who asks for headers gets them, and everybody gets the same bodies', async (t) => {
  t.diagnostic(`seed ${seed}`)
  await readSideBySide(20_000, seed)
})
