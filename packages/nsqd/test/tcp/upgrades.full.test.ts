// What IDENTIFY may grant, end to end over real sockets.

import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { constants, deflateRawSync } from 'node:zlib'

import { crc32c } from '@node-rs/crc32'
import {
  type ChannelName,
  encodeFin,
  encodePub,
  encodeRdy,
  encodeSub,
  type TopicName,
} from '@tsq/protocol'
import { compressSync } from 'snappy'

import type { Nsqd, NsqdOptions } from '../../src/index.ts'
import { StreamTransport } from '../../src/tcp/stream-transport.ts'
import { makeCertificates, seededBytes, sized, until } from '@tsq/testing'
import { UpgradingClient } from '../support/upgrading-client.ts'
import { runNsqd } from '../support/nsqd.ts'

const certificates = makeCertificates()
const withTls: Partial<NsqdOptions> = { tlsCert: certificates.cert, tlsKey: certificates.key }

interface ClientSnapshot {
  readonly tls: boolean
  readonly tls_version: string
  readonly tls_cipher_suite: string
  readonly tls_negotiated_protocol_is_mutual: boolean
  readonly deflate: boolean
  readonly snappy: boolean
}

/** A megabyte that does not compress. */
const NOISE = seededBytes(1_048_576)

const layers = [
  { name: 'plain', fields: {} },
  { name: 'deflate', fields: { deflate: true } },
  { name: 'deflate 1', fields: { deflate: true, deflate_level: 1 } },
  { name: 'snappy', fields: { snappy: true } },
  { name: 'TLS', fields: { tls_v1: true } },
  { name: 'TLS and deflate', fields: { tls_v1: true, deflate: true } },
  { name: 'TLS and snappy', fields: { tls_v1: true, snappy: true } },
]

async function subscribed(
  nsqd: Nsqd,
  fields: object,
  ready = 100,
): Promise<{ client: UpgradingClient; response: Record<string, unknown> }> {
  const { client, response } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
  client.send(encodeSub('t' as TopicName, 'c' as ChannelName))
  await client.expectOk()
  client.send(encodeRdy(ready))
  return { client, response }
}

async function clientsOf(nsqd: Nsqd): Promise<ClientSnapshot[]> {
  const response = await fetch(`http://${nsqd.httpAddress}/stats?format=json`)
  const stats = (await response.json()) as {
    readonly topics: { readonly channels: { readonly clients: ClientSnapshot[] }[] }[]
  }
  return stats.topics.flatMap(({ channels }) => channels.flatMap(({ clients }) => clients))
}

async function receive(client: UpgradingClient): Promise<Buffer> {
  const { type, text, id } = await client.next()
  assert.equal(type, 'message', text)
  client.send(encodeFin(id))
  return Buffer.from(text, 'latin1')
}

