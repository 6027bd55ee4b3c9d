import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { cutPower } from './power-cuts.ts'

test('a replicated topic survives the power cuts of one scenario', async () => {
  await cutPower(SEED)
})
