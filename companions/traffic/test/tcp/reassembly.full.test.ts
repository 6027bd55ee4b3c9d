import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { CapturedPackets } from '../../src/capture/captured-packets.ts'
import { Reassembly } from '../../src/tcp/reassembly.ts'
import { ACK, Conversation, RST, type Segment, START, SYN } from '../support/conversation.ts'
import { damaged, recut } from '../support/damage.ts'
import { type CollectedStream, listen, PORTS } from '../support/collected.ts'
import { type Hosts, ip, V4 } from '../support/packets.ts'
import { randomExchange } from '../support/random-exchange.ts'

const RAW = 101

/** @param snapLength how much of each packet is captured */
function reassemble(segments: readonly Segment[], snapLength = Infinity, ports = PORTS) {
  const { connections, reassembly } = listen(ports)
  const packets = new CapturedPackets(reassembly)
  for (const segment of segments) put(packets, segment, snapLength)
  reassembly.end()
  return connections
}

function put(packets: CapturedPackets, segment: Segment, snapLength = Infinity, hosts = V4): void {
  const packet = ip(segment, hosts)
  const captured = Math.min(packet.length, snapLength)
  packets.packet(packet, 0, captured, packet.length - captured, segment.at, RAW)
}

/** The bytes of a stream at their positions, with zeros in the holes. */
function laidOut({ all, holes }: CollectedStream): Buffer {
  const parts: Buffer[] = []
  let done = 0
  for (const { at, length } of holes) {
    parts.push(all.subarray(done, at), Buffer.alloc(length))
    done = at
  }
  return Buffer.concat([...parts, all.subarray(done)])
}

/** The bytes of `whole` that the remaining segments carry, with zeros elsewhere. */
function remaining(whole: Buffer, by: 'client' | 'nsqd', first: number, left: readonly Segment[]) {
  const known = Buffer.alloc(whole.length)
  for (const segment of left) {
    if (segment.by !== by || segment.flags & SYN) continue
    known.set(segment.bytes, (segment.sequence - first) >>> 0)
  }
  return known
}

const seeds = fc.integer({ min: 0, max: 2 ** 31 })

test('reordering within 50 packets, duplication and resegmentation give the same streams', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 0, max: 50 }), (seed, shuffledWithin) => {
      const conversation = randomExchange(seed, 60, { client: seed, nsqd: -seed, stepUs: 50 })
      // The handshake stays in place: without it the start of a stream would be a guess.
      const handshake = conversation.segments.slice(0, 3)
      const rest = recut(conversation.segments.slice(3), seed)
      const shuffled = damaged(rest, seed, { shuffledWithin, twice: 0.1 })
      const connections = reassemble([...handshake, ...shuffled])
      assert.equal(connections.length, 1)
      const { client, nsqd } = connections[0]!
      assert.ok(client.all.equals(conversation.client))
      assert.ok(nsqd.all.equals(conversation.nsqd))
      assert.deepEqual([...client.holes, ...nsqd.holes], [])
      assert.deepEqual([client.ended, nsqd.ended], ['fin', 'fin'])
    }),
    { numRuns: 200 },
  )
})

test('holes are reported exactly where packets are missing', async () => {
  await fc.assert(
    fc.property(seeds, fc.constantFrom(0.001, 0.01, 0.1, 0.5), (seed, lost) => {
      const conversation = randomExchange(seed, 200)
      const handshake = conversation.segments.slice(0, 3)
      const left = damaged(conversation.segments.slice(3, -3), seed, { lost })
      const [connection] = reassemble([...handshake, ...left, ...conversation.segments.slice(-3)])
      for (const by of ['client', 'nsqd'] as const) {
        const first = by === 'client' ? 1_001 : 5_000_001
        const expected = remaining(conversation[by], by, first, left)
        const collected = connection![by]
        assert.equal(collected.all.length + collected.missing, conversation[by].length)
        assert.ok(laidOut(collected).equals(expected))
        assert.equal(collected.ended, 'fin')
      }
    }),
    { numRuns: 100 },
  )
})

