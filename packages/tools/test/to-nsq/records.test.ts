import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { RecordSplitter } from '../../src/to-nsq/records.ts'
import { Throttle } from '../../src/to-nsq/throttle.ts'

test('splits at the delimiters however the input is chunked', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', '\r', ';'), maxLength: 60 })
  await fc.assert(
    fc.property(text, fc.array(fc.nat(12), { maxLength: 20 }), (input, cuts) => {
      const splitter = new RecordSplitter(';'.charCodeAt(0))
      const records: Buffer[] = []
      let at = 0
      for (const cut of [...cuts, input.length]) {
        records.push(...splitter.push(Buffer.from(input.slice(at, at + cut))))
        at += cut
      }
      records.push(...splitter.push(Buffer.from(input.slice(at))), ...splitter.end())
      const expected = input.split(';').filter((record) => record !== '')
      assert.deepEqual(records.map(String), expected)
      assert.deepEqual(splitter.end(), [])
    }),
  )
})

test('an unterminated record is refused before it fills the memory', () => {
  const splitter = new RecordSplitter(10, 100)
  assert.throws(() => {
    for (let n = 0; n < 20; n++) splitter.push(Buffer.alloc(10))
  }, /a record has more than 100 bytes/)
})

test('the throttle starts with one record and bursts to at most one second of records', () => {
  let now = 0
  const throttle = new Throttle(10, () => now)
  assert.equal(throttle.take(5), 1)
  assert.equal(throttle.take(5), 0)
  now = 250
  assert.equal(throttle.take(5), 2)
  now = 60_000
  assert.equal(throttle.take(100), 10)
})
