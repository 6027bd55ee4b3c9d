import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { listCases, runCases } from './failed-calls.ts'
import { enumeratePowerCuts } from './power-cuts.ts'

test('a sample of power cuts loses nothing that was synced', async () => {
  await enumeratePowerCuts('write', 0, (state) => (state + SEED) % 251 === 0)
})

test('a failed file call loses nothing', async () => {
  await runCases([new Random(SEED).pick(await listCases('write'))])
})
