import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { prettyJson } from '../../src/nsq-tail/pretty-json.ts'

function pretty(text: string, isColoured = false): string | undefined {
  return prettyJson(Buffer.from(text), isColoured)
}

void suite('pretty JSON', () => {
  void test('is indented, with every token unchanged', () => {
    assert.equal(
      pretty('{"a":[1.0,{},[ ],"x: {,}\\""],"big":12345678901234567890,"a":null}'),
      [
        '{',
        '  "a": [',
        '    1.0,',
        '    {},',
        '    [],',
        '    "x: {,}\\""',
        '  ],',
        '  "big": 12345678901234567890,',
        '  "a": null',
        '}',
      ].join('\n'),
    )
  })

  void test('parses to the same value', () => {
    const value = { list: [1, 'two', { three: [true, null, -1e-9] }], empty: {}, 'k"y': '' }
    assert.deepEqual(JSON.parse(pretty(JSON.stringify(value)) ?? ''), value)
  })

  void test('applies only to objects and arrays', () => {
    for (const text of ['', 'text', '12', '"a"', '{"a":', '{a:1}']) {
      assert.equal(pretty(text), undefined, text)
    }
  })

  void test('skips input that is too deep or too long', () => {
    assert.equal(pretty(`${'['.repeat(101)}1${']'.repeat(101)}`), undefined)
    assert.notEqual(pretty(`${'['.repeat(100)}1${']'.repeat(100)}`), undefined)
    assert.equal(pretty(`["${'x'.repeat(4 * 1_024 * 1_024)}"]`), undefined)
  })

  void test('has a colour for each kind of token', () => {
    assert.equal(
      pretty('{"a":["b",1,true]}', true)?.replaceAll('\u001B', '^'),
      '{\n  ^[34m"a"^[39m: [\n    ^[32m"b"^[39m,\n    ^[36m1^[39m,\n    ^[35mtrue^[39m\n  ]\n}',
    )
  })
})
