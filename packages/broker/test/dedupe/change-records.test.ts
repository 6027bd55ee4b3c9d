import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import { CALL, callKeyOf } from '../../src/dedupe/call-keys.ts'
import { type Change, encodeChange, readChange } from '../../src/dedupe/change-records.ts'

const plain = { noNullPrototype: true }
const ids = fc.stringMatching(/^[0-9a-f]{16}$/)
const channels = fc.stringMatching(/^[\w.-]{1,20}$/).map((name) => name as ChannelName)
const delay = fc.record({ channel: channels, epoch: fc.nat(), dueMs: fc.nat() }, plain)
const changes: fc.Arbitrary<Change> = fc.oneof(
  fc.record({ kind: fc.constantFrom('stopped', 'rerun') }, plain),
  fc.record({ kind: fc.constant('promoted'), delays: fc.array(delay) }, plain),
  fc.record({ kind: fc.constant('cancelled'), spared: fc.array(channels) }, plain),
  fc.record({ kind: fc.constantFrom('returned', 'dropped'), messageId: ids, letterId: ids }, plain),
)

test('a change record is read as it was written, and has the token of its call', async () => {
  const tokens = fc.option(fc.string({ minLength: 1 }), { nil: undefined })
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 2 ** 40 }),
      changes,
      tokens,
      (sequence, change, token) => {
        const record = encodeChange(sequence, change, callKeyOf(token))
        const body = 2 + record.readUInt16BE(0)
        assert.deepEqual(readChange(record, 2, body, record.length), { sequence, change })
        assert.equal(CALL.find(record, 2, body), token !== undefined)
      },
    ),
  )
})
