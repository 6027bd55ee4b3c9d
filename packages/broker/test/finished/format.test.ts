import assert from 'node:assert/strict'
import { test } from 'node:test'

import { JSON_HEADERS, MESSAGE_BODY_OFFSET, withHeaders } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import { encodeRecord, messageOfRecord, splitRecord } from '../../src/channel/finished/format.ts'
import type { FoundFrame } from '../../src/log/reading/found-frame.ts'

/** A frame among other bytes, as in a log. */
function frameOf(content: Buffer, hasHeaders: boolean): FoundFrame {
  const head = Buffer.alloc(MESSAGE_BODY_OFFSET).fill('0', MESSAGE_BODY_OFFSET - 16)
  const kind = Buffer.from(hasHeaders ? [JSON_HEADERS] : [])
  head.writeUInt32BE(head.length + kind.length + content.length - 4)
  const bytes = Buffer.concat([Buffer.from('before'), head, kind, content, Buffer.from('after')])
  return { kind: 'frame', bytes, start: 6, isDeferred: false, dueMs: 0, hasHeaders }
}

function partsOf(content: Buffer): { headers: Record<string, string>; body: Buffer } {
  const end = 2 + content.readUInt16BE(0)
  return { headers: JSON.parse(content.toString('utf8', 2, end)), body: content.subarray(end) }
}

function contentOf({ bytes, start }: FoundFrame): Buffer {
  return bytes.subarray(start + MESSAGE_BODY_OFFSET + 1, start + 4 + bytes.readUInt32BE(start))
}

const messageOf = (headers: object, body: Buffer): FoundFrame =>
  frameOf(withHeaders(Buffer.from(JSON.stringify(headers)), body), true)

const bodies = fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes))
const sizes = fc.oneof(fc.nat(20).map(String), fc.constantFrom('', '-1', '1.5', '1e1', 'x', '999'))
/** A publisher may use the names of a record's own headers. */
const headerSets = fc.dictionary(
  fc.constantFrom('name', '##added', '##finished_result', '##finished_result_error'),
  sizes,
)
const results = fc.option(
  fc.oneof(
    fc.record({ json: fc.oneof(fc.constant(''), fc.json({ stringUnit: 'binary' })) }),
    // Larger than the buffer that records share.
    fc.constant({ json: JSON.stringify('ü'.repeat(40_000)) }),
    fc.record({ error: fc.string() }),
  ),
  { nil: undefined },
)

test('a record gives back exactly its body and its result, and a rerun only the body', async () => {
  await fc.assert(
    fc.property(bodies, fc.option(headerSets), results, (body, headers, result) => {
      const message = headers === null ? frameOf(body, false) : messageOf(headers, body)
      const details = { epoch: 1, attempts: 1, startedMs: 0, by: 'w', result }
      const record = frameOf(encodeRecord(message, { ending: 'completed', ...details }), true)
      const { frame, resultJson } = splitRecord(record)
      const shown = partsOf(contentOf(frame))
      assert.deepEqual(
        [shown.body, resultJson, shown.headers['##finished_result_error']],
        [body, result && 'json' in result ? result.json : undefined, Object(result).error],
      )
      const rerun = partsOf(messageOfRecord(record, false))
      assert.deepEqual(rerun.body, body)
      assert.ok(!Object.keys(rerun.headers).some((name) => name.startsWith('##finished_')))
    }),
  )
})

const keptOf = (error: string) => {
  const details = { epoch: 1, attempts: 1, startedMs: 0, by: 'w', error, result: { error } }
  const record = encodeRecord(messageOf({}, Buffer.from('m')), {
    ending: 'completed',
    ...details,
  })
  const { headers } = partsOf(record)
  assert.equal(headers['##finished_result_error'], headers['##finished_error'])
  return headers['##finished_error']
}

test('a record keeps 500 characters of an error', () => {
  const longest = 'ü'.repeat(500)
  assert.deepEqual([keptOf(longest), keptOf(`${longest}x`)], [longest, longest])
  assert.equal(keptOf(`${'x'.repeat(499)}😀`), 'x'.repeat(499))
})

test('no size in a header makes the split of a record lose or add a byte', async () => {
  await fc.assert(
    fc.property(fc.stringMatching(/^[a-z]{1,30}$/), sizes, (text, size) => {
      const record = messageOf({ '##finished_result': size }, Buffer.from(text))
      const { frame, resultJson = '' } = splitRecord(record)
      assert.equal(partsOf(contentOf(frame)).body.toString() + resultJson, text)
    }),
  )
})
