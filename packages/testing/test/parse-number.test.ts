import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseNumber } from '../src/parse-number.ts'

test('a number is read whole or refused', () => {
  assert.deepEqual(['20000', '0.5', 7].map(parseNumber), [20_000, 0.5, 7])
  for (const text of ['20,000', '10k', '', '-1', undefined]) {
    assert.throws(() => parseNumber(text), /invalid number/)
  }
})