void suite('a connection with', () => {
  for (const { name, fields } of layers) {
    void test(`${name} exchanges messages of every size`, async (t) => {
      const nsqd = await runNsqd(t, withTls)
      const { client, response } = await subscribed(nsqd, fields)
      const { client: publisher } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
      t.after(() => [client, publisher].forEach((each) => each.close()))

      for (const [field, value] of Object.entries(fields)) assert.equal(response[field], value)
      const bodies = [
        Buffer.from('a'),
        Buffer.alloc(100_000, 'repeats itself, '),
        seededBytes(100_000),
        NOISE,
        Buffer.alloc(1_048_576),
        Buffer.from('z'),
      ]
      for (const body of bodies) publisher.command('PUB t', body)
      for (const _ of bodies) await publisher.expectOk()
      for (const body of bodies) assert.ok(body.equals(await receive(client)))

      // Many small ones at once, in order.
      const numbers = Array.from({ length: 3_000 }, (_, n) => String(n))
      publisher.send(...numbers.flatMap((n) => ['PUB t\n', sized(n)]))
      for (const number of numbers) assert.equal((await receive(client)).toString(), number)
      for (const _ of numbers) await publisher.expectOk()

      const [shown] = await clientsOf(nsqd)
      assert.equal(shown?.deflate, 'deflate' in fields)
      assert.equal(shown?.snappy, 'snappy' in fields)
      assert.equal(shown?.tls, 'tls_v1' in fields)
      assert.equal(shown?.tls_negotiated_protocol_is_mutual, 'tls_v1' in fields)
      if (shown?.tls) {
        assert.equal(shown.tls_version, 'TLS1.3')
        assert.match(shown.tls_cipher_suite, /^Unknown 486[567]$/)
      }
    })

    void test(`${name} gets a lone message at once`, async (t) => {
      const nsqd = await runNsqd(t, withTls)
      // The client would time out before an output buffer was flushed.
      const { client } = await subscribed(nsqd, { ...fields, output_buffer_timeout: 30_000 })
      t.after(() => client.close())
      const url = `http://${nsqd.httpAddress}/pub?topic=t`
      for (let i = 0; i < 5; i++) {
        await sleep(20)
        await fetch(url, { method: 'POST', body: `lone ${i}` })
        assert.equal((await receive(client)).toString(), `lone ${i}`)
      }
    })

    void test(`${name} may arrive byte by byte and end in its middle`, async (t) => {
      const nsqd = await runNsqd(t, withTls)
      const { client } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
      t.after(() => client.close())
      const write = client.socket.write.bind(client.socket)
      const { socket } = client
      const bytes: Buffer[] = []
      socket.write = (part: Uint8Array | string): boolean => bytes.push(Buffer.from(part)) > 0
      client.command('PUB t', 'a message in very small pieces')
      client.command('PUB t', 'a second one')
      await client.flushed()
      socket.write = write
      const all = Buffer.concat(bytes)
      for (let at = 0; at < all.length; at++) {
        write(all.subarray(at, at + 1))
        await new Promise(setImmediate)
      }
      await client.expectOk()
      await client.expectOk()
      write(Buffer.from('PU'))
      socket.end()
      await client.ended()
      await until('the session is closed', () => [...nsqd.statsSource().sessions].length === 0)
      assert.equal(nsqd.statsSource().topics[0]?.stats().messageCount, 2)
    })

    void test(`${name} handles CLS and the end of the stream in one read`, async (t) => {
      const nsqd = await runNsqd(t, withTls)
      const { client } = await subscribed(nsqd, fields)
      t.after(() => client.close())
      client.send('CLS\n')
      await client.flushed()
      client.socket.end()
      assert.equal(await client.response(), 'CLOSE_WAIT')
      await client.ended()
    })
  }
})

