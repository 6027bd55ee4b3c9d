import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_HEADERS, MAX_HEADERS_BYTES } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import { withIds } from '../../src/producer/batch-ids.ts'

const BODY = Buffer.from('body')

function decode(message: Uint8Array) {
  const bytes = Buffer.from(message)
  const end = 2 + bytes.readUInt16BE(0)
  return {
    headers: JSON.parse(bytes.toString('utf8', 2, end)) as unknown,
    body: bytes.subarray(end),
  }
}

test('each message of a batch gets the shared headers, its id and its body', async () => {
  const id = fc.oneof(
    fc.uuid(),
    fc.string({ minLength: 1 }),
    fc.string({ unit: 'binary', minLength: 1 }),
  )
  const body = fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes))
  const shared = fc.constantFrom({}, { name: 'é"' }, { 7: 1, '##key': 'k', '##id': undefined })
  const delay = fc.constantFrom(undefined, 250)
  await fc.assert(
    fc.property(fc.array(fc.tuple(id, body)), shared, delay, (messages, headers, delayMs) => {
      const ids = messages.map(([one]) => one)
      const bodies = messages.map(([, one]) => one)
      const expected = messages.map(([one, bytes]) => ({
        headers: { ...headers, ...(delayMs && { '##defer': '250' }), '##id': one },
        body: bytes,
      }))
      assert.deepEqual(withIds(bodies, ids, headers, delayMs).map(decode), expected)
    }),
  )
})

test('an id that nsqd would refuse is refused, wherever it is in the batch', () => {
  assert.equal(withIds([BODY], ['x'.repeat(256)], {}, undefined).length, 1)
  for (const id of ['', 'x'.repeat(257), '"'.repeat(129), 7 as unknown as string]) {
    assert.throws(() => withIds([BODY, BODY], ['good', id], {}, undefined), {
      code: 'ERR_HEADERS',
      message: 'header ##id must be a string of 1 to 256 bytes',
    })
  }
})

test('the id counts towards the limits of the headers', () => {
  const many = Object.fromEntries(Array.from({ length: MAX_HEADERS }, (_, i) => [`h${i}`, 1]))
  assert.throws(() => withIds([BODY], ['a'], many, undefined), /headers too many/)
  const large = { a: 'x'.repeat(MAX_HEADERS_BYTES - '{"a":"","##id":"12345"}'.length) }
  assert.equal(withIds([BODY], ['12345'], large, undefined).length, 1)
  assert.throws(() => withIds([BODY], ['123456'], large, undefined), /headers too big/)
})
