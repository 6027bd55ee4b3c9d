import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withChecksum } from '../../src/wire/layers/checksum.ts'
import { encodeCompound } from '../../src/wire/layers/compound.ts'
import { decrypt, encrypt } from '../../src/wire/layers/encryption.ts'
import { Keyring } from '../../src/wire/layers/keyring.ts'
import * as messages from '../../src/wire/messages/bodies.ts'
import { PacketCodec } from '../../src/wire/packet.ts'
import { sealStream, StreamReader } from '../../src/wire/stream.ts'
import { encodePushPull, encodeStreamUser } from '../../src/wire/messages/stream-messages.ts'
import { envelopeWith } from '../support/envelopes.ts'
import * as vectors from '../support/vectors.ts'

const source = { sourceAddr: vectors.LOOPBACK, sourceNode: 'nodeA', sourcePort: 17_900 }
const ping = { node: 'nodeB', seqNo: 1, ...source }
const aliveB = {
  addr: vectors.LOOPBACK,
  incarnation: 1,
  meta: Buffer.from('metaB'),
  node: 'nodeB',
  port: 17_901,
  vsn: vectors.VERSIONS,
}
const keyring = new Keyring([vectors.KEY])

function check<T extends object>(
  body: { encode(value: T): Buffer; decode(message: Buffer): T },
  value: T,
  bytes: Buffer,
): void {
  assert.equal(body.encode(value).toString('hex'), bytes.toString('hex'))
  assert.deepEqual(body.decode(bytes), value)
}

void test('messages encode to and decode from the bytes that Go writes', () => {
  const noSource = { sourceAddr: Buffer.alloc(0), sourceNode: '', sourcePort: 0 }
  check(messages.pingBody, ping, vectors.ping)
  check(messages.pingBody, { ...ping, ...noSource }, vectors.oldPing)
  check(messages.ackBody, { payload: Buffer.alloc(0), seqNo: 1 }, vectors.ack)
  check(messages.nackBody, { seqNo: 7 }, vectors.nack)
  check(messages.aliveBody, aliveB, vectors.aliveB)
  const indirect = { nack: true, node: 'nodeC', port: 17_902, seqNo: 7, ...source }
  check(messages.indirectPingBody, { ...indirect, target: vectors.LOOPBACK }, vectors.indirectPing)
  const error = { error: 'remote state is encrypted and encryption is not configured' }
  check(messages.errorBody, error, vectors.error)
})

void test('a packet has its checksum outside and its parts inside', () => {
  const codec = new PacketCodec(envelopeWith())
  const both = encodeCompound([vectors.aliveB, vectors.aliveA])
  assert.deepEqual(codec.seal(both, true), vectors.gossip)
  assert.deepEqual(codec.open(vectors.gossip), [vectors.aliveB, vectors.aliveA])
  assert.deepEqual(codec.open(vectors.compressedGossip), [vectors.aliveB, vectors.aliveA])
  const compressing = new PacketCodec(envelopeWith({ compresses: true }))
  assert.deepEqual(compressing.seal(both, true), vectors.compressedGossip)
  const user = Buffer.from(`\x08${'best-effort-msg '.repeat(8)}`)
  assert.deepEqual(compressing.seal(user, true), vectors.compressedUser)
  assert.deepEqual(compressing.open(vectors.compressedUser), [user])
})

void test('suspect, dead and user messages match Go, including a suspect sent with a ping', () => {
  const accusation = { from: 'nodeB', incarnation: 2, node: 'nodeC' }
  assert.deepEqual(withChecksum(messages.suspectBody.encode(accusation)), vectors.suspect)
  const parts = [
    messages.pingBody.encode({ node: 'nodeC', seqNo: 10, ...source }),
    messages.suspectBody.encode({ ...accusation, from: 'nodeA' }),
  ]
  assert.deepEqual(withChecksum(encodeCompound(parts)), vectors.suspectedPing)
  const left = { from: 'nodeB', incarnation: 1, node: 'nodeB' }
  assert.deepEqual(withChecksum(messages.deadBody.encode(left)), vectors.leave)
  assert.deepEqual(withChecksum(messages.deadBody.encode({ ...left, from: '' })), vectors.oldLeave)
  assert.deepEqual(withChecksum(Buffer.from('\x08hello-broadcast')), vectors.userBroadcast)
})

