import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Conversation, START } from '../support/conversation.ts'
import { pcap, pcapng, type SectionOptions } from '../support/files.ts'
import { reassemble } from '../support/collected.ts'
import { onEthernet } from '../support/packets.ts'

const CONVERSATION = new Conversation().open().say('client', '  V2').say('nsqd', 'hello').close()
const PACKETS = onEthernet(CONVERSATION.segments)

function assertReassembled(file: Buffer, pieceBytes?: number): void {
  const { connections, packets, cutOff } = reassemble(file, undefined, pieceBytes)
  assert.equal(packets.packets, PACKETS.length)
  assert.equal(cutOff, 0)
  assert.equal(connections.length, 1)
  const { client, nsqd, connection } = connections[0]!
  assert.deepEqual([client.text, nsqd.text], ['  V2', 'hello'])
  assert.deepEqual([client.ended, nsqd.ended], ['fin', 'fin'])
  assert.equal(connection.openedAt, START)
  assert.deepEqual(client.times, [{ to: 4, at: START + 300 }])
}

for (const isBigEndian of [false, true]) {
  for (const isNano of [false, true]) {
    test(`pcap, ${isBigEndian ? 'big' : 'little'}-endian, ${isNano ? 'nano' : 'micro'}seconds`, () => {
      assertReassembled(pcap(PACKETS, { isBigEndian, isNano }))
    })
  }
}

const sections: readonly (readonly [string, SectionOptions])[] = [
  ['microseconds', {}],
  ['big-endian', { isBigEndian: true }],
  ['nanoseconds', { resolution: 9 }],
  ['big-endian nanoseconds', { resolution: 9, isBigEndian: true }],
  ['tenths of nanoseconds', { resolution: 10 }],
  ['an offset', { offsetSeconds: 1_000_000_000, resolution: 9 }],
]
for (const [name, options] of sections) {
  test(`pcapng, ${name}`, () => assertReassembled(pcapng(PACKETS, options)))
}

test('power-of-two timestamp resolutions are accurate to a microsecond', () => {
  for (const power of [20, 24, 30, 32]) {
    const { connections } = reassemble(pcapng(PACKETS, { resolution: 0x80 | power }))
    const shift = connections[0]!.client.times[0]!.at - (START + 300)
    assert.ok(shift === 0 || shift === -1, `2^-${power}: ${shift} µs`)
  }
})

test('millisecond timestamps are scaled to microseconds', () => {
  const { connections } = reassemble(pcapng(PACKETS, { resolution: 3 }))
  assert.equal(connections[0]!.client.times[0]!.at, START)
})

test('each pcapng section has its own byte order and resolution', () => {
  const parts = [PACKETS.slice(0, 3), PACKETS.slice(3, 5), PACKETS.slice(5)]
  const file = parts.map((part, i) => pcapng(part, { isBigEndian: i === 1, resolution: 6 + i }))
  assertReassembled(Buffer.concat(file))
})

test('a capture may arrive in chunks of any length', () => {
  for (const file of [pcap(PACKETS), pcapng(PACKETS)]) {
    for (const pieceBytes of [1, 7, 100]) assertReassembled(file, pieceBytes)
  }
})

test("dumpcap's drop counts are reported once", () => {
  const file = Buffer.concat([pcapng(PACKETS, { dropped: 7 }), pcapng([], { dropped: 2 })])
  assert.equal(reassemble(file).packets.lost, 9)
})

test('a truncated capture is read up to its last complete packet', () => {
  for (const file of [pcap(PACKETS), pcapng(PACKETS)]) {
    const { connections, cutOff } = reassemble(file.subarray(0, -5))
    assert.ok(cutOff > 0)
    assert.equal(connections[0]!.nsqd.text, 'hello')
  }
})

const damaged: readonly (readonly [string, Buffer, RegExp])[] = [
  ['an empty file', Buffer.alloc(0), /^is empty$/],
  ['text', Buffer.from('GET / HTTP/1.1\r\nHost: example\r\n'), /not a pcap or pcapng.*47455420/],
  ['a few bytes', Buffer.from('hello'), /not a pcap or pcapng/],
  ['a modified pcap', Buffer.concat([Buffer.from('34cdb2a1', 'hex'), Buffer.alloc(40)]), /editcap/],
  [
    'a packet too long',
    overwritten(pcap(PACKETS), 32, 300_000),
    /damaged at byte 24.*length 300000/,
  ],
  ['a block too long', overwritten(pcapng([]), 4, 2 ** 31), /damaged at byte 0.*2147483648/],
  ['a block of two lengths', overwritten(pcapng([]), 24, 32), /damaged at byte 0: .*two lengths/],
]
for (const [name, file, expected] of damaged) {
  test(`${name} is refused with a reason`, () => {
    assert.throws(() => reassemble(file), { name: 'CaptureError', message: expected })
  })
}

function overwritten(file: Buffer, at: number, value: number): Buffer {
  file.writeUInt32LE(value, at)
  return file
}
