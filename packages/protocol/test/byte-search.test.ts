import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { ByteSearch } from '../src/byte-search.ts'

/** Few different bytes make partial matches likely. */
function bytesUpTo(maxLength: number) {
  return fc.array(fc.constantFrom(0, 1, 255), { maxLength }).map((bytes) => Buffer.from(bytes))
}

test('it finds a pattern exactly if the range includes it', async () => {
  await fc.assert(
    fc.property(bytesUpTo(4), bytesUpTo(30), fc.nat(30), fc.nat(30), (pattern, source, a, b) => {
      const end = Math.min(Math.max(a, b), source.length)
      const start = Math.min(a, b, end)
      assert.equal(
        new ByteSearch(pattern).occursIn(source, start, end),
        source.subarray(start, end).includes(pattern),
      )
    }),
  )
})

test('a pattern can be longer than the largest shift', () => {
  const pattern = Buffer.from(`b${'a'.repeat(511)}`)
  const search = new ByteSearch(pattern)
  for (let offset = 0; offset < 600; offset++) {
    const source = Buffer.concat([Buffer.alloc(offset, 'c'), pattern])
    assert.equal(search.occursIn(source, 0, source.length), true)
    assert.equal(search.occursIn(source, 0, source.length - 1), false)
  }
})
