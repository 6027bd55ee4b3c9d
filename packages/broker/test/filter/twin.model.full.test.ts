import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runTwins } from './twin.model.ts'

test('a filtered channel behaves as if only its messages were published, in many scenarios', async () => {
  for (let i = 0; i < 60; i++) await runTwins(SEED * 60 + i)
})
