import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  ENTRY,
  isSameRecord,
  readRecord,
  RecordBuffer,
} from '../../../src/replication/record/record.ts'

const WRITER = Buffer.from('12345678')

function record(): Buffer {
  const buffer = new RecordBuffer(1_000)
  buffer.add(ENTRY.topic, 7, [Buffer.from('{"name":'), Buffer.from('"orders"}')], false)
  buffer.add(ENTRY.batch, 7, [Buffer.alloc(100, 1)], true)
  return Buffer.from(buffer.finish(3, WRITER))
}

test('a record round-trips', () => {
  const read = readRecord(record())!
  assert.equal(read.term, 3)
  assert.deepEqual(read.writer, WRITER)
  assert.deepEqual(
    read.entries.map(({ kind, topic, body, isMore }) => [kind, topic, body.length, isMore]),
    [
      [ENTRY.topic, 7, 17, false],
      [ENTRY.batch, 7, 100, true],
    ],
  )
  assert.equal(read.entries[0]!.body.toString(), '{"name":"orders"}')
})

test('the encoding matches the documented format', () => {
  const buffer = new RecordBuffer(100)
  buffer.add(ENTRY.channelGone, 0x01020304, [Buffer.from('c')], false)
  const hex = buffer.finish(9, WRITER).toString('hex')
  const crc = hex.slice(8, 16)
  assert.equal(hex, `54535152${crc}0100000000000009313233343536373806000000010203040000000163`)
})

test('a record that is damaged or truncated anywhere is rejected', () => {
  const whole = record()
  for (let length = 0; length < whole.length; length++) {
    assert.equal(readRecord(whole.subarray(0, length)), undefined, `${length} bytes`)
  }
  for (let at = 0; at < whole.length; at++) {
    const damaged = Buffer.from(whole)
    damaged[at]! ^= 0x10
    assert.equal(readRecord(damaged), undefined, `byte ${at}`)
  }
})

test('a buffer reports its free space, and rejects more', () => {
  const buffer = new RecordBuffer(100)
  assert.equal(buffer.isEmpty, true)
  assert.equal(buffer.room, 64)
  buffer.add(ENTRY.batch, 1, [Buffer.alloc(64)], false)
  assert.ok(buffer.room < 0, 'not even for one without a body')
  assert.throws(() => buffer.add(ENTRY.topicGone, 1, [], false), RangeError)
  buffer.clear()
  assert.equal(buffer.isEmpty, true)
})

test('records differ if their writers or their contents do', () => {
  const buffer = new RecordBuffer(100)
  const mine = Buffer.from(buffer.finish(1, WRITER))
  const others = Buffer.from(buffer.finish(1, Buffer.from('87654321')))
  buffer.add(ENTRY.topicGone, 1, [], false)
  const later = Buffer.from(buffer.finish(1, WRITER))
  assert.equal(isSameRecord(mine, Buffer.from(mine)), true)
  assert.equal(isSameRecord(mine, others), false)
  assert.equal(isSameRecord(mine, later), false)
})