test('a segment is delivered only after the bytes that it acknowledges', async () => {
  await fc.assert(
    fc.property(seeds, (seed) => {
      const conversation = new Conversation({ stepUs: 50 }).open().say('client', '  V2')
      for (let n = 0; n < 50; n++) conversation.say(n % 2 ? 'client' : 'nsqd', `${n} `)
      const [a, b, c, ...rest] = conversation.segments
      const shuffled = damaged(rest, seed, { shuffledWithin: 20 })
      const reported: string[] = []
      const stream = {
        bytes: (view: Uint8Array) => void reported.push(Buffer.from(view).toString()),
        hole: () => assert.fail('a hole'),
        end: () => {},
      }
      const both = { fromClient: stream, fromNsqd: stream }
      const packets = new CapturedPackets(new Reassembly(PORTS, () => both))
      for (const segment of [a!, b!, c!, ...shuffled]) put(packets, segment)
      const expected = Array.from({ length: 50 }, (_, n) => `${n} `).join('')
      assert.equal(reported.join(''), `  V2${expected}`)
    }),
  )
})

test('reordered segments keep their own timestamps', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'aa')
    .say('client', 'bb')
    .say('client', 'cc')
  const [a, b, c] = segments.slice(3)
  const [connection] = reassemble([...segments.slice(0, 3), a!, c!, b!])
  assert.deepEqual(
    connection!.client.times.map(({ at }) => at - START),
    [300, 400, 500],
  )
})

test('a segment that waited for a retransmission gets the time of that retransmission', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'aa')
    .say('client', 'bb')
    .say('client', 'cc')
  const [a, b, c] = segments.slice(3)
  const late = { ...b!, at: START + 200_000 }
  const [connection] = reassemble([...segments.slice(0, 3), a!, c!, late])
  assert.equal(connection!.client.text, 'aabbcc')
  assert.deepEqual(
    connection!.client.times.map(({ at }) => at - START),
    [300, 200_000, 200_000],
  )
})

test('acknowledged bytes that were not captured become a hole before the connection ends', () => {
  const conversation = new Conversation().open().say('client', 'aa').say('client', 'lost')
  conversation.send('nsqd', ACK).say('client', 'bb').pause(20_000).send('nsqd', ACK)
  const { connections, reassembly } = listen()
  const packets = new CapturedPackets(reassembly)
  for (const segment of conversation.segments.toSpliced(4, 1)) put(packets, segment)
  const { client } = connections[0]!
  assert.equal(client.text, 'aabb')
  assert.deepEqual(client.holes, [{ at: 2, length: 4 }])
  assert.equal(client.ended, undefined)
})

test('unacknowledged missing bytes are awaited for at most a minute', () => {
  const conversation = new Conversation().open().say('client', 'aa').say('client', 'lost')
  const { segments } = conversation.say('client', 'bb')
  const { connections, reassembly } = listen()
  const packets = new CapturedPackets(reassembly)
  for (const segment of segments.toSpliced(4, 1)) put(packets, segment)
  reassembly.tick(START + 59_000_000)
  assert.equal(connections[0]!.client.text, 'aa')
  reassembly.tick(START + 61_000_000)
  assert.equal(connections[0]!.client.text, 'aabb')
})

test('the truncated part of a packet becomes a hole at once', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'PUB a\nthe beginning and the end')
    .say('client', 'NOP\n')
    .close()
  const [connection] = reassemble(segments, 40 + 6)
  assert.equal(connection!.client.text, 'PUB a\nNOP\n')
  assert.deepEqual(connection!.client.holes, [{ at: 6, length: 25 }])
})

test('a headers-only capture still gives the payload length', () => {
  const { segments } = new Conversation().open().say('client', 'hello').close()
  const [connection] = reassemble(segments, 40)
  assert.equal(connection!.client.missing, 5)
  assert.equal(connection!.client.ended, 'fin')
})

