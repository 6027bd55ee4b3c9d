import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runLifecycle } from './lifecycle.ts'

const SEEDS = 400

test('the durability guarantees hold while topics are deleted and recreated on a slow, failing disk', () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) runLifecycle(seed)
})