void test('encrypted packets of both versions, with and without a label', () => {
  const codec = new PacketCodec(envelopeWith({ keyring }))
  assert.deepEqual(codec.open(vectors.encryptedAck), [vectors.ack])
  assert.deepEqual(codec.open(vectors.paddedPing), [vectors.ping])
  const nonce = vectors.encryptedAck.subarray(1, 13)
  const again = encrypt(vectors.ack, vectors.KEY, Buffer.alloc(0), nonce)
  assert.deepEqual(again, vectors.encryptedAck)

  const labelled = new PacketCodec(envelopeWith({ tag: 'tsq' }))
  assert.deepEqual(labelled.seal(vectors.ack, false), vectors.labelledAck)
  assert.deepEqual(labelled.open(vectors.labelledAck), [vectors.ack])
  const both = new PacketCodec(envelopeWith({ keyring, tag: 'tsq' }))
  assert.deepEqual(both.open(vectors.labelledEncryptedAck), [vectors.ack])
  assert.deepEqual(both.open(both.seal(vectors.ack, false)), [vectors.ack])
})

void test('streams: a table, a user message, an error, and all layers at once', () => {
  const record = { ...aliveB, name: 'nodeB', state: 0, node: undefined }
  const { node: _node, ...named } = record
  const pushPull = { join: true, records: [named], userState: Buffer.from('stateB') }
  assert.deepEqual(encodePushPull(pushPull), vectors.pushPull)
  const plain = envelopeWith()
  assert.deepEqual(new StreamReader(plain, true).push(vectors.pushPull), {
    kind: 'pushPull',
    pushPull,
  })
  const reliable = Buffer.from('reliable-msg')
  assert.deepEqual(encodeStreamUser(reliable), vectors.streamUser)
  assert.deepEqual(new StreamReader(plain, true).push(vectors.streamUser), {
    kind: 'user',
    bytes: reliable,
  })
  assert.deepEqual(new StreamReader(plain, true).push(vectors.error), {
    kind: 'error',
    text: 'remote state is encrypted and encryption is not configured',
  })

  const whole = envelopeWith({ keyring, tag: 'tsq', compresses: true })
  const bytes = Buffer.from('reliable-msg '.repeat(20))
  const user = { kind: 'user', bytes }
  assert.deepEqual(new StreamReader(whole, false).push(vectors.labelledStream), user)
  const sealed = sealStream(encodeStreamUser(bytes), whole, true)
  assert.equal(sealed.length, vectors.labelledStream.length)
  assert.deepEqual(new StreamReader(whole, false).push(sealed), user)
  // The plaintext matches Go's byte for byte too.
  const extra = vectors.labelledStream.subarray(5, 10)
  const text = (stream: Buffer): Buffer =>
    decrypt(stream.subarray(10), [vectors.KEY], Buffer.concat([extra, Buffer.from('tsq')]))
  assert.deepEqual(text(sealed), text(vectors.labelledStream))
})

void test('stream headers write integers over 127 as signed, and also read unsigned ones', () => {
  const state = Buffer.alloc(300, 'x')
  const sent = encodePushPull({ join: false, records: [], userState: state })
  assert.ok(sent.includes(vectors.hex('ac5573657253746174654c656e d1 012c')))
  const old = Buffer.from(sent)
  old[old.indexOf(0xd1)] = 0xcd
  const read = new StreamReader(envelopeWith(), true).push(old)
  assert.equal(read?.kind === 'pushPull' && read.pushPull.userState.length, 300)
})
