import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

const SEEDS = 12

test('consumers empty a full disk, whatever filled it, and nothing is lost', async () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) await runScenario(seed)
})

test('compaction continues with one free block, if the copies fit into the block of the cut', async () => {
  await runScenario(10620451)
})

test('if one free block is too little, freeing what the log asks for is enough', async () => {
  await runScenario(9090049, { excusedBlocks: 1 })
})
