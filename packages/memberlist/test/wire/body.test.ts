import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import {
  ackBody,
  aliveBody,
  indirectPingBody,
  nackBody,
  pushPullHeaderBody,
  pushPullRecordBody,
} from '../../src/wire/messages/bodies.ts'
import { Reader } from '../../src/wire/messages/msgpack.ts'
import { all, hex } from '../support/vectors.ts'

const bytes = (maxLength: number): fc.Arbitrary<Buffer> =>
  fc.uint8Array({ maxLength }).map((array) => Buffer.from(array))
const text = fc.string({ unit: 'grapheme', maxLength: 300 })
const port = fc.nat(0xffff)
const uint32 = fc.nat(0xffff_ffff)
const PLAIN = { noNullPrototype: true }

void test('bodies round-trip', async () => {
  const alive = fc.record(
    {
      addr: bytes(16),
      incarnation: uint32,
      meta: bytes(512),
      node: text,
      port,
      vsn: bytes(6),
    },
    PLAIN,
  )
  await fc.assert(
    fc.property(alive, (value) =>
      assert.deepEqual(aliveBody.decode(aliveBody.encode(value)), value),
    ),
  )
  const indirect = fc.record(
    {
      nack: fc.boolean(),
      node: text,
      port,
      seqNo: uint32,
      sourceAddr: bytes(16),
      sourceNode: text,
      sourcePort: port,
      target: bytes(16),
    },
    PLAIN,
  )
  await fc.assert(
    fc.property(indirect, (value) => {
      assert.deepEqual(indirectPingBody.decode(indirectPingBody.encode(value)), value)
    }),
  )
  const header = fc.record(
    {
      join: fc.boolean(),
      nodes: fc.nat(0x7fff_ffff),
      userStateLen: fc.nat(0x7fff_ffff),
    },
    PLAIN,
  )
  await fc.assert(
    fc.property(header, (value) => {
      assert.deepEqual(pushPullHeaderBody.decode(pushPullHeaderBody.encode(value)), value)
    }),
  )
})

void test('truncated bodies are never accepted', () => {
  const record = pushPullRecordBody.encode({
    addr: Buffer.of(127, 0, 0, 1),
    incarnation: 70_000,
    meta: Buffer.alloc(300),
    name: 'node',
    port: 7_946,
    state: 0,
    vsn: Buffer.alloc(6),
  })
  for (let length = 0; length < record.length; length++) {
    assert.equal(pushPullRecordBody.read(new Reader(record.subarray(0, length))), undefined)
  }
  for (let length = 1; length < all['aliveB']!.length; length++) {
    assert.throws(() => aliveBody.decode(all['aliveB']!.subarray(0, length)), /truncated/)
  }
})

function seqNo(form: string): number {
  return nackBody.decode(hex(`0b 81 a5 5365714e6f ${form}`)).seqNo
}

void test('alternative msgpack encodings are accepted, as in Go', () => {
  for (const form of ['07', 'cc 07', 'cd 0007', 'ce 00000007', 'cf 0000000000000007']) {
    assert.equal(seqNo(form), 7, form)
  }
  for (const form of ['d0 07', 'd1 0007', 'd2 00000007', 'd3 0000000000000007']) {
    assert.equal(seqNo(form), 7, form)
  }
  assert.throws(() => seqNo('ff'), /-1 is not from 0/)
  assert.throws(() => seqNo('cf 0000000100000000'), /4294967296 is not from 0/)
  assert.throws(() => seqNo('a1 07'), /expected a number/)
  // The newer str8 and bin8 types, and a map32.
  assert.equal(nackBody.decode(hex('0b df00000001 d9 05 5365714e6f 07')).seqNo, 0)
  assert.equal(nackBody.decode(hex('0b df00000001 a5 5365714e6f 07')).seqNo, 7)
  assert.deepEqual(ackBody.decode(hex('02 81 a7 5061796c6f6164 c4 02 abcd')).payload, hex('abcd'))
})

void test('unknown fields of any type are skipped', () => {
  const unknown = ['c0', 'ca 00000000', 'cb 0000000000000000', '92 01 a161', '81 a161 93 010203']
  for (const value of [
    ...unknown,
    'c4 01 00',
    'd4 00 00',
    'c7 02 00 0000',
    'dc 0002 01 02',
    'ff',
  ]) {
    assert.equal(nackBody.decode(hex(`0b 82 a1 78 ${value} a5 5365714e6f 07`)).seqNo, 7, value)
  }
  const deep = `0b 82 a1 78 ${'91'.repeat(100_000)}`
  assert.throws(() => nackBody.decode(hex(deep)), /a field of over 1024 values/)
  assert.throws(() => nackBody.decode(hex('0b df ffffffff')), /a map of 4294967295 fields > 64/)
})
