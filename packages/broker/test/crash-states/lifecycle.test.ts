import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runLifecycle } from './lifecycle.ts'

test('the durability guarantees hold in a few lifecycles on a slow, failing disk', () => {
  for (let seed = SEED; seed < SEED + 20; seed++) runLifecycle(seed)
})
