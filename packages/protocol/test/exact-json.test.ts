import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { parseExactJson, stringifyExactJson } from '../src/exact-json.ts'

test('an integer that a number would change is a bigint, wherever it stands', () => {
  assert.equal(parseExactJson('9007199254740993'), 9_007_199_254_740_993n)
  assert.deepEqual(
    parseExactJson('{"a": -1152921504606846977,"b":[1,\n18446744073709551615],"c":7}'),
    { a: -1_152_921_504_606_846_977n, b: [1, 18_446_744_073_709_551_615n], c: 7 },
  )
})

test('strings, names, fractions and safe integers stay as they are', () => {
  for (const text of [
    '{"1152921504606846977":"id: 1152921504606846977","b":"\\" 1152921504606846977\\\\"}',
    '[0.1152921504606846977, 1152921504606846977.5, 1152921504606846977e2, 9007199254740991]',
  ])
    assert.deepEqual(parseExactJson(text), JSON.parse(text))
  assert.throws(() => parseExactJson('{1152921504606846977: 1}'), SyntaxError)
})

test('what JSON.stringify has written is read as by JSON.parse', async () => {
  const large = fc.double({ min: 2 ** 52, max: 1e22, noNaN: true })
  await fc.assert(
    fc.property(fc.tuple(fc.jsonValue(), large), (value) => {
      const text = JSON.stringify(value)
      assert.deepEqual(parseExactJson(text), JSON.parse(text))
    }),
  )
})

test('every 64-bit integer keeps its digits from reading to writing', async () => {
  await fc.assert(
    fc.property(fc.bigInt(-(2n ** 63n), 2n ** 64n), fc.string(), (id, note) => {
      const text = `{"note":${JSON.stringify(note)},"id":${id}}`
      assert.equal(stringifyExactJson(parseExactJson(text)), text)
    }),
  )
})

test("a byte order mark is skipped, as nsqd's filters skip it", () => {
  assert.deepEqual(parseExactJson('\ufeff{"a":"\ufeff"}'), { a: '\ufeff' })
  assert.equal(parseExactJson('\ufeff9007199254740993'), 9_007_199_254_740_993n)
})
