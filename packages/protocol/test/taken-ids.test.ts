import assert from 'node:assert/strict'
import { test } from 'node:test'

import { formatIndexes, parseTakenIds, takenIdsText } from '../src/taken-ids.ts'

test('a refusal names exactly its messages', () => {
  const indexes = [0, 3, 4, 5, 9]
  assert.equal(formatIndexes(indexes), '0,3-5,9')
  assert.deepEqual(parseTakenIds(takenIdsText('MPUB_EXT', indexes, false), 10), indexes)
})

test('a refusal that names other messages is not read', () => {
  for (const ranges of ['', '2', '1,0', '1-0', '0-99999999999', '-', '0,,1'])
    assert.equal(parseTakenIds(`E_ID_TAKEN MPUB_EXT [${ranges}] taken`, 2), undefined, ranges)
})