test('keep-alive probes and retransmissions add no bytes', () => {
  const conversation = new Conversation().open().say('client', 'abc').send('nsqd', ACK)
  const last = conversation.segments[3]!
  const probe = { ...last, sequence: last.sequence + 2, bytes: Buffer.from('c') }
  const empty = { ...last, sequence: last.sequence + 2, bytes: Buffer.alloc(0) }
  const [connection] = reassemble([...conversation.segments, probe, empty, last])
  assert.equal(connection!.client.text, 'abc')
})

test('a capture may begin with a keep-alive probe of either side, answered or not', () => {
  for (const [by, peer] of [
    ['client', 'nsqd'],
    ['nsqd', 'client'],
  ] as const) {
    const conversation = new Conversation().send(by, ACK).send(peer, ACK)
    const [first, answer, ...rest] = conversation.say('client', 'abc').say('nsqd', 'def').segments
    for (const bytes of [Buffer.alloc(0), Buffer.alloc(1)]) {
      const probe = { ...first!, sequence: first!.sequence - 1, bytes }
      for (const start of [[probe], [probe, answer!], [probe, probe, answer!, probe]]) {
        const [connection] = reassemble([...start, ...rest])
        assert.deepEqual([connection!.client.text, connection!.nsqd.text], ['abc', 'def'])
      }
    }
  }
})

test('the first copy of a byte wins', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'first')
    .say('client', 'second')
    .say('client', 'third')
  const [a, b, c] = segments.slice(3)
  const other = { ...b!, bytes: Buffer.from('SECOND') }
  const [connection] = reassemble([...segments.slice(0, 3), b!, other, c!, a!])
  assert.equal(connection!.client.text, 'firstsecondthird')
})

test('a reset ends both directions at once', () => {
  const conversation = new Conversation().open().say('client', 'a').say('nsqd', 'b')
  const [connection] = reassemble(conversation.send('nsqd', RST).segments)
  assert.deepEqual([connection!.client.ended, connection!.nsqd.ended], ['rst', 'rst'])
})

test('reused ports start a new connection', () => {
  const first = new Conversation().open().say('client', 'one').close()
  const second = new Conversation({ client: 77, nsqd: 99, at: START + 1_000_000 })
  second.open().say('client', 'two')
  const cut = new Conversation({ client: 7, nsqd: 9, at: START + 2_000_000 }).open()
  cut.say('client', 'three')
  const collected = reassemble([...first.segments, ...second.segments, ...cut.segments])
  assert.deepEqual(
    collected.map(({ client, connection }) => [connection.number, client.text, client.ended]),
    [
      [1, 'one', 'fin'],
      [2, 'two', 'idle'],
      [3, 'three', 'capture-end'],
    ],
  )
})

test('a capture may begin anywhere', () => {
  const conversation = randomExchange(7, 40)
  for (let start = 3; start < conversation.segments.length - 3; start++) {
    const left = conversation.segments.slice(start)
    const [connection] = reassemble(left)
    for (const by of ['client', 'nsqd'] as const) {
      const bytes = Buffer.concat(left.filter((one) => one.by === by).map((one) => one.bytes))
      assert.ok(connection![by].all.equals(bytes), `from ${start}, ${by}`)
      assert.equal(connection![by].missing, 0)
    }
    assert.equal(connection!.connection.isMidStream, start > 3, `from ${start}`)
  }
})

test('a missing handshake packet loses no bytes', () => {
  const { segments } = new Conversation().open().say('client', '  V2').say('nsqd', 'ok').close()
  for (const lost of [0, 1, 2]) {
    const [connection] = reassemble(segments.toSpliced(lost, 1))
    assert.equal(connection!.connection.isMidStream, false)
    assert.deepEqual([connection!.client.text, connection!.nsqd.text], ['  V2', 'ok'])
    assert.deepEqual(connection!.client.holes, [])
    assert.equal(connection!.connection.nsqd.port, 4150)
  }
})

