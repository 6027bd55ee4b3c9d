import assert from 'node:assert/strict'
import { test } from 'node:test'

import { rowOfFamily } from '../src/children.ts'

const MIB = 1024 * 1024

const rowWith = (body: string) =>
  rowOfFamily({ maxMessageBytes: MIB } as never, { keepResults: true }, {
    body,
    children: [{ body: 'c' }],
  } as never)

test('in the outbox, a job and its children have the size of one message', () => {
  const room = MIB - rowWith('').body!.length
  assert.equal(rowWith('x'.repeat(room)).body!.length, MIB)
  // It has as many characters, and one more byte.
  assert.throws(() => rowWith('é'.padEnd(room, 'x')), /too big 1048577 > 1048576/)
})
