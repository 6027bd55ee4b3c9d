import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { isJsonObject, parseJson, stringifyJson } from '../../src/json/index.ts'

test('an integer of any size keeps its digits at any position', async () => {
  const shapes = fc.constantFrom('#', '[#]', '[1, #]', '{"a":\n#}', '{"__proto__":{"a":[#]}}')
  await fc.assert(
    fc.property(fc.bigInt(), fc.nat(60), shapes, (integer, shift, shape) => {
      const text = shape.replace('#', String(integer / 10n ** BigInt(shift)))
      assert.equal(stringifyJson(parseJson(text)), text.replaceAll(/\s/g, ''))
    }),
  )
})

test('long decimals and extreme exponents keep their digits', () => {
  for (const text of ['0.12345678901234567890', '1e400', '-1E-400', '9007199254740993']) {
    assert.equal(stringifyJson(parseJson(text)), text)
    assert.equal(isJsonObject(parseJson(text)), false)
  }
})

test('other values are unchanged beside a large integer', async () => {
  await fc.assert(
    fc.property(fc.json(), (json) => {
      const text = `[${json},9007199254740993]`
      assert.equal(stringifyJson(parseJson(text)), text)
    }),
  )
})

test('the last of two equal keys wins, and invalid JSON is refused', () => {
  assert.deepEqual(parseJson('{"a":9007199254740993,"a":1}'), { a: 1 })
  assert.throws(() => parseJson('[9007199254740993,]'), SyntaxError)
})
