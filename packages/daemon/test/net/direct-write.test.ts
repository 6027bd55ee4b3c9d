import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { TLSSocket } from 'node:tls'

import { Random, SEED } from '@tsq/testing'

import { descriptorOf, writeDirectly, writeGathered } from '../../src/net/direct-write.ts'

async function socketPair(t: TestContext) {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const peer = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [socket] = (await once(server, 'connection')) as [Socket]
  t.after(() => {
    peer.destroy()
    socket.destroy()
    server.close()
  })
  return { socket, peer, descriptor: descriptorOf(socket) }
}

async function readAll(peer: Socket): Promise<Buffer> {
  return Buffer.concat(await peer.toArray())
}

test('a short write to an idle socket is done at once, without the stream', async (t) => {
  const { socket, peer, descriptor } = await socketPair(t)
  let isWritten = false
  writeDirectly(socket, descriptor, Buffer.from('OK'), () => (isWritten = true))
  assert.deepEqual([isWritten, socket.bytesWritten], [true, 0])
  socket.end()
  assert.equal(String(await readAll(peer)), 'OK')
})

test('bytes keep their order when the socket fills up, and every write is reported', async (t) => {
  const { socket, peer, descriptor } = await socketPair(t)
  const random = new Random(SEED)
  const pieces: Buffer[] = []
  let reported = 0
  const count = () => (reported += 1)
  for (let queued = 0; queued < 20; queued += Number(socket.writableLength > 0)) {
    const piece = Buffer.alloc(random.between(1, 16_000), pieces.length % 251)
    pieces.push(piece)
    writeDirectly(socket, descriptor, piece, count)
  }
  assert.ok(reported < pieces.length)
  socket.end()
  assert.ok((await readAll(peer)).equals(Buffer.concat(pieces)))
  assert.equal(reported, pieces.length)
})

test('gathered pieces bypass the stream until the socket fills up, and keep their order', async (t) => {
  const { socket, peer, descriptor } = await socketPair(t)
  const random = new Random(SEED)
  const writes: Buffer[][] = []
  let reported = 0
  const count = () => (reported += 1)
  for (let queued = 0; queued < 20; queued += Number(socket.writableLength > 0)) {
    const pieces = [0, 1, 2, 3].map((i) =>
      Buffer.alloc(random.between(1, 4_000), `${writes.length}.${i} `),
    )
    writes.push(pieces)
    writeGathered(socket, descriptor, pieces, count)
    if (writes.length === 1) assert.deepEqual([reported, socket.bytesWritten], [1, 0])
  }
  socket.end()
  assert.ok((await readAll(peer)).equals(Buffer.concat(writes.flat())))
  assert.equal(reported, writes.length)
})

test('a destroyed socket does not write to its reused descriptor', async (t) => {
  const closed = await socketPair(t)
  closed.socket.destroy()
  const { socket, peer, descriptor } = await socketPair(t)
  await new Promise<void>((resolve) =>
    writeDirectly(closed.socket, descriptor, Buffer.from('stray'), resolve),
  )
  socket.end()
  assert.equal(String(await readAll(peer)), '')
})

test('a write to a reset connection becomes an error of the socket', async (t) => {
  const { socket, peer, descriptor } = await socketPair(t)
  const failed = once(socket, 'error')
  peer.resetAndDestroy()
  writeDirectly(socket, descriptor, Buffer.from('OK'), () => undefined)
  const [{ code }] = await failed
  assert.match(code, /EPIPE|ECONNRESET/)
})

test('TLS and in-process streams have no descriptor, and are written as usual', async (t) => {
  const { socket } = await socketPair(t)
  const secured = new TLSSocket(socket, { isServer: true })
  t.after(() => secured.destroy())
  const stream = new PassThrough()
  assert.deepEqual([secured, stream, new Socket()].map(descriptorOf), [-1, -1, -1])
  writeDirectly(stream, -1, Buffer.from('OK'), () => undefined)
  assert.equal(String(stream.read()), 'OK')
})
