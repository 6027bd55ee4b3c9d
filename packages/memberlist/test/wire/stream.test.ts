import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Keyring } from '../../src/wire/layers/keyring.ts'
import { sealStream, StreamReader } from '../../src/wire/stream.ts'
import { encodePushPull, encodeStreamUser } from '../../src/wire/messages/stream-messages.ts'
import { envelopeWith } from '../support/envelopes.ts'
import { hex, KEY, LOOPBACK, pushPull, VERSIONS } from '../support/vectors.ts'

const records = Array.from({ length: 40 }, (_, i) => ({
  addr: LOOPBACK,
  incarnation: i,
  meta: Buffer.alloc(i),
  name: `node-${i}`,
  port: 7_946,
  state: i % 4,
  vsn: VERSIONS,
}))

for (const [what, envelope] of Object.entries({
  plain: envelopeWith(),
  compressed: envelopeWith({ compresses: true }),
  'with all layers': envelopeWith({ keyring: new Keyring([KEY]), tag: 'tsq', compresses: true }),
})) {
  void test(`a stream may arrive in chunks of any size: ${what}`, () => {
    const whole = { join: true, records, userState: Buffer.from('state') }
    const sealed = sealStream(encodePushPull(whole), envelope, true)
    for (const size of [1, 7, 100, sealed.length]) {
      const reader = new StreamReader(envelope, false)
      for (let at = 0; at < sealed.length; at += size) {
        const message = reader.push(sealed.subarray(at, at + size))
        const isLast = at + size >= sealed.length
        assert.deepEqual(message, isLast ? { kind: 'pushPull', pushPull: whole } : undefined)
      }
    }
  })
}

void test('excessive lengths are rejected before memory is allocated', () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ['06 83 a44a6f696e c3 a54e6f646573 ce ffffffff', /4294967295 is not from 0/],
    ['06 83 a44a6f696e c3 a54e6f646573 d2 7fffffff ac5573657253746174654c656e 06', /a table of/],
    ['06 83 a44a6f696e c3 a54e6f646573 00 ac5573657253746174654c656e d2 7fffffff', /user bytes >/],
    ['08 81 aa557365724d73674c656e d2 7fffffff', /2147483647 user bytes > 20971520/],
    ['42', /invalid stream message type 66/],
  ]
  for (const [bytes, problem] of cases) {
    assert.throws(() => new StreamReader(envelopeWith(), true).push(hex(bytes)), problem)
  }
  const encrypted = envelopeWith({ keyring: new Keyring([KEY]) })
  assert.throws(
    () => new StreamReader(encrypted, true).push(hex('0a ffffffff')),
    /4294967295 encrypted bytes > 20971520/,
  )
})

void test('a compressed stream holds one whole message, compressed once', () => {
  const once = envelopeWith({ compresses: true })
  const push = (message: Buffer): unknown =>
    new StreamReader(once, true).push(sealStream(message, once, false))
  assert.deepEqual(push(encodeStreamUser(Buffer.of(1))), { kind: 'user', bytes: Buffer.of(1) })
  assert.throws(() => push(pushPull.subarray(0, -1)), /a stream message is truncated/)
  assert.throws(() => push(sealStream(pushPull, once, false)), /compressed twice/)
})
