import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'

import { Random, SEED, TempFolder } from '@tsq/testing'

import { ROW_WORDS, SortedRows } from '../../../src/offline/import/sorted-rows.ts'

const RUN_ROWS = 12

function keyOf(row: Iterable<number>): string {
  return Array.from(row, (word) => word.toString(16).padStart(8, '0')).join()
}

test('any number of rows comes back in order in each pass, and no file is left', () => {
  using folder = new TempFolder('sorted-rows')
  const random = new Random(SEED)
  for (let count = 0; count <= RUN_ROWS ** 2; count++) {
    using rows = new SortedRows(folder.at('rows'), RUN_ROWS)
    const keys = Array.from({ length: count }, () => {
      const row = Array.from({ length: ROW_WORDS }, () => random.pick([1, 2 ** 32 - 1]))
      rows.words.set(row, rows.add())
      return keyOf(row)
    })
    for (let pass = 0; pass < 2; pass++) {
      const got = Array.from(rows.inOrder(), (at) => keyOf(rows.words.subarray(at, at + ROW_WORDS)))
      assert.deepEqual(got, keys.toSorted(), `${count} rows`)
    }
  }
  assert.deepEqual(readdirSync(folder.path), [])
})
