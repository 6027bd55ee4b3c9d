import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'

import { ManualTimers, TempFolder } from '@tsq/testing'

import type { Nsqlookupd } from '../../src/nsqlookupd.ts'
import { callApi, read, startLookupd } from '../support/lookupd.ts'
import { identifyBytes, IDENTITY, Peer, until } from '../support/peer.ts'

const TIMEOUT = { timeout: 20_000 }

/** A peer that behaves, and must not be affected by those that don't. */
async function bystander(lookupd: Nsqlookupd): Promise<Peer> {
  const peer = await Peer.identified(lookupd.tcpAddress, { ...IDENTITY, broadcast_address: 'good' })
  assert.equal(await peer.command('REGISTER orders'), 'OK')
  return peer
}

async function assertUnmoved(lookupd: Nsqlookupd, peer: Peer): Promise<void> {
  assert.equal(await peer.command('PING'), 'OK')
  const { producers } = await read<{ producers: unknown[] }>(lookupd, '/lookup?topic=orders')
  assert.equal(producers.length, 1)
}

test('an endless line is answered and cut off', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  using good = await bystander(lookupd)
  using peer = await Peer.connect(lookupd.tcpAddress)
  peer.send('  V1')
  peer.send(Buffer.alloc(3 * 1024 * 1024, 'x'))
  assert.deepEqual(await peer.responses(), ['E_INVALID line too long, the limit is 4096 bytes'])
  await assertUnmoved(lookupd, good)
})

test('a line has up to 4,096 bytes', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  using peer = await Peer.identified(lookupd.tcpAddress)
  assert.equal(await peer.command('PING'.padEnd(4_095)), 'OK')
  assert.match((await peer.command('PING'.padEnd(4_096)))!, /line too long/)
})

test('IDENTIFY has up to 64 KiB, and 1,024 characters per field', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  const responseTo = async (hostnameLength: number, bytes: number) => {
    using peer = await Peer.connect(lookupd.tcpAddress)
    peer.send('  V1')
    const identity = { ...IDENTITY, hostname: 'h'.repeat(hostnameLength) }
    peer.send(identifyBytes(JSON.stringify(identity).padEnd(bytes)))
    return String(await peer.response())
  }
  assert.match(await responseTo(1_024, 65_536), /"tcp_port"/)
  assert.match(await responseTo(1_025, 65_536), /^E_BAD_BODY .*1025 > 1024/)
  assert.match(await responseTo(1_024, 65_537), /^E_BAD_BODY .*body size/)
})

test('/debug shows up to 250,000 registrations', TIMEOUT, async (t) => {
  await using lookupd = await startLookupd()
  let count = 250_000
  t.mock.getter(lookupd.registry, 'registrationCount', () => count)
  assert.equal((await callApi(lookupd, '/debug')).status, 200)
  count += 1
  const { status, body } = await callApi(lookupd, '/debug')
  assert.deepEqual([status, body], [503, '{"message":"TOO_MANY_REGISTRATIONS"}'])
})

test('garbage is answered and cut off', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  using good = await bystander(lookupd)
  let seed = 1
  for (let round = 0; round < 20; round += 1) {
    using peer = await Peer.connect(lookupd.tcpAddress)
    const garbage = Buffer.alloc(10_000)
    for (let i = 0; i < garbage.length; i += 1) {
      seed = (seed * 1_103_515_245 + 12_345) % 2 ** 31
      garbage[i] = seed >> 16
    }
    peer.send(round % 2 === 0 ? garbage : Buffer.concat([Buffer.from('  V1'), garbage]))
    const responses = await peer.responses()
    assert.equal(responses.length, 1)
    assert.match(responses[0] ?? '', round % 2 === 0 ? /^E_BAD_PROTOCOL$/ : /^E_INVALID /)
  }
  await assertUnmoved(lookupd, good)
})

test('10,000 registrations of one peer are taken, and gone with it', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  using good = await bystander(lookupd)
  using peer = await Peer.identified(lookupd.tcpAddress)
  const names = Array.from({ length: 10_000 }, (_, n) => `topic-${n}#ephemeral`)
  peer.send(names.map((name) => `REGISTER ${name}\n`).join(''))
  for (const name of names) assert.equal(await peer.response(), 'OK', name)
  assert.equal(lookupd.registry.registrationCount, 10_001)
  peer.socket.destroy()
  await until(() => lookupd.peerCount === 1)
  assert.equal(lookupd.registry.topicCount, 1)
  await assertUnmoved(lookupd, good)
})

