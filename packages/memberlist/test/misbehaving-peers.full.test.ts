import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { connect, type Socket } from 'node:net'
import { test } from 'node:test'

import { Random, until } from '@tsq/testing'

import { start } from './support/start.ts'
import { all } from './support/vectors.ts'

const SLOW_CONNECTIONS = 200

void test('slow connections time out, and others are served meanwhile', async (t) => {
  const list = await start(t, { tcpTimeoutMs: 3_000 })
  const { port } = list.self
  const sockets: Socket[] = []
  let closed = 0
  for (let i = 0; i < SLOW_CONNECTIONS; i++) {
    const socket = connect({ host: '127.0.0.1', port })
    socket.on('error', () => {})
    socket.on('close', () => closed++)
    sockets.push(socket)
  }
  t.after(() => sockets.forEach((socket) => socket.destroy()))
  const trickle = setInterval(() => {
    for (const socket of sockets) if (socket.writable) socket.write(Buffer.of(6))
  }, 200)
  t.after(() => clearInterval(trickle))
  const friend = await start(t, { tcpTimeoutMs: 20_000 })
  await friend.join([list.address])
  await until('all were closed', () => closed === SLOW_CONNECTIONS)
  assert.equal(list.members().length, 2)
})

void test('inbound connections are limited to 256', async (t) => {
  const list = await start(t, { tcpTimeoutMs: 60_000 })
  let closed = 0
  const sockets = Array.from({ length: 300 }, () => {
    const socket = connect({ host: '127.0.0.1', port: list.self.port })
    return socket.on('error', () => {}).on('close', () => closed++)
  })
  t.after(() => sockets.forEach((socket) => socket.destroy()))
  await until('the others were closed', () => closed === 300 - 256)
})

void test('invalid packets are counted, cause one warning, and change nothing', async (t) => {
  const list = await start(t, { label: 'ours' })
  const warnings: string[] = []
  list.on('warn', (text, code) => warnings.push(`${code} ${text}`))
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  const random = new Random(1)
  const packets = [...Object.values(all), ...Array.from({ length: 100 }, () => random.bytes(50))]
  for (const packet of packets) socket.send(packet, list.self.port, '127.0.0.1')
  await until('all were rejected', () => list.stats().rejected === packets.length)
  assert.equal(list.members().length, 1)
  assert.deepEqual(warnings, [warnings[0]])
  assert.match(warnings[0]!, /^BAD_PACKET 127\.0\.0\.1: /)
})
