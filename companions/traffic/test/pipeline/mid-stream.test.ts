// Connections that were open before the capture began.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { constants, deflateRawSync } from 'node:zlib'

import { SnappyEncoder } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { codec } from '../../src/nsq/layers/snappy-codec.ts'
import { Conversation, START } from '../support/conversation.ts'
import { decode, type Decoded, OK, orders, pub } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'
import { jsonOf } from '../support/render.ts'
import { frame, IDS, message } from '../support/sample-capture.ts'

const MSS = 1_448

function decoded({ segments }: Conversation): Promise<Decoded> {
  return decode([pcap(onEthernet(segments))])
}

function sayInSegments(conversation: Conversation, bytes: Buffer): Conversation {
  for (let at = 0; at < bytes.length; at += MSS) {
    conversation.say('client', bytes.subarray(at, at + MSS))
  }
  return conversation
}

/** Snappy chunks from the middle of a stream. */
function snappy(plain: Buffer): Buffer {
  return Buffer.concat(new SnappyEncoder(codec).encode(plain).slice(1))
}

function assertAll({ bodies, codes, isComplete, report }: Decoded, expected: string[]): void {
  assert.deepEqual(bodies, expected)
  assert.deepEqual(new Set(codes), new Set(['']))
  assert.ok(isComplete, report)
}

for (const count of [1, 2, 50]) {
  test(`all of ${count} publishes are decoded, with their responses`, async () => {
    const conversation = new Conversation()
    for (const body of orders(count)) conversation.say('client', pub(body)).say('nsqd', OK)
    assertAll(await decoded(conversation), orders(count))
  })
}

const random = new Random(SEED)
const LARGE = Array.from({ length: 4 }, () => random.bytes(5_000).toString('hex'))
const WRITERS: Readonly<Record<string, (command: Buffer) => readonly Buffer[]>> = {
  'a chunk for each command': (command) => [snappy(command)],
  'a chunk for each part of a command, as go-nsq writes': (command) =>
    [0, 3, 4, 10, 11, 15].map((from, i, all) => snappy(command.subarray(from, all[i + 1]))),
}
for (const [name, write] of Object.entries(WRITERS)) {
  test(`snappy with ${name}`, async () => {
    for (const bodies of [orders(20), LARGE]) {
      const conversation = new Conversation()
      for (const body of bodies) {
        for (const chunk of write(pub(body))) sayInSegments(conversation, chunk)
        conversation.say('nsqd', snappy(OK))
      }
      assertAll(await decoded(conversation), bodies)
    }
  })
}

test('a capture that begins inside a burst has every whole publish, and counts the rest', async () => {
  // The M must not turn the next PUB into an MPUB.
  const bodies = orders(300).map((body) => `${body} 3 PM`)
  const burst = Buffer.concat(bodies.map((body) => pub(body)))
  const cut = pub(bodies[0]!).length - 5
  const conversation = sayInSegments(new Conversation(), burst.subarray(cut))
  conversation.say('nsqd', Buffer.concat(bodies.map(() => OK)))
  const { bodies: found, codes, report, isComplete } = await decoded(conversation)
  assert.deepEqual(found, bodies.slice(1))
  assert.deepEqual(new Set(codes), new Set(['']))
  assert.match(report, /\n {2}[45] bytes skipped to find the next command/)
  assert.ok(!isComplete)
})

test('a publish inside a body is not recorded', async () => {
  for (const tail of [
    Buffer.concat([Buffer.from('x'), pub('a')]),
    Buffer.concat([pub('a'), pub('b')]),
  ]) {
    const conversation = new Conversation().say('client', tail).say('nsqd', OK)
    for (const body of orders(10)) conversation.say('client', pub(body)).say('nsqd', OK)
    const { bodies, isComplete } = await decoded(conversation)
    assert.deepEqual(bodies, orders(10).slice(-bodies.length))
    assert.ok(bodies.length >= 8 && !isComplete)
  }
})

test('an error is matched to its publish, and later publishes are marked as unread', async () => {
  const error = frame(1, 'E_BAD_TOPIC PUB topic name "a!" is not valid')
  const conversation = new Conversation().open().say('client', '  V2')
  conversation.say('client', Buffer.concat([pub('a'), pub('b', 'a!'), pub('c')]))
  conversation.say('nsqd', Buffer.concat([OK, error])).close()
  const { codes, isComplete } = await decoded(conversation)
  assert.deepEqual([codes, isComplete], [['', 'E_BAD_TOPIC', 'CONNECTION_CLOSED'], true])

  const joined = await decode([pcap(onEthernet(conversation.segments.slice(4)))])
  assert.ok(!joined.isComplete)
})

const OPAQUE: readonly (readonly [string, (plain: Buffer) => Buffer, RegExp])[] = [
  [
    'deflate',
    (plain) => deflateRawSync(plain, { finishFlush: constants.Z_SYNC_FLUSH }),
    /bytes compressed with deflate.*--proxy/,
  ],
  [
    'TLS',
    ({ length }) => Buffer.concat([Buffer.from([23, 3, 3, 0, length]), random.bytes(length)]),
    /bytes encrypted with TLS.*--tls-keylog/,
  ],
]
for (const [name, encode, warning] of OPAQUE) {
  test(`${name} is reported`, async () => {
    const conversation = new Conversation()
    for (const body of orders(5)) {
      conversation.say('client', encode(pub(body))).say('nsqd', encode(OK))
    }
    const { bodies, report, isComplete } = await decoded(conversation)
    assert.deepEqual([bodies, isComplete], [[], false])
    assert.match(report, warning)
    assert.match(report, / 0 of \d+ payload bytes decoded/)
  })
}

test('an idle connection and a consumer are decoded completely', async () => {
  const idle = new Conversation().say('nsqd', frame(0, '_heartbeat_')).say('client', 'NOP\n')
  const consumer = new Conversation()
  consumer.say('nsqd', Buffer.concat(IDS.map((id) => message(id, 'x', 1, START))))
  consumer.say('client', IDS.map((id) => `FIN ${id}\n`).join(''))
  for (const conversation of [idle, consumer]) assert.ok((await decoded(conversation)).isComplete)
  const events = jsonOf(pcap(onEthernet(consumer.segments))).filter((event) => 'id' in event)
  assert.deepEqual(
    events.map(({ ev }) => ev),
    ['deliver', 'deliver', 'fin', 'fin'],
  )
})

test('an HTTP request whose body follows in another segment is decoded', async () => {
  const conversation = new Conversation()
  for (const body of orders(2)) {
    conversation.say('client', 'POST /pub?topic=t HTTP/1.1\r\nContent-Length: 7\r\n\r\n')
    conversation.say('client', body).say('nsqd', 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nOK')
  }
  assertAll(await decoded(conversation), orders(2))
})

test('deflate is recognised when the end of each flush is a segment of its own, as Go sends it', async () => {
  const conversation = new Conversation()
  for (const body of orders(3)) {
    const flushed = deflateRawSync(pub(body), { finishFlush: constants.Z_SYNC_FLUSH })
    conversation.say('client', flushed.subarray(0, -4)).say('client', flushed.subarray(-4))
  }
  assert.match((await decoded(conversation)).report, /bytes compressed with deflate/)
})
