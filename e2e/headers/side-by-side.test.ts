import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { readSideBySide } from './side-by-side.ts'

const seed = SEED

test('only consumers that request headers get them, and all get the same bodies', async (t) => {
  t.diagnostic(`seed ${seed}`)
  await readSideBySide(20_000, seed)
})
