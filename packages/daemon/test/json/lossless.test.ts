import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { isJsonObject, isSameNumber, parseJson } from '../../src/json/index.ts'

test('an integer of any size keeps its digits at any position', async () => {
  const shapes = fc.constantFrom('#', '[#]', '[1, #]', '{"a":\n#}', '{"__proto__":{"a":[#]}}')
  await fc.assert(
    fc.property(fc.bigInt(), fc.nat(60), shapes, (integer, shift, shape) => {
      const text = shape.replace('#', String(integer / 10n ** BigInt(shift)))
      assert.equal(JSON.stringify(parseJson(text)), text.replaceAll(/\s/g, ''))
    }),
  )
})

test('long decimals and extreme exponents keep their digits', () => {
  for (const text of ['0.12345678901234567890', '1e400', '-1E-400', '9007199254740993']) {
    assert.equal(JSON.stringify(parseJson(text)), text)
    assert.equal(isJsonObject(parseJson(text)), false)
  }
})

test('other values are unchanged beside a large integer', async () => {
  await fc.assert(
    fc.property(fc.json(), (json) => {
      const text = `[${json},9007199254740993]`
      assert.equal(JSON.stringify(parseJson(text)), text)
    }),
  )
})

test('the last of two equal keys wins, and invalid JSON is refused', () => {
  assert.deepEqual(parseJson('{"a":9007199254740993,"a":1}'), { a: 1 })
  assert.throws(() => parseJson('[9007199254740993,]'), SyntaxError)
})

test('an object is never taken for a number', () => {
  const text = '{"isLosslessNumber":true,"digits":"1","rawJSON":"2","toJSON":9007199254740993}'
  assert.equal(isJsonObject(parseJson(text)), true)
  assert.equal(JSON.stringify(parseJson(text)), text)
})

test('two spellings are the same number exactly if their values are equal', async () => {
  const spelling = fc
    .tuple(fc.integer({ min: -120, max: 120 }), fc.nat(3), fc.integer({ min: -2, max: 2 }))
    .map(([digits, places, exponent]) => `${(digits / 10).toFixed(places)}E${exponent}`)
  await fc.assert(
    fc.property(spelling, spelling, (one, other) => {
      assert.equal(isSameNumber(one, other), Number(one) === Number(other))
      assert.equal(isSameNumber(one, String(Number(one))), true)
    }),
  )
  assert.equal(isSameNumber('+.5', '005.e-1'), true)
  assert.equal(isSameNumber('9007199254740993', '9007199254740992'), false)
})
