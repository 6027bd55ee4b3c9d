import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { run } from './reader.schedules.ts'

test('a few restored streams have the same pending messages as their nodes', async () => {
  await run(5, SEED)
})
