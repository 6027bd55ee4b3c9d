// The limits of docs/reference/traffic.md and limits.md on what is captured and read.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { CaptureAccount } from '../../src/account.ts'
import { ValueIndex } from '../../src/fields/value-index.ts'
import { HttpDecoder } from '../../src/http/decoder.ts'
import { type Exchange, weightOf } from '../../src/http/exchange.ts'
import { harEntries } from '../../src/record/http/har-entries.ts'
import { inRequestOrder, LateStreams } from '../../src/replay/source/exchange-order.ts'
import {
  captureOf,
  conversationOf,
  get,
  post,
  readExchanges,
  reply,
  sniffed,
} from '../http/support.ts'
import { exchange } from '../replay/http/support.ts'
import { Conversation } from '../support/conversation.ts'
import { decode, OK, pub } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'

const MIB = 2 ** 20
const x = (length: number) => 'x'.repeat(length)

const captured = (bytes: number) => {
  const conversation = new Conversation().open().say('client', '  V2')
  const command = pub(Buffer.alloc(bytes, 'x'))
  for (let at = 0; at < command.length; at += 60_000)
    conversation.say('client', command.subarray(at, at + 60_000))
  return decode([pcap(onEthernet(conversation.say('nsqd', OK).close().segments))])
}

test('a captured publish has a body of up to 64 MiB', async () => {
  const at = await captured(64 * MIB)
  assert.deepEqual([at.bodies.map(({ length }) => length), at.isComplete], [[64 * MIB], true])
  const beyond = await captured(64 * MIB + 1)
  assert.deepEqual([beyond.bodies.length, beyond.isComplete], [0, false])
})

const reasonsFor = (request: string) =>
  sniffed(conversationOf([request, reply('')]).close().segments).reasons

const withHead = (bytes: number) => get('/', `X: ${x(bytes - get('/', 'X: \r\n').length)}\r\n`)

const withTrailers = (bytes: number) =>
  `${get('/', 'Transfer-Encoding: chunked\r\n')}0\r\nX: ${x(bytes - 'X: \r\n\r\n'.length)}\r\n\r\n`

test('a head has up to 1 MiB, and so have trailers', () => {
  for (const make of [withHead, withTrailers]) {
    assert.deepEqual(reasonsFor(make(MIB)), [])
    assert.deepEqual(reasonsFor(make(MIB + 1)), ['skipped'])
  }
})

const readBody = async (bytes: number) => {
  const capture = captureOf(conversationOf([post('/', x(bytes)), reply('')]).close().segments)
  const { exchanges, isComplete } = await readExchanges(capture)
  return [exchanges[0]!.request.body.length, exchanges[0]!.request.flaw, isComplete]
}

test('an HTTP body is kept up to 16 MiB', async () => {
  assert.deepEqual(await readBody(16 * MIB), [16 * MIB, undefined, true])
  assert.deepEqual(await readBody(16 * MIB + 1), [16 * MIB, 'truncated', false])
})

function connection(keptBytes: number) {
  const account = new CaptureAccount()
  const exchanges: Exchange[] = []
  const listener = { onExchange: (one: Exchange) => void exchanges.push(one) }
  const end = { host: '::1', port: 1 }
  const about = { number: 1, client: end, nsqd: end, openedAt: 0, isMidStream: false }
  const session = new HttpDecoder(listener, { keptBytes }, account).onConnection(about)
  return { account, exchanges, session }
}

test('exchanges in progress take up to 256 MiB', () => {
  const { account, session } = connection(16 * MIB)
  const body = Buffer.alloc(16 * MIB)
  const head = Buffer.from(`POST / HTTP/1.1\r\nContent-Length: ${body.length}\r\n\r\n`)
  for (let i = 0; i < 15; i++) for (const bytes of [head, body]) session.fromClient.bytes(bytes, 1)
  session.fromClient.bytes(head, 1)
  session.fromClient.bytes(body.subarray(0, 256 * MIB - session.heldBytes), 1)
  assert.deepEqual([session.heldBytes, account.problems.length], [256 * MIB, 0])
  session.fromClient.bytes(body.subarray(0, 1), 1)
  assert.deepEqual([session.heldBytes, account.problems.length], [0, 1])
})

