import assert from 'node:assert/strict'
import { test } from 'node:test'

import { BLOCK_BYTES } from '../../src/compaction/cut.ts'
import { nextStep } from '../../src/compaction/next-step.ts'

const END = 100 * BLOCK_BYTES + 3_000
/** Frees no block, while its copy takes one. */
const BEFORE_LAST_BATCH = { sequence: 400, offset: END - 600, liveBytes: 600, runs: 1 }
/** Frees three blocks. Its copies take two, with or without the last batch. */
const WITHIN_BATCH = {
  sequence: 388,
  offset: END - 3 * BLOCK_BYTES,
  liveBytes: 4_800,
  runs: 4,
  batchOffset: 90 * BLOCK_BYTES,
}

function stepWith(freeBlocks: number) {
  return nextStep({
    segment: { bytes: END, fromEnd: () => [BEFORE_LAST_BATCH, WITHIN_BATCH] },
    liveBytes: END / 4,
    roomBytes: freeBlocks * BLOCK_BYTES,
    mayCut: true,
    mayMove: true,
    mayOverwrite: true,
    lacksFile: false,
  })
}

test('a cut within an earlier batch begins with a split between batches', () => {
  assert.deepEqual(stepWith(3), { name: 'split', cut: BEFORE_LAST_BATCH })
})

test('if that split would use up the room for the next, the messages move within their file', () => {
  assert.deepEqual(stepWith(2), { name: 'move via end', cut: WITHIN_BATCH })
})

test('the last free block is not spent on a split that frees none', () => {
  assert.equal(stepWith(1), undefined)
})
