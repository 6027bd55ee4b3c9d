import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { compareListedStreams, compareStreams } from './main.ts'

test('each listed oddity of a request has the same effect on both paths', compareListedStreams)

test('the fast path responds and stores as Node’s parser does, with and without authorization', async () => {
  await compareStreams(SEED, 150)
  await compareStreams(SEED + 1, 150)
})