const answeredOf = (count: number) => {
  const { exchanges, session } = connection(0)
  session.fromClient.bytes(Buffer.from(get('/').repeat(count)), 1)
  session.fromNsqd.bytes(Buffer.from(reply('').repeat(count)), 2)
  return [exchanges.length, exchanges.filter(({ response }) => response !== undefined).length]
}

test('10,000 requests of a connection wait for their responses', () => {
  assert.deepEqual(answeredOf(10_000), [10_000, 10_000])
  assert.deepEqual(answeredOf(10_001), [10_001, 0])
})

test('a HAR entry has up to 256 MiB', async () => {
  const piece = Buffer.alloc(MIB, ' ')
  const sizeOf = async (bytes: number) => {
    const pieces = [
      Buffer.from('{"log":{"entries":[{'),
      ...Array<Buffer>(255).fill(piece),
      piece.subarray(0, bytes - 255 * MIB - 2),
      Buffer.from('}]}}'),
    ]
    const sizes: number[] = []
    for await (const entries of harEntries(Readable.from(pieces)))
      sizes.push(...entries.map(({ length }) => length))
    return sizes
  }
  assert.deepEqual(await sizeOf(256 * MIB), [256 * MIB])
  await assert.rejects(sizeOf(256 * MIB + 1), /longer than 256 MiB/)
})

/** The targets, in the order in which a replay gets these exchanges. */
async function orderOf(...stored: Exchange[]): Promise<string> {
  const targets: string[] = []
  for await (const batch of inRequestOrder(Readable.from(stored.map((one) => [one]))))
    targets.push(...batch.map(({ request }) => request.target))
  return targets.join(' ')
}

/** With a request body that brings it to this size in memory. */
function weighing(bytes: number, given: Exchange): Exchange {
  const { request, response } = given
  const body = Buffer.alloc(bytes - weightOf(request) - (response ? weightOf(response) : 0))
  return { ...given, request: { ...request, body } }
}

test('the read-ahead has 60 s of traffic, or 32 MiB', async () => {
  const [slow, first] = [exchange('GET /slow', 0, { response: null }), exchange('GET /a', 1)]
  assert.equal(await orderOf(first, exchange('GET /b', 60_001), slow), '/slow /a /b')
  assert.equal(await orderOf(first, exchange('GET /b', 60_002), slow), '/a /slow /b')
  assert.equal(await orderOf(weighing(32 * MIB, first), slow), '/slow /a')
  assert.equal(await orderOf(weighing(32 * MIB + 1, first), slow), '/a /slow')
})

test('event streams that came late are kept until they exceed 32 MiB', () => {
  const response = { headers: [['Content-Type', 'text/event-stream']] }
  const stream = exchange('GET /events', 0, { response })
  const keptAfter = (bytes: number) => {
    const late = new LateStreams()
    late.add(1, weighing(bytes, stream))
    late.add(2, stream)
    return late.byPosition.size
  }
  assert.deepEqual([keptAfter(32 * MIB), keptAfter(32 * MIB + 1)], [2, 1])
})

// A value counts with its length and 250 bytes.
const valueOf = (n: number) => `${n}`.padEnd(262, 'x')

test('masked values are remembered up to 4 MiB', () => {
  const index = new ValueIndex(8)
  for (let n = 0; n < (4 * MIB) / 512; n++) index.add(valueOf(n))
  assert.equal(index.hasForgotten, false)
  index.add(valueOf(1e6))
  assert.deepEqual(
    [index.hasForgotten, index.has(valueOf(0)), index.has(valueOf(1))],
    [true, false, true],
  )
})