test('a peer with too many registrations is cut off and forgotten', TIMEOUT, async () => {
  await using lookupd = await startLookupd({ maxRegistrationsPerPeer: 1_000 })
  using good = await bystander(lookupd)
  using peer = await Peer.identified(lookupd.tcpAddress)
  const lines = Array.from({ length: 10_000 }, (_, n) => `REGISTER topic-${n}#ephemeral\n`)
  peer.send(lines.join(''))
  const responses = await peer.responses()
  assert.equal(responses.length, 1_001)
  assert.equal(
    responses.at(-1),
    'E_INVALID REGISTER too many registrations for one peer, the limit is 1000',
  )
  assert.equal(lookupd.registry.topicCount, 1)
  await assertUnmoved(lookupd, good)
})

test('names that outlive their peers are limited too', TIMEOUT, async () => {
  await using lookupd = await startLookupd({ maxRegistrations: 100 })
  using good = await bystander(lookupd)
  let refusal: string | undefined
  for (let round = 0; round < 20 && refusal === undefined; round += 1) {
    using peer = await Peer.identified(lookupd.tcpAddress)
    peer.send(Array.from({ length: 10 }, (_, n) => `REGISTER t-${round}-${n}\n`).join(''))
    peer.end()
    refusal = (await peer.responses()).find((response) => response !== 'OK')
  }
  assert.equal(refusal, 'E_INVALID REGISTER too many registrations, the limit is 100')
  const { status, body } = await callApi(lookupd, '/channel/create?topic=more&channel=c', 'POST')
  assert.deepEqual([status, body], [200, ''], 'the peer that was cut off left room')
  for (let n = 0; n < 100; n += 1) await callApi(lookupd, `/topic/create?topic=fill-${n}`, 'POST')
  const full = await callApi(lookupd, '/topic/create?topic=another', 'POST')
  assert.deepEqual([full.status, full.body], [503, '{"message":"TOO_MANY_REGISTRATIONS"}'])
  await assertUnmoved(lookupd, good)
})

test('peers over the limit get an error', TIMEOUT, async () => {
  await using lookupd = await startLookupd({ maxPeers: 2 })
  using good = await bystander(lookupd)
  using second = await Peer.connect(lookupd.tcpAddress)
  using third = await Peer.connect(lookupd.tcpAddress)
  assert.deepEqual(await third.responses(), ['E_INVALID too many peers, the limit is 2'])
  second.socket.destroy()
  await until(() => lookupd.peerCount === 1)
  using fourth = await Peer.identified(lookupd.tcpAddress)
  assert.equal(await fourth.command('PING'), 'OK')
  await assertUnmoved(lookupd, good)
})

/** Advances the time by `ms`, and checks that one peer times out at its very end. */
function assertTimesOut(lookupd: Nsqlookupd, timers: ManualTimers, ms: number): void {
  timers.advance(ms - 1)
  assert.equal(lookupd.counters.timeouts, 0)
  timers.advance(1)
  assert.equal(lookupd.counters.timeouts, 1)
}

for (const [bytes, limitMs] of [
  ['', 10_000],
  ['  ', 10_000],
  ['  V1', 60_000],
  ['  V1PI', 10_000],
  ['  V1IDENTIFY\n', 10_000],
  ['  V1IDENTIFY\n\0\0\0\x09{', 10_000],
] as const) {
  test(`a peer that stops after ${JSON.stringify(bytes)} has ${limitMs} ms`, TIMEOUT, async () => {
    const timers = new ManualTimers()
    await using lookupd = await startLookupd({}, { timers })
    using good = await bystander(lookupd)
    using peer = await Peer.connect(lookupd.tcpAddress)
    await timers.untilSet(10_000)
    // The magic is timed from the connection, and whatever follows it from its own arrival.
    timers.advance(1_000)
    peer.send(bytes)
    const leftMs = bytes.startsWith('  V1') ? limitMs : limitMs - 1_000
    await timers.untilSet(leftMs)
    assertTimesOut(lookupd, timers, leftMs)
    assert.deepEqual(await peer.responses(), [])
    await assertUnmoved(lookupd, good)
  })
}

