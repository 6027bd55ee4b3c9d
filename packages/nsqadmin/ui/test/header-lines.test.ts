import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { parseHeaderLines } from '../src/lib/header-lines.ts'

test('header lines give their names and values', () => {
  const value = fc.string().map((text) => text.trim())
  fc.assert(
    fc.property(fc.dictionary(fc.stringMatching(/^[a-z#-]+$/), value), (headers) => {
      const lines = Object.entries(headers).map(([name, text]) => ` ${name}: ${text}\r\n\n`)
      assert.deepEqual(parseHeaderLines(lines.join('')), { ...headers })
    }),
  )
})

test('a malformed or repeated line is named', () => {
  assert.match(parseHeaderLines('a: 1\n{"b": 2}') as string, /^Line 2 is not name: value/)
  assert.equal(parseHeaderLines('a: 1\na=2'), 'Line 2 repeats a.')
})
