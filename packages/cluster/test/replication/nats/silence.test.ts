import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'

import { connect } from '@nats-io/transport-node'

import { watchSilence } from '../../../src/replication/nats/silence.ts'

function watched(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const server = { inMsgs: 0, answers: true, silences: 0, close: () => {} }
  const connection = {
    stats: () => ({ inMsgs: server.inMsgs, inBytes: 0, outMsgs: 0, outBytes: 0 }),
    flush: () => new Promise<void>((resolve) => server.answers && resolve()),
    closed: () => new Promise<void>((resolve) => (server.close = resolve)),
  }
  watchSilence(connection, () => (server.silences += 1))
  const pass = async (ms: number, messages = 0) => {
    for (let atMs = 0; atMs < ms; atMs += 500) {
      server.inMsgs += messages
      await Promise.resolve()
      t.mock.timers.tick(500)
    }
  }
  return { server, pass }
}

test('a server is not silent while it answers pings, or while messages delay its pongs', async (t) => {
  const { server, pass } = watched(t)
  await pass(10_000)
  server.answers = false
  await pass(10_000, 1)
  assert.equal(server.silences, 0)
})

test('a frozen server is reported within three seconds, until the connection closes', async (t) => {
  const { server, pass } = watched(t)
  await pass(1_000, 1)
  server.answers = false
  await pass(2_000)
  assert.equal(server.silences, 0)
  await pass(500)
  assert.equal(server.silences, 1)
  await pass(2_000)
  server.close()
  await pass(10_000)
  assert.equal(server.silences, 2)
})

test('a server is not silent while one long message trickles in', async (t) => {
  let peer!: Socket
  const server = createServer((socket) => {
    peer = socket.on('error', () => undefined)
    socket.write('INFO {"version":"2.15.3","max_payload":1048576}\r\n')
    socket.once('data', () => socket.write('PONG\r\nMSG subject 1 1000000\r\n'))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const connection = await connect({ servers: `127.0.0.1:${port}`, reconnect: false })
  t.after(async () => {
    await connection.close()
    peer.destroy()
    server.close()
  })
  const { socket } = (connection as unknown as { protocol: { transport: { socket: Socket } } })
    .protocol.transport
  t.mock.timers.enable({ apis: ['setInterval'] })
  let silences = 0
  watchSilence(connection, () => (silences += 1))
  for (let atMs = 0; atMs < 5_000; atMs += 500) {
    peer.write('x')
    await once(socket, 'data')
    t.mock.timers.tick(500)
  }
  assert.equal(silences, 0)
  t.mock.timers.tick(2_500)
  assert.equal(silences, 1)
})
