import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { CapturedPackets } from '../../src/capture/captured-packets.ts'
import { Reassembly } from '../../src/tcp/reassembly.ts'
import { ACK, Conversation, RST, type Segment, START, SYN } from '../support/conversation.ts'
import { damaged, recut } from '../support/damage.ts'
import { type HeardStream, listen, PORTS } from '../support/heard.ts'
import { type Hosts, ip, V4 } from '../support/packets.ts'
import { randomTalk } from '../support/talk.ts'

const RAW = 101

/** @param snapLength how much of each packet is captured */
function hear(segments: readonly Segment[], snapLength = Infinity, ports = PORTS) {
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

/** The bytes of a stream at their places, with zeros in the holes. */
function laidOut({ all, holes }: HeardStream): Buffer {
  const parts: Buffer[] = []
  let done = 0
  for (const { at, length } of holes) {
    parts.push(all.subarray(done, at), Buffer.alloc(length))
    done = at
  }
  return Buffer.concat([...parts, all.subarray(done)])
}

/** What of `whole` was in the segments that are left; zeros elsewhere. */
function remaining(whole: Buffer, by: 'client' | 'nsqd', first: number, left: readonly Segment[]) {
  const known = Buffer.alloc(whole.length)
  for (const segment of left) {
    if (segment.by !== by || segment.flags & SYN) continue
    known.set(segment.bytes, (segment.sequence - first) >>> 0)
  }
  return known
}

const seeds = fc.integer({ min: 0, max: 2 ** 31 })

test('any order within 50 packets, any repetition and any cut give the same streams', () => {
  fc.assert(
    fc.property(seeds, fc.integer({ min: 0, max: 50 }), (seed, shuffledWithin) => {
      const talk = randomTalk(seed, 60, { client: seed, nsqd: -seed, stepUs: 50 })
      // The handshake stays in place: without it the start of a stream would be a guess.
      const handshake = talk.segments.slice(0, 3)
      const rest = recut(talk.segments.slice(3), seed)
      const shuffled = damaged(rest, seed, { shuffledWithin, twice: 0.1 })
      const connections = hear([...handshake, ...shuffled])
      assert.equal(connections.length, 1)
      const { client, nsqd } = connections[0]!
      assert.ok(client.all.equals(talk.client))
      assert.ok(nsqd.all.equals(talk.nsqd))
      assert.deepEqual([...client.holes, ...nsqd.holes], [])
      assert.deepEqual([client.ended, nsqd.ended], ['fin', 'fin'])
    }),
    { numRuns: 200 },
  )
})

test('holes stand exactly where packets are missing', () => {
  fc.assert(
    fc.property(seeds, fc.constantFrom(0.001, 0.01, 0.1, 0.5), (seed, lost) => {
      const talk = randomTalk(seed, 200)
      const handshake = talk.segments.slice(0, 3)
      const left = damaged(talk.segments.slice(3, -3), seed, { lost })
      const [connection] = hear([...handshake, ...left, ...talk.segments.slice(-3)])
      for (const by of ['client', 'nsqd'] as const) {
        const first = by === 'client' ? 1_001 : 5_000_001
        const expected = remaining(talk[by], by, first, left)
        const heard = connection![by]
        assert.equal(heard.all.length + heard.missing, talk[by].length)
        assert.ok(laidOut(heard).equals(expected))
        assert.equal(heard.ended, 'fin')
      }
    }),
    { numRuns: 100 },
  )
})

test('nothing is told before what its sender had received', () => {
  fc.assert(
    fc.property(seeds, (seed) => {
      const conversation = new Conversation({ stepUs: 50 }).open().say('client', '  V2')
      for (let n = 0; n < 50; n++) conversation.say(n % 2 ? 'client' : 'nsqd', `${n} `)
      const [a, b, c, ...rest] = conversation.segments
      const shuffled = damaged(rest, seed, { shuffledWithin: 20 })
      const told: string[] = []
      const stream = {
        bytes: (view: Uint8Array) => void told.push(Buffer.from(view).toString()),
        hole: () => assert.fail('a hole'),
        end: () => {},
      }
      const both = { fromClient: stream, fromNsqd: stream }
      const packets = new CapturedPackets(new Reassembly(PORTS, () => both))
      for (const segment of [a!, b!, c!, ...shuffled]) put(packets, segment)
      const expected = Array.from({ length: 50 }, (_, n) => `${n} `).join('')
      assert.equal(told.join(''), `  V2${expected}`)
    }),
  )
})

test('times are those of the packets, also when these are out of order', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'aa')
    .say('client', 'bb')
    .say('client', 'cc')
  const [a, b, c] = segments.slice(3)
  const [connection] = hear([...segments.slice(0, 3), a!, c!, b!])
  assert.deepEqual(
    connection!.client.times.map(({ at }) => at - START),
    [300, 400, 500],
  )
})

