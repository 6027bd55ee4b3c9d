import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_HEADERS, MAX_HEADERS_BYTES, withHeaders } from '@tsq/protocol'

import { withSupersededId } from '../../src/dedupe/superseded-id.ts'

const ID = '0123456789abcdef'

function stamped(json: string): unknown {
  const source = Buffer.concat([
    Buffer.from('..'),
    withHeaders(Buffer.from(json), Buffer.from('{}')),
  ])
  const message = withSupersededId(source, 2, source.length, ID)
  const body = 2 + message.readUInt16BE(0)
  assert.equal(message.toString('utf8', body), '{}')
  return JSON.parse(message.toString('utf8', 2, body))
}

test('the superseded id is added to the headers, and overrides a forged one', () => {
  const expected = { a: 'é}', '##supersedes': ID }
  assert.deepEqual(stamped('{ "a": "é}" } '), expected)
  assert.deepEqual(stamped('{"##supersedes":1,"a":"é}"}'), expected)
})

test('the superseded id never takes a message beyond the limits on headers', () => {
  const many = Object.fromEntries(Array.from({ length: MAX_HEADERS }, (_, i) => [`h${i}`, i]))
  const long = { a: 'x'.repeat(MAX_HEADERS_BYTES - 8) }
  for (const headers of [many, long]) assert.deepEqual(stamped(JSON.stringify(headers)), headers)
})
