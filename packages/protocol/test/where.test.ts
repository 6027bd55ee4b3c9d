import assert from 'node:assert/strict'
import { test } from 'node:test'

import { whereWarnings } from '../src/values/index.ts'

test('a filter in another syntax gets a warning', () => {
  const operators = ['==', '===', '!=', '>=', '<=', '=>', '=~', '^=', ' = ', ' =', '= ']
  const values = ["'c7'", '“c7”', 'c*', '%c%', 'c7\r', '1 AND b=2', '1,json:/b=2', '"x" || b="y"']
  for (const rest of [...operators.map((one) => `${one}1`), ...values.map((one) => `=${one}`)])
    assert.match(whereWarnings(`json:/a${rest}`).join(), /looks for the exact value/, rest)
})

test('an ordinary or a quoted value gets none', () => {
  for (const rest of [
    'a=',
    'a=-1',
    'a=YQ==',
    'first name=Tom and Ann',
    'a="=1"',
    'a=http://b/?c=1&d=2',
  ])
    assert.deepEqual(whereWarnings(`json:/${rest}`), [], rest)
})
