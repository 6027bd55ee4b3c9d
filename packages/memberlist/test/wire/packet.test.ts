import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withChecksum } from '../../src/wire/layers/checksum.ts'
import { compress } from '../../src/wire/layers/compression.ts'
import { encodeCompound } from '../../src/wire/layers/compound.ts'
import { encrypt } from '../../src/wire/layers/encryption.ts'
import { Keyring } from '../../src/wire/layers/keyring.ts'
import { PacketCodec } from '../../src/wire/packet.ts'
import { envelopeWith } from '../support/envelopes.ts'
import { ack, hex, KEY, ping } from '../support/vectors.ts'

const plain = new PacketCodec(envelopeWith())

void test('compound and compressed messages can be nested', () => {
  const inner = compress(encodeCompound([ping, ack]))
  assert.deepEqual(plain.open(encodeCompound([ack, inner, ping])), [ack, ping, ack, ping])
  let deep: Buffer = ack
  for (let i = 0; i < 9; i++) deep = encodeCompound([deep])
  assert.throws(() => plain.open(deep), /nested more than 8 deep/)
})

void test('only an outermost checksum is verified, and it must match', () => {
  const checked = withChecksum(ping)
  assert.deepEqual(plain.open(checked), [ping])
  assert.deepEqual(plain.open(encodeCompound([checked])), [checked])
  checked[20]! ^= 1
  assert.throws(() => plain.open(checked), /checksum mismatch/)
  assert.throws(() => plain.open(checked.subarray(0, 3)), /a checksum is truncated/)
})

void test('a compound has at most 255 parts, and complete parts survive truncation', () => {
  assert.equal(plain.open(encodeCompound(Array<Buffer>(255).fill(ack))).length, 255)
  assert.throws(() => encodeCompound(Array<Buffer>(256).fill(ack)), /256 parts > 255/)
  const cut = encodeCompound([ping, ack]).subarray(0, -1)
  assert.deepEqual(plain.open(cut), [ping])
  assert.throws(() => plain.open(hex('07 05 0001')), /ends within its lengths/)
})

void test('all parts of a packet together inflate to at most 1 MiB', () => {
  const half = compress(Buffer.alloc(600_000, ack))
  assert.equal(plain.open(half).length, 1)
  assert.throws(
    () => plain.open(encodeCompound([half, half])),
    /more than 448576 bytes when inflated/,
  )
})

void test('the label must be present and match', () => {
  const labelled = new PacketCodec(envelopeWith({ tag: 'tsq' }))
  assert.throws(() => labelled.open(ack), /missing label, expected "tsq"/)
  assert.throws(
    () => plain.open(labelled.seal(ack, false)),
    /label "tsq" belongs to another cluster/,
  )
  assert.throws(() => labelled.open(hex('f400')), /empty label/)
  assert.throws(() => labelled.open(hex('f40374')), /ends within its label/)
  const behindProxy = new PacketCodec(envelopeWith({ tag: 'tsq', isStripped: true }))
  assert.deepEqual(behindProxy.open(ack), [ack])
  assert.throws(() => behindProxy.open(labelled.seal(ack, false)), /unexpected label/)
})

void test('a cluster moves to encryption in two steps', () => {
  const keyring = new Keyring([KEY])
  const lenient = envelopeWith({ keyring, verifyIncoming: false })
  const first = new PacketCodec({ ...lenient, verifyOutgoing: false })
  assert.deepEqual(first.seal(ack, false), ack)
  const second = new PacketCodec(lenient)
  assert.deepEqual(first.open(second.seal(ack, false)), [ack])
  assert.deepEqual(second.open(ack), [ack])
  const strict = new PacketCodec(envelopeWith({ keyring }))
  assert.throws(() => strict.open(ack), /unknown encryption version 2: the message is unencrypted/)
})

void test('empty, truncated or badly padded encrypted packets are rejected', () => {
  const strict = new PacketCodec(envelopeWith({ keyring: new Keyring([KEY]) }))
  const none = Buffer.alloc(0)
  assert.throws(() => strict.open(encrypt(none, KEY, none)), /a message is empty/)
  assert.throws(() => strict.open(encrypt(ack, Buffer.alloc(16), none)), /no installed key/)
  assert.throws(() => strict.open(hex('01 00')), /truncated/)
  for (const text of [none, Buffer.of(0), Buffer.of(200), Buffer.of(1, 1, 5)]) {
    const padded = encrypt(text, KEY, none)
    padded[0] = 0
    assert.throws(() => strict.open(padded), /invalid padding/)
  }
})
