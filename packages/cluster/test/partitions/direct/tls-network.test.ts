import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { TLSSocket } from 'node:tls'

import { TEST_CERT, TEST_KEY, until } from '@tsq/testing'

import { TlsNetwork } from '../../../src/partitions/direct/tls-network.ts'
import { NODE_ACCEPTED } from '../../../src/partitions/direct/greeting.ts'

async function listen(t: TestContext, onSocket: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined)
    t.after(() => socket.destroy())
    onSocket(socket)
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** A node that echoes what it receives. */
async function echoing(t: TestContext, knownKey: string) {
  const network = new TlsNetwork()
  const seen = { keys: [] as string[], closed: 0 }
  network.listen({
    isKnown: (key) => key === knownKey,
    onWire(key, wire) {
      seen.keys.push(key)
      return { onBytes: (bytes) => wire.write(bytes), onClose: () => seen.closed++ }
    },
  })
  const address = await listen(t, (socket) => socket.once('data', () => network.accept(socket)))
  return { network, address, seen }
}

async function dial(network: TlsNetwork, address: string, key: string) {
  const state = { isOpen: false, received: '', reason: undefined as string | undefined }
  const wire = network.connect(address, key, {
    onOpen: () => (state.isOpen = true),
    onBytes: (bytes) => (state.received += bytes.toString()),
    onClose: (reason) => (state.reason = reason),
  })
  await until('it opens or fails', () => state.isOpen || state.reason !== undefined)
  return { wire, state }
}

test('nodes that know each other exchange encrypted bytes', async (t) => {
  const client = new TlsNetwork()
  const { network, address, seen } = await echoing(t, client.key)
  const captured: Buffer[] = []
  const relay = await listen(t, (socket) => {
    const upstream = connect(Number(address.split(':')[1]), '127.0.0.1')
    for (const side of [socket, upstream]) side.on('data', (bytes: Buffer) => captured.push(bytes))
    socket.pipe(upstream.on('error', () => undefined)).pipe(socket)
  })
  const { wire, state } = await dial(client, relay, network.key)
  const text = 'invoice '.repeat(20_000)
  wire.write(Buffer.from(text))
  await until('the echo', () => state.received === text)
  assert.deepEqual(seen.keys, [client.key])
  assert.ok(Buffer.concat(captured).length > 2 * text.length)
  assert.ok(!Buffer.concat(captured).includes('invoice'))
})

test('both sides notice when either closes', async (t) => {
  const client = new TlsNetwork()
  const { network, address, seen } = await echoing(t, client.key)
  for (const [i, closing] of [undefined, client].entries()) {
    const { wire, state } = await dial(client, address, network.key)
    await until('it is accepted', () => seen.keys.length > i)
    ;(closing ?? wire).close()
    await until('both notice', () => state.reason !== undefined && seen.closed > i)
  }
  assert.equal((await dial(client, address, network.key)).state.isOpen, false)

  const other = new TlsNetwork()
  const second = await echoing(t, other.key)
  const { state } = await dial(other, second.address, second.network.key)
  second.network.close()
  await until('the client notices', () => state.reason !== undefined)
})

test('a process that has not announced itself is refused', async (t) => {
  const known = new TlsNetwork()
  const { network, address, seen } = await echoing(t, known.key)
  const stranger = new TlsNetwork()
  assert.equal((await dial(stranger, address, network.key)).state.isOpen, false)
  // A public key alone is not enough.
  Object.assign(stranger, { key: known.key })
  assert.equal((await dial(stranger, address, network.key)).state.isOpen, false)
  assert.deepEqual(seen.keys, [])
})

test('nothing is sent to an address at which another process listens', async (t) => {
  const client = new TlsNetwork()
  const { key } = new TlsNetwork()
  const withCertificate = await listen(t, (socket) =>
    socket.once('data', () => {
      socket.write(NODE_ACCEPTED)
      const options = { isServer: true, cert: TEST_CERT, key: TEST_KEY }
      new TLSSocket(socket, options).on('error', () => undefined)
    }),
  )
  const ordinary = await listen(t, (socket) => socket.write('x'.repeat(100)))
  const cases = [
    [(await echoing(t, client.key)).address, /alert/],
    [withCertificate, /certificate/],
    [ordinary, /accepts no direct connections/],
    ['no port', /invalid address/],
  ] as const
  for (const [address, reason] of cases) {
    const { state } = await dial(client, address, key)
    assert.equal(state.isOpen, false)
    assert.match(state.reason!, reason)
  }
})

test('an invalid key in an announcement fails the connection', async (t) => {
  const client = new TlsNetwork()
  const { address } = await echoing(t, client.key)
  assert.match((await dial(client, address, 'short')).state.reason!, /invalid key/)
})

test('a node that stops listening still gets the responses to its own requests', async (t) => {
  const client = new TlsNetwork()
  const stopping = await echoing(t, client.key)
  const leader = await echoing(t, stopping.network.key)
  const incoming = await dial(client, stopping.address, stopping.network.key)
  const outgoing = await dial(stopping.network, leader.address, leader.network.key)
  outgoing.wire.write(Buffer.from('invoice'))
  stopping.network.stopListening()
  await until('the incoming connection closes', () => incoming.state.reason !== undefined)
  await until('the echo', () => outgoing.state.received === 'invoice')
  assert.equal(outgoing.state.reason, undefined)
})

test('a connection has 5 s to open', async (t) => {
  const address = await listen(t, (socket) => socket.resume())
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const destroy = t.mock.method(Socket.prototype, 'destroy')
  const reason = new Promise((resolve) => {
    const events = { onOpen: () => assert.fail('opened'), onBytes() {}, onClose: resolve }
    new TlsNetwork().connect(address, new TlsNetwork().key, events)
  })
  const before = destroy.mock.callCount()
  t.mock.timers.tick(4_999)
  assert.equal(destroy.mock.callCount(), before)
  t.mock.timers.tick(1)
  assert.equal(await reason, 'no response in 5 s')
})
