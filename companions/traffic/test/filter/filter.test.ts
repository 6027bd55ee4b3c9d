import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeFin, encodeFrame, encodePub, encodeResponse, parseTopicName } from '@tsq/protocol'
import { ExpressionError } from '@tsq/expression'

import { compileFilter } from '../../src/filter/filter.ts'
import { NsqDecoder } from '../../src/nsq/decoder.ts'
import { connectionOf } from '../nsq/support/conversation.ts'

const ID = '18a423ccc1669000'
const START = 1_795_337_300_000_000

/** A JSON publish, then a second delivery of the same body at an age of 3 ms, which is finished after 50 ms. */
function accepted(text: string): string[] {
  const { accepts } = compileFilter(text)
  const kinds: string[] = []
  const decoder = new NsqDecoder((event) => {
    if (accepts(event)) kinds.push(event.kind)
  })
  const { fromClient, fromNsqd } = decoder.onConnection(connectionOf(7, START))
  const body = Buffer.from('{"user":7,"city":"Zürich","tags":["a","b"]}')
  const identity = Buffer.from('{"client_id":"me","user_agent":"test/1"}')
  const size = Buffer.alloc(4)
  size.writeUInt32BE(identity.length)
  fromClient.bytes(Buffer.concat([Buffer.from('  V2IDENTIFY\n'), size, identity]), START)
  fromNsqd.bytes(encodeResponse('OK'), START)
  fromClient.bytes(encodePub(parseTopicName('orders')!, body), START)
  fromNsqd.bytes(encodeResponse('OK'), START + 1_000)
  fromClient.bytes(Buffer.from('SUB orders ch\nRDY 5\n'), START)
  fromNsqd.bytes(encodeResponse('OK'), START)
  const header = Buffer.alloc(26)
  header.writeBigUInt64BE(BigInt(START - 3_000) * 1_000n)
  header.writeUInt16BE(2, 8)
  header.write(ID, 10)
  fromNsqd.bytes(encodeFrame(2, Buffer.concat([header, body])), START)
  fromClient.bytes(encodeFin(ID), START + 50_000)
  return kinds
}

test('a filter can use every field of an event', () => {
  const expected: Readonly<Record<string, readonly string[]>> = {
    'event == "fin"': ['fin'],
    'cmd in ("PUB", "FIN")': ['pub', 'ok', 'fin'],
    'topic == "orders" && channel == ""': ['pub', 'ok'],
    'channel == "ch" && latency >= 50ms': ['fin'],
    'latency > 50ms': [],
    'cmd == "PUB" && latency == 1ms': ['ok'],
    [`id == "${ID}"`]: ['deliver', 'fin'],
    'age > 2ms && age < 4ms': ['deliver'],
    'attempts == 2 && rdy == 5 && inflight == 1': ['deliver'],
    redelivered: ['deliver'],
    'event == "pub" && bytes > 40 && n == 1': ['pub'],
    'event == "fin" && conn == 7 && client ~ "^127[.].*:40007$" && nsqd ~ "4150"': ['fin'],
    'event == "fin" && client_id == "me" && agent ~ "^test"': ['fin'],
    'body contains "Zürich"': ['pub', 'deliver'],
    'body ~ "rich.*tags"': ['pub', 'deliver'],
    'body.json.user == 7 && body.json.tags.1 == "b"': ['pub', 'deliver'],
    'body.json.user > 7 || timeout || hole || mid_stream || error != ""': [],
  }
  const found = Object.keys(expected).map((text) => [text, accepted(text)])
  assert.deepEqual(Object.fromEntries(found), expected)
})

test('a filter knows whether it needs bodies', () => {
  assert.equal(compileFilter('bytes > 1KB').needsBody, false)
  assert.equal(compileFilter('body contains "a"').needsBody, true)
  assert.equal(compileFilter('body.json.a == 1').needsBody, true)
})

test('a filter error points at the source text and suggests a name', () => {
  assert.throws(
    () => compileFilter('topic ~ "a(" && 1'),
    (error) =>
      error instanceof ExpressionError && error.column === 9 && !/\(\?s/.test(error.message),
  )
  assert.throws(() => compileFilter('latencey > 5ms'), /did you mean latency\?/)
})