test('sending a command byte by byte does not extend its timeout', TIMEOUT, async () => {
  const timers = new ManualTimers()
  await using lookupd = await startLookupd({}, { timers })
  using good = await bystander(lookupd)
  using peer = await Peer.identified(lookupd.tcpAddress)
  peer.send('x')
  await timers.untilSet(10_000)
  for (let n = 0; n < 9; n += 1) {
    timers.advance(1_000)
    peer.send('x')
    // The byte is read no later than a command that was sent after it.
    assert.equal(await good.command('PING'), 'OK')
  }
  assertTimesOut(lookupd, timers, 1_000)
  assert.deepEqual(await peer.responses(), [])
  await until(() => lookupd.registry.nodes.size === 1)
})

test('a peer whose commands always straddle two packets is not cut off', TIMEOUT, async () => {
  const timers = new ManualTimers()
  await using lookupd = await startLookupd({}, { timers })
  using peer = await Peer.identified(lookupd.tcpAddress)
  peer.send('PI')
  for (let n = 0; n < 10; n += 1) {
    await timers.untilSet(10_000)
    timers.advance(9_999)
    peer.send('NG\nPI')
    assert.equal(await peer.response(), 'OK')
  }
})

/** Their replies overfill the buffers of a Unix socket. Those of TCP would take a million. */
const FLOOD_PINGS = 100_000

/** An nsqlookupd that has stopped reading from a peer, because the peer does not read its replies. */
async function flooded(t: TestContext): Promise<[Nsqlookupd, ManualTimers, Socket]> {
  const folder = new TempFolder('lookupd')
  t.after(() => folder[Symbol.dispose]())
  const timers = new ManualTimers()
  const lookupd = await startLookupd({ tcpAddress: folder.at('socket') }, { timers })
  const socket = connect(folder.at('socket')).on('error', () => {})
  t.after(() => (socket.destroy(), lookupd.close()))
  socket.write(Buffer.concat([Buffer.from('  V1'), identifyBytes()]))
  await once(socket, 'data')
  socket.pause().end('PING\n'.repeat(FLOOD_PINGS))
  await timers.untilSet(60_000)
  assert.ok(lookupd.counters.commands.PING < FLOOD_PINGS)
  return [lookupd, timers, socket]
}

test('a peer that does not read its replies is paused, then disconnected', TIMEOUT, async (t) => {
  const [lookupd, timers] = await flooded(t)
  assertTimesOut(lookupd, timers, 60_000)
  await until(() => lookupd.peerCount === 0)
  assert.equal((await callApi(lookupd, '/ping')).body, 'OK')
})

test('a peer that reads late gets every answer', TIMEOUT, async (t) => {
  const [, timers, socket] = await flooded(t)
  timers.advance(59_999)
  let bytes = 0
  socket.on('data', (chunk: Buffer) => (bytes += chunk.length))
  await once(socket.resume(), 'end')
  assert.equal(bytes, FLOOD_PINGS * 6)
})

test('a peer that is reset is forgotten', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  using good = await bystander(lookupd)
  using peer = await Peer.identified(lookupd.tcpAddress)
  assert.equal(await peer.command('REGISTER orders'), 'OK')
  peer.socket.resetAndDestroy()
  await until(() => lookupd.registry.nodes.size === 1)
  await assertUnmoved(lookupd, good)
})

test('no memory is allocated for an announced body that never arrives', TIMEOUT, async () => {
  await using lookupd = await startLookupd()
  const before = process.memoryUsage().arrayBuffers
  const peers: Peer[] = []
  for (let n = 0; n < 200; n += 1) {
    const peer = await Peer.connect(lookupd.tcpAddress)
    peers.push(peer)
    peer.send(Buffer.from('  V1IDENTIFY\n\0\0\xea\x60{', 'latin1'))
  }
  await until(() => lookupd.peerCount === 200)
  const grown = process.memoryUsage().arrayBuffers - before
  assert.ok(grown < 8 * 1024 * 1024, `${grown} bytes`)
  for (const peer of peers) peer.socket.destroy()
})