void suite('IDENTIFY', () => {
  const cases = [
    {
      requested: { deflate: true },
      granted: { deflate: true, deflate_level: 6, max_deflate_level: 6 },
    },
    {
      requested: { deflate: true, deflate_level: 3 },
      granted: { deflate: true, deflate_level: 3 },
    },
    {
      requested: { deflate: true, deflate_level: 99 },
      granted: { deflate: true, deflate_level: 6 },
    },
    {
      requested: { deflate: true, deflate_level: -1 },
      granted: { deflate: true, deflate_level: 6 },
    },
    { requested: { deflate_level: 3 }, granted: { deflate: false, deflate_level: 6 } },
    { requested: { tls_v1: true }, granted: { tls_v1: false } },
    {
      requested: { snappy: true },
      with: { snappy: false },
      granted: { snappy: false, deflate: false },
    },
    { requested: { deflate: true }, with: { deflate: false }, granted: { deflate: false } },
    {
      requested: { deflate: true, snappy: true },
      with: { deflate: false },
      granted: { deflate: false, snappy: true },
    },
    {
      requested: { deflate: true, deflate_level: 9 },
      with: { maxDeflateLevel: 8 },
      granted: { deflate_level: 8, max_deflate_level: 8 },
    },
    {
      requested: { deflate_level: 9 },
      with: { maxDeflateLevel: 2 },
      granted: { deflate_level: 2, max_deflate_level: 2 },
    },
  ]
  for (const { requested, with: options, granted } of cases) {
    const given = options === undefined ? '' : ` of an nsqd with ${JSON.stringify(options)}`
    void test(`asking for ${JSON.stringify(requested)}${given}`, async (t) => {
      const nsqd = await runNsqd(t, options)
      const { client, response } = await UpgradingClient.identified(nsqd.tcpAddress, requested)
      t.after(() => client.close())
      for (const [field, value] of Object.entries(granted))
        assert.equal(response[field], value, field)
      client.command('PUB t', 'x')
      await client.expectOk()
    })
  }

  void test('for both compressions fails', async (t) => {
    const nsqd = await runNsqd(t)
    const client = await UpgradingClient.open(nsqd.tcpAddress)
    const identifying = client.identify({ deflate: true, snappy: true })
    const text = 'E_IDENTIFY_FAILED cannot enable both deflate and snappy compression'
    await assert.rejects(identifying, { message: text })
    await client.ended()
  })

  void test('without feature negotiation upgrades nothing', async (t) => {
    const nsqd = await runNsqd(t)
    const client = await UpgradingClient.open(nsqd.tcpAddress)
    t.after(() => client.close())
    const body = { feature_negotiation: false, snappy: true, deflate: true }
    client.command('IDENTIFY', JSON.stringify(body))
    await client.expectOk()
    client.command('PUB t', 'x')
    await client.expectOk()
  })

  void test('again is allowed before an upgrade and refused after it', async (t) => {
    const nsqd = await runNsqd(t)
    const client = await UpgradingClient.open(nsqd.tcpAddress)
    assert.equal((await client.identify({}))['snappy'], false)
    assert.equal((await client.identify({ snappy: true }))['snappy'], true)
    client.startSnappy()
    await client.expectOk()
    client.command('IDENTIFY', '{}')
    assert.match(
      await client.response(),
      /^E_INVALID cannot IDENTIFY again after TLS or compression$/,
    )
    await client.ended()
  })

  void test('waits for the publishes before it, then upgrades', async (t) => {
    const nsqd = await runNsqd(t, { ackAfter: 'fsync' })
    const client = await UpgradingClient.open(nsqd.tcpAddress)
    t.after(() => client.close())
    const publish = encodePub('t' as TopicName, Buffer.from('x'))
    assert.equal((await client.identify({ deflate: true }, publish))['deflate'], true)
    client.startDeflate(6)
    await client.expectOk()
    client.send(publish)
    await client.expectOk()
  })

  void test('discards input that arrives before the upgrade completes', async (t) => {
    const nsqd = await runNsqd(t)
    const client = await UpgradingClient.open(nsqd.tcpAddress)
    t.after(() => client.close())
    const identified = client.identify({ snappy: true })
    client.command('PUB t', 'x')
    assert.equal((await identified)['snappy'], true)
    client.startSnappy()
    await client.expectOk()
    assert.equal(nsqd.statsSource().topics.length, 0)
  })
})

function snappyChunk(type: number, plain: Buffer, block: Buffer, claimed?: number): Buffer {
  const crc = crc32c(plain)
  const header = Buffer.alloc(8)
  header[0] = type
  header.writeUIntLE(claimed ?? block.length + 4, 1, 3)
  header.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282_ead8) >>> 0, 4)
  return Buffer.concat([header, block])
}

/** Sends the bytes after IDENTIFY and returns what nsqd logs when it closes the connection. */
async function rejected(t: TestContext, fields: object, bytes: Buffer): Promise<string> {
  const lines: string[] = []
  const nsqd = await runNsqd(t, {}, (line) => lines.push(line))
  const { client } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
  client.socket.write(bytes)
  await client.ended()
  // Other connections still work.
  const { client: other } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
  other.close()
  return lines.find((line) => line.includes('cannot be read')) ?? lines.join('')
}

