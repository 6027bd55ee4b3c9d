import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { JsonPointer } from '../src/json/json-pointer.ts'
import { JsonValue } from '../src/json/json-value.ts'
import { withSettings } from './support/memory-broker.ts'
import { checkAgainstParse } from './json-pointer.fuzz.ts'

function found(pointer: string, text: string): string | undefined {
  const body = Buffer.from(`"${text}"`)
  const finder = new JsonPointer(pointer)
  // The body is surrounded by other bytes, as in a batch.
  if (!finder.find(body, 1, body.length - 1)) return undefined
  return body.toString('utf8', finder.start, finder.end)
}

test('strings and numbers are found as they are written', () => {
  const order = '{"id": 7, "customer" : {"a/b~": "c\\u00e97", "":-1.50e+3}, "tags":["id"]}'
  assert.equal(found('/id', order), '7')
  assert.equal(found('/customer/a~1b~0', order), '"c\\u00e97"')
  assert.equal(found('/customer/', order), '-1.50e+3')
  assert.equal(found('/é', '{"\\u00e9":"7"}'), '"7"')
})

test('other JSON types are not found', () => {
  const cases: readonly [pointer: string, text: string][] = [
    ['/id', '{"id":null}'],
    ['/id', '{"id":true}'],
    ['/id', '{"id":{"id":1}}'],
    ['/id', '{"id":[1]}'],
    ['/id', '{"order":{"id":1}}'],
    ['/id', '{"id":1,"id":null}'],
    ['/a/b', '{"a":{"b":1},"a":{}}'],
    ['/a/00', '{"a":[1]}'],
    ['/a/-', '{"a":[1]}'],
    ['/id', '{"id":-Infinity}'],
    ['/id', '[{"id":1}]'],
    ['/id', '"id"'],
    ['/id', ''],
    ['/id', '{"id":1'],
    ['/id', '{"id":1}}'],
    ['/id', '{"id":1} {'],
    ['/id', '{"id":1,}'],
    ['/id', '{"id":01}'],
    ['/id', '{"id":"a\nb"}'],
    ['/id', `${'{"id":1,"a":'.repeat(600)}1${'}'.repeat(600)}`],
  ]
  for (const [pointer, text] of cases) assert.equal(found(pointer, text), undefined, text)
})

test('agrees with JSON.parse, also on invalid documents', () => {
  const { values, broken } = checkAgainstParse(20_000, 1)
  // The documents must be worth searching.
  assert.ok(values > 3_000 && broken > 3_000, `${values} values, ${broken} broken documents`)
})

test('array indexes, a BOM and the non-finite numbers of Python are understood', () => {
  assert.equal(found('/a/1/id', '{"a":[{"id":1},{"id":2},{"id":3}]}'), '2')
  assert.equal(found('/id', '\uFEFF{"id":1}'), '1')
  assert.equal(found('/id', '{"a":[NaN,Infinity,-Infinity],"id":1}'), '1')
})

function canonical(json: string) {
  const value = new JsonValue()
  value.read(Buffer.from(` ${json} `), 1, Buffer.byteLength(json) + 1)
  return Buffer.from(value.bytes.subarray(value.start, value.end)).toString('latin1')
}

test('spellings of one value are equal, and different values are not', async () => {
  const groups = [
    ['"a/é"', '"a\\/\\u00e9"', '"a/\\u00E9"'],
    ['"\\ud800"'],
    ['"\\ud801"'],
    ['"\\n"', '"\\u000a"'],
    ['"\\\\n"'],
    ['"100"'],
    [`"${'é'.repeat(5_000)}"`, `"${'\\u00e9'.repeat(5_000)}"`],
    ['100', '100.0', '1e2', '1.0E+2', '1000e-1'],
    ['-100', '-1e2'],
    ['0', '-0', '0.0', '0e9'],
    ['0.25', '0.250', '2.5e-01'],
    ['9007199254740992'],
    ['9007199254740993', '9007199254740993.0'],
    ['1e999999999'],
    ['1e999999998'],
  ]
  for (const group of groups) assert.equal(new Set(group.map(canonical)).size, 1, group[0])
  assert.equal(new Set(groups.flat().map(canonical)).size, groups.length)
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => {
      const escaped = text.replace(
        /[^]/g,
        (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
      )
      const expected = Buffer.from(`"${text}"`).toString('latin1')
      assert.deepEqual([JSON.stringify(text), `"${escaped}"`].map(canonical), [expected, expected])
    }),
  )
  await fc.assert(
    fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (number) => {
      assert.equal(canonical(number.toExponential()), canonical(String(number)))
      assert.equal(Number(canonical(String(number))), number + 0)
    }),
  )
})

for (const [setting, header] of [
  ['dedupe_by', '##id'],
  ['order_by', '##key'],
] as const) {
  test(`${setting} compares values, and counts messages without one`, () => {
    const broker = withSettings({ [setting]: 'json:/v' })
    const consumer = broker.consume()
    const distinct = ['{"v":""}', '{"v":""}', 'not json', '{"v":"a&b"}', '{"v":7}']
    broker.mpub([...distinct, '{"v":"a\\u0026b"}', '{"v":7.0}'])
    broker.publish('t', 'by header', 0, { [header]: 'a&b' })
    broker.publish('t', '{"v":7}', 0, { [header]: '' })
    broker.pub('{}')
    assert.deepEqual(consumer.takeBodies().toSorted(), [...distinct, '{}'].toSorted())
    assert.equal(broker.t.intake.missingIdCount + broker.c.stats().missingKeyCount, 4)
    assert.equal(broker.notes.length, 1)
    assert.match(broker.notes[0]!, /without a value for \w+=json:\/v .*\(3 so far\)/)
  })
}

test('every byte is checked at every position of a long string', () => {
  const pointer = new JsonPointer('/id')
  for (let at = 14; at < 27; at++) {
    for (let byte = 0; byte < 256; byte++) {
      const text = `{"id":1,"s":"${'x'.repeat(at)}${String.fromCharCode(byte)}${'\xe9x'.repeat(6)}"}`
      const bytes = Buffer.from(text, 'latin1')
      const isValid = byte >= 0x20 && byte !== 0x22 && byte !== 0x5c
      assert.equal(pointer.find(bytes, 0, bytes.length), isValid, `byte ${byte} at ${at}`)
    }
  }
})
