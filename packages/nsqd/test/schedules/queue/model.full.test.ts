import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runModel } from './model.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 3)

test(`each due time makes one job, through crashes and a failing disk, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED + 1; seed <= SEED + COUNT; seed++) {
    const runs = await runModel(seed).catch((cause: unknown) => {
      throw new Error(`seed ${seed}`, { cause })
    })
    assert.ok(runs > 20, `seed ${seed} has only ${runs} runs`)
  }
})