test('a missing FIN is not reported as a hole', () => {
  const { segments } = new Conversation().open().say('client', '  V2').say('nsqd', 'ok').close()
  for (const lost of [5, 6]) {
    const [connection] = reassemble(segments.toSpliced(lost, 1))
    assert.deepEqual([connection!.client.missing, connection!.nsqd.missing], [0, 0])
    assert.deepEqual([connection!.client.ended, connection!.nsqd.ended], ['fin', 'fin'])
  }
})

test('a single lost byte that other bytes follow is a hole', () => {
  const conversation = new Conversation().open().say('client', 'SUB a b').say('client', '\n')
  conversation.send('nsqd', ACK).pause(50_000).send('nsqd', ACK).say('client', 'NOP\n')
  const [connection] = reassemble(conversation.segments.toSpliced(4, 1))
  assert.equal(connection!.client.text, 'SUB a bNOP\n')
  assert.deepEqual(connection!.client.holes, [{ at: 7, length: 1 }])
})

const elsewhere: Hosts = { ...V4, nsqdPort: 14_150 }

test('NSQ is detected on other ports by its magic bytes', () => {
  const nsq = new Conversation().open().say('client', '  V2IDENTIFY\n').say('nsqd', 'ok').close()
  const ssh = new Conversation({ client: 9 }).open().say('nsqd', 'SSH-2.0').say('client', '  V2')
  for (const others of [true, false]) {
    const { connections, reassembly } = listen({ nsqd: [4150], others })
    const packets = new CapturedPackets(reassembly)
    for (const segment of nsq.segments) put(packets, segment, Infinity, elsewhere)
    const sshHosts = { ...elsewhere, nsqdPort: 22 }
    for (const segment of ssh.segments) put(packets, segment, Infinity, sshHosts)
    reassembly.end()
    assert.deepEqual(
      connections.map(({ connection }) => connection.nsqd.port),
      others ? [14_150] : [],
    )
  }
})

test('a connection without payload is reported when it closes', () => {
  const { segments } = new Conversation().open().close()
  const [connection] = reassemble(segments)
  assert.deepEqual([connection!.client.ended, connection!.nsqd.ended], ['fin', 'fin'])
})

test('a connection is dropped after ten idle minutes', () => {
  const old = new Conversation().open().say('client', '  V2')
  const later = new Conversation({ at: START + 601_000_000 }).open().say('client', '  V2')
  const { connections, reassembly } = listen()
  const packets = new CapturedPackets(reassembly)
  for (const segment of old.segments) put(packets, segment)
  const other = { ...V4, clientPort: 50_000 }
  for (const segment of later.segments) put(packets, segment, Infinity, other)
  reassembly.tick(START + 601_000_000)
  assert.deepEqual(
    connections.map(({ client }) => client.ended),
    ['idle', undefined],
  )
})

test('at most 4 MiB is buffered after a gap', () => {
  const { connections, reassembly } = listen()
  const packets = new CapturedPackets(reassembly)
  const conversation = new Conversation().open().say('client', '  V2').say('client', 'lost')
  for (let n = 0; n < 100; n++) conversation.say('client', Buffer.alloc(60_000, n))
  for (const segment of conversation.segments.toSpliced(4, 1)) put(packets, segment)
  const { client } = connections[0]!
  assert.ok(client.all.length > 1_500_000)
  assert.deepEqual(client.holes, [{ at: 4, length: 4 }])
})

test('at most 100,000 connections are tracked', () => {
  const { connections, reassembly } = listen()
  const packets = new CapturedPackets(reassembly)
  for (let n = 0; n < 100_100; n++) {
    const [segment] = new Conversation({ at: START + n }).say('client', 'x').segments
    const client = [10, n >> 16, (n >> 8) & 255, n & 255]
    put(packets, segment!, Infinity, { ...V4, client })
  }
  reassembly.tick(START + 100_200)
  const ended = connections.filter(({ client }) => client.ended !== undefined)
  assert.equal(connections.length, 100_100)
  assert.deepEqual(
    ended.map(({ connection }) => connection.number),
    Array.from({ length: 100 }, (_, i) => i + 1),
  )
})