void suite('hostile bytes', () => {
  const start = Buffer.from('ff060000734e61507059', 'hex')
  const nop = Buffer.from('NOP\n')
  const bad = [
    { what: 'no identifier', bytes: snappyChunk(1, nop, nop), why: /no identifier/ },
    {
      what: 'a wrong checksum',
      bytes: Buffer.concat([start, snappyChunk(1, Buffer.from('NOPE'), nop)]),
      why: /checksum mismatch/,
    },
    {
      what: 'a chunk too large',
      bytes: Buffer.concat([start, snappyChunk(0, nop, nop, 0xff_ffff)]),
      why: /chunk of 16777215 bytes/,
    },
    {
      what: 'a block that claims 4 GiB',
      bytes: Buffer.concat([start, snappyChunk(0, nop, Buffer.from('ffffffff0f00', 'hex'))]),
      why: /claims 4294967295 bytes/,
    },
    {
      what: 'an invalid block',
      bytes: Buffer.concat([start, snappyChunk(0, nop, Buffer.from('04ffffff', 'hex'))]),
      why: /cannot be decompressed/,
    },
  ]
  for (const { what, bytes, why } of bad) {
    void test(`snappy with ${what} closes the connection`, async (t) => {
      assert.match(await rejected(t, { snappy: true }, bytes), why)
    })
  }

  void test('bytes that are not deflate close the connection', async (t) => {
    const bytes = Buffer.from('07ffff', 'hex')
    assert.match(await rejected(t, { deflate: true }, bytes), /deflate: invalid block type/)
  })

  void test('a deflate bomb does not grow memory', async (t) => {
    const nsqd = await runNsqd(t, { maxBodySize: 64 * 1024 * 1024 })
    const { client } = await UpgradingClient.identified(nsqd.tcpAddress, { deflate: true })
    t.after(() => client.close())
    // 1 GiB of commands in 2 MB, each with an error of 60 bytes that is not read.
    const block = Buffer.alloc(16 * 1024 * 1024, 'NOP\n')
    const bytes = deflateRawSync(block, { level: 9, finishFlush: constants.Z_SYNC_FLUSH })
    const before = process.memoryUsage.rss()
    for (let i = 0; i < 64; i++) client.socket.write(bytes)
    let peak = 0
    const watch = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 5)
    client.command('PUB t', 'still here')
    const end = Date.now() + 9_000
    while (client.socket.writableLength > 0 && Date.now() < end) await sleep(10)
    clearInterval(watch)
    assert.ok(peak - before < 100 * 1024 * 1024, `grew by ${peak - before}`)
  })

  void test('a bomb that is one endless line closes the connection', async (t) => {
    const nsqd = await runNsqd(t)
    for (const fields of [{ deflate: true }, { snappy: true }]) {
      const { client } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
      const plain = Buffer.alloc('deflate' in fields ? 64 * 1024 * 1024 : 65_536, 'x')
      const chunk = snappyChunk(0, plain, compressSync(plain))
      const bytes =
        'deflate' in fields ? deflateRawSync(plain) : Buffer.concat([start, chunk, chunk])
      client.socket.write(bytes)
      await client.ended()
    }
  })

  for (const fields of [{}, { deflate: true }, { snappy: true }]) {
    const name = JSON.stringify(fields)
    void test(`a peer with ${name} that reads nothing is sent no more`, async (t) => {
      const nsqd = await runNsqd(t)
      const write = t.mock.method(StreamTransport.prototype, 'write')
      const { client: stuck } = await subscribed(nsqd, fields)
      const transport = write.mock.calls[0]!.this as StreamTransport
      write.mock.restore()
      t.after(() => stuck.close())
      stuck.socket.pause()
      const url = `http://${nsqd.httpAddress}/pub?topic=t`
      const publish = async (count: number): Promise<void> => {
        for (let n = 0; n < count; n++) {
          await fetch(url, { method: 'POST', body: NOISE.subarray(0, 1_000_000) })
        }
      }
      // More than the operating system holds for one connection.
      await publish(16)
      const [session] = nsqd.statsSource().sessions
      const { subscriber } = session!
      // Deliveries also pause while deflate waits for the thread pool, so the socket must be full too.
      let inFlight = -1
      while (subscriber.inFlight !== inFlight || transport.unreadBytes === 0) {
        inFlight = subscriber.inFlight
        await sleep(300)
      }
      assert.ok(inFlight > 0)
      await publish(4)
      await sleep(100)
      assert.equal(subscriber.inFlight, inFlight)
      // Other messages go to the other consumer, and none of those sent is lost.
      const { client: other } = await subscribed(nsqd, fields)
      t.after(() => other.close())
      for (let n = inFlight; n < 20; n++) await receive(other)
      stuck.socket.resume()
      for (let n = 0; n < inFlight; n++) await receive(stuck)
    })
  }
})