test('what waited for a repeated segment was received when that came', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'aa')
    .say('client', 'bb')
    .say('client', 'cc')
  const [a, b, c] = segments.slice(3)
  const late = { ...b!, at: START + 200_000 }
  const [connection] = hear([...segments.slice(0, 3), a!, c!, late])
  assert.equal(connection!.client.text, 'aabbcc')
  assert.deepEqual(
    connection!.client.times.map(({ at }) => at - START),
    [300, 200_000, 200_000],
  )
})

test('what was acknowledged but not captured is given up while the connection lives', () => {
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

test('what nobody acknowledged is waited for, a minute at most', () => {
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

test('bytes that the capture cut off are a hole at once', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'PUB a\nthe beginning and the end')
    .say('client', 'NOP\n')
    .close()
  const [connection] = hear(segments, 40 + 6)
  assert.equal(connection!.client.text, 'PUB a\nNOP\n')
  assert.deepEqual(connection!.client.holes, [{ at: 6, length: 25 }])
})

test('even headers alone give the length of what was said', () => {
  const { segments } = new Conversation().open().say('client', 'hello').close()
  const [connection] = hear(segments, 40)
  assert.equal(connection!.client.missing, 5)
  assert.equal(connection!.client.ended, 'fin')
})

test('probes of idle connections are not repetitions', () => {
  const conversation = new Conversation().open().say('client', 'abc').send('nsqd', ACK)
  const last = conversation.segments[3]!
  const probe = { ...last, sequence: last.sequence + 2, bytes: Buffer.from('c') }
  const empty = { ...last, sequence: last.sequence + 2, bytes: Buffer.alloc(0) }
  const [connection] = hear([...conversation.segments, probe, empty, last])
  assert.equal(connection!.client.text, 'abc')
  assert.equal(connection!.connection.network.fromClient.repeatedSegments, 1)
})

test('the first copy of a byte wins, and others are counted', () => {
  const { segments } = new Conversation()
    .open()
    .say('client', 'first')
    .say('client', 'second')
    .say('client', 'third')
  const [a, b, c] = segments.slice(3)
  const other = { ...b!, bytes: Buffer.from('SECOND') }
  const [connection] = hear([...segments.slice(0, 3), b!, other, c!, a!])
  assert.equal(connection!.client.text, 'firstsecondthird')
  assert.equal(connection!.connection.network.fromClient.conflicts, 1)
  assert.equal(connection!.connection.network.fromClient.earlySegments, 3)
})

test('a reset ends both directions at once', () => {
  const conversation = new Conversation().open().say('client', 'a').say('nsqd', 'b')
  const [connection] = hear(conversation.send('nsqd', RST).segments)
  assert.deepEqual([connection!.client.ended, connection!.nsqd.ended], ['rst', 'rst'])
})

test('ports that are used again make another connection', () => {
  const first = new Conversation().open().say('client', 'one').close()
  const second = new Conversation({ client: 77, nsqd: 99, at: START + 1_000_000 })
  second.open().say('client', 'two')
  const cut = new Conversation({ client: 7, nsqd: 9, at: START + 2_000_000 }).open()
  cut.say('client', 'three')
  const heard = hear([...first.segments, ...second.segments, ...cut.segments])
  assert.deepEqual(
    heard.map(({ client, connection }) => [connection.number, client.text, client.ended]),
    [
      [1, 'one', 'fin'],
      [2, 'two', 'idle'],
      [3, 'three', 'capture-end'],
    ],
  )
})

test('a capture may begin anywhere', () => {
  const talk = randomTalk(7, 40)
  for (let start = 3; start < talk.segments.length - 3; start++) {
    const left = talk.segments.slice(start)
    const [connection] = hear(left)
    for (const by of ['client', 'nsqd'] as const) {
      const bytes = Buffer.concat(left.filter((one) => one.by === by).map((one) => one.bytes))
      assert.ok(connection![by].all.equals(bytes), `from ${start}, ${by}`)
      assert.equal(connection![by].missing, 0)
    }
    assert.equal(connection!.connection.isMidStream, start > 3, `from ${start}`)
  }
})

test('a lost half of the handshake is no loss', () => {
  const { segments } = new Conversation().open().say('client', '  V2').say('nsqd', 'ok').close()
  for (const lost of [0, 1, 2]) {
    const [connection] = hear(segments.toSpliced(lost, 1))
    assert.equal(connection!.connection.isMidStream, false)
    assert.deepEqual([connection!.client.text, connection!.nsqd.text], ['  V2', 'ok'])
    assert.deepEqual(connection!.client.holes, [])
    assert.equal(connection!.connection.nsqd.port, 4150)
  }
})

test('a FIN that was not captured is no missing byte', () => {
  const { segments } = new Conversation().open().say('client', '  V2').say('nsqd', 'ok').close()
  for (const lost of [5, 6]) {
    const [connection] = hear(segments.toSpliced(lost, 1))
    assert.deepEqual([connection!.client.missing, connection!.nsqd.missing], [0, 0])
    assert.deepEqual([connection!.client.ended, connection!.nsqd.ended], ['fin', 'fin'])
  }
})

test('a single byte that was lost before others is missed', () => {
  const conversation = new Conversation().open().say('client', 'SUB a b').say('client', '\n')
  conversation.send('nsqd', ACK).pause(50_000).send('nsqd', ACK).say('client', 'NOP\n')
  const [connection] = hear(conversation.segments.toSpliced(4, 1))
  assert.equal(connection!.client.text, 'SUB a bNOP\n')
  assert.deepEqual(connection!.client.holes, [{ at: 7, length: 1 }])
})

const elsewhere: Hosts = { ...V4, nsqdPort: 14_150 }

test('NSQ is found on other ports by how it begins', () => {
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

test('who connects and says nothing is told of when it leaves', () => {
  const { segments } = new Conversation().open().close()
  const [connection] = hear(segments)
  assert.deepEqual([connection!.client.ended, connection!.nsqd.ended], ['fin', 'fin'])
})

test('who does not read is seen', () => {
  const conversation = new Conversation().open().say('nsqd', 'much')
  const none = new Uint8Array()
  conversation.send('client', ACK, none, 0).send('client', ACK, none, 0)
  conversation.send('client', ACK).send('client', ACK, none, 0)
  const [connection] = hear(conversation.segments)
  assert.equal(connection!.connection.network.fromClient.stalls, 2)
})

test('connections without a packet for ten minutes are let go', () => {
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

test('a hole that is never filled holds 4 MiB at most', () => {
  const { connections, reassembly } = listen()
  const packets = new CapturedPackets(reassembly)
  const conversation = new Conversation().open().say('client', '  V2').say('client', 'lost')
  for (let n = 0; n < 100; n++) conversation.say('client', Buffer.alloc(60_000, n))
  for (const segment of conversation.segments.toSpliced(4, 1)) put(packets, segment)
  const { client } = connections[0]!
  assert.ok(client.all.length > 1_500_000)
  assert.deepEqual(client.holes, [{ at: 4, length: 4 }])
})

test('a hundred thousand connections are known at once, and no more', () => {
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
