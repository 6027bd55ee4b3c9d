import assert from 'node:assert/strict'
import { test } from 'node:test'

import { sized } from '@tsq/testing'

import { Redaction } from '../../src/fields/redaction.ts'
import { duration, size, whole } from '../../src/show/units.ts'
import { Conversation } from '../support/conversation.ts'
import { pcap } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'
import { BODIES, jsonOf, linesOf } from '../support/render.ts'
import { sampleCapture } from '../support/sample-capture.ts'

const EXPECTED = `
#1 10.0.0.7:40001  open
#1 shop 10.0.0.7:40001  IDENTIFY  story/1.0
#1 shop 10.0.0.7:40001  OK        IDENTIFY after 200 µs
#1 shop 10.0.0.7:40001  orders  PUB       14 B  {"name":"ann"}
#1 shop 10.0.0.7:40001  orders  OK        PUB after 200 µs
#1 shop 10.0.0.7:40001  orders  MPUB      2 messages, 15 B  b | cc
#1 shop 10.0.0.7:40001  orders  OK        MPUB after 200 µs
#1 shop 10.0.0.7:40001          close
#2 10.0.0.7:40002               open
#2 bill 10.0.0.7:40002          IDENTIFY  story/1.0
#2 bill 10.0.0.7:40002          OK        IDENTIFY after 100 µs
#2 bill 10.0.0.7:40002  orders/billing  SUB
#2 bill 10.0.0.7:40002  orders/billing  OK        SUB after 100 µs
#2 bill 10.0.0.7:40002  orders/billing  RDY       10
#2 bill 10.0.0.7:40002  orders/billing  MSG       18a423ccc1669000  age 9.7 ms, 14 B  {"name":"ann"}
#2 bill 10.0.0.7:40002  orders/billing  MSG       18a423ccc1669001  attempts 2, age 9.3 ms, 1 B  b
#2 bill 10.0.0.7:40002  orders/billing  TOUCH     18a423ccc1669000  after 20.2 ms
#2 bill 10.0.0.7:40002  orders/billing  FIN       18a423ccc1669000  50.3 ms 1 touch
#2 bill 10.0.0.7:40002  orders/billing  REQ       18a423ccc1669001  +100 ms after 50.2 ms
#2 bill 10.0.0.7:40002  orders/billing  FIN       18a423ccc1669001  delivery not seen
#2 bill 10.0.0.7:40002  orders/billing  error     18a423ccc1669001  E_FIN_FAILED FIN 18a423ccc1669001 failed ID not in flight
#2 bill 10.0.0.7:40002  orders/billing  close
`

test('each event is a line', () => {
  const lines = linesOf(pcap(sampleCapture()))
  for (const line of lines) assert.match(line, /^\d\d:\d\d:\d\d\.\d{3} {2}#/)
  assert.deepEqual(lines.map((line) => line.slice(14)).join('\n'), EXPECTED.trim())
})

test('JSON lines use nanoseconds and omit fields that do not apply', () => {
  const [, , , , , , , , , , , , , , , , , fin] = jsonOf(pcap(sampleCapture()))
  assert.deepEqual(fin, {
    t: '1795337300061100000',
    ev: 'fin',
    conn: 2,
    client: '10.0.0.7:40002',
    nsqd: '10.0.0.1:4150',
    client_id: 'bill',
    cmd: 'FIN',
    topic: 'orders',
    channel: 'billing',
    id: '18a423ccc1669000',
    latency_ns: 50_300_000,
    attempts: 1,
    touches: 1,
    bytes: 14,
  })
})

function published(body: string | Uint8Array): Buffer {
  const command = Buffer.concat([Buffer.from('  V2PUB a\n'), sized(body)])
  return pcap(onEthernet(new Conversation().open().say('client', command).segments))
}

function shownBodyOf(body: string | Uint8Array, options = BODIES): Record<string, unknown> {
  const { body: text, body_hex, body_cut } = jsonOf(published(body), options)[1]!
  return {
    text,
    ...(body_hex !== undefined && { body_hex }),
    ...(body_cut === true && { body_cut }),
  }
}

test('a UTF-8 body is shown as text and truncated between characters; others as hex', () => {
  assert.deepEqual(shownBodyOf(Buffer.from('grüß')), { text: 'grüß' })
  assert.deepEqual(shownBodyOf(Buffer.from('grüß'), { ...BODIES, maxBytes: 3 }), {
    text: 'gr',
    body_cut: true,
  })
  assert.deepEqual(shownBodyOf(Buffer.from([255, 0, 1])), { text: undefined, body_hex: 'ff0001' })
  assert.deepEqual(shownBodyOf('secret', { ...BODIES, maxBytes: 0 }), { text: undefined })
})

test('fields are redacted at any depth, and a body that is not JSON is hidden entirely', () => {
  const redacted = { ...BODIES, redaction: new Redaction(['card', 'people.name']) }
  const json = JSON.stringify({ card: 4711, people: [{ name: 'ann', age: 7 }], n: 1 })
  const { text } = shownBodyOf(json, redacted)
  assert.equal(text, '{"card":"***","people":[{"name":"***","age":7}],"n":1}')
  assert.deepEqual(shownBodyOf('card=4711', redacted), { text: undefined })
})

test('control characters from the network are escaped', () => {
  const lines = linesOf(published('a\u001B[2J\nb')).join('')
  assert.match(lines, /a\\u001b\[2J\\nb/)
  // oxlint-disable-next-line no-control-regex
  assert.doesNotMatch(lines, /[\u0000-\u001F]/)
})

test('units', () => {
  const times = [85, 999, 1_000, 51_149, 999_949, 1_234_567, 61_000_000, 3_600_000_000, -5, NaN]
  const expected = '85 µs|999 µs|1 ms|51.1 ms|1000 ms|1.23 s|61 s|60 min|-5 µs|-'
  assert.equal(times.map(duration).join('|'), expected)
  assert.equal([0, 999, 1_500, 2_000_000].map(size).join('|'), '0 B|999 B|1.5 kB|2 MB')
  assert.equal(whole(1_234_567), '1,234,567')
})
