import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { test } from 'node:test'

import { connectOrClose } from '../../../../src/replication/nats/servers/connect.ts'

/** What the server sends before it falls silent, and the client's TLS options. */
const STALLS = {
  'the greeting': ['', null],
  'the greeting before TLS': ['', {}],
  'the TLS handshake': ['INFO {"tls_required":true}\r\n', {}],
  'a TLS handshake that comes first': ['', { handshakeFirst: true }],
  'the login': ['INFO {}\r\n', null],
} as const

for (const [step, [greeting, tls]] of Object.entries(STALLS)) {
  test(`a connection that stalls at ${step} is closed, and no other`, async (t) => {
    const server = createServer((socket) => {
      socket.on('error', () => undefined).on('close', () => server.emit('hangup'))
      socket.resume().write(greeting)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close())
    const { port } = server.address() as AddressInfo
    const hangup = once(server, 'hangup')
    const others: Socket[] = []
    const openOther = () => others.push(connect(port, '127.0.0.1').resume())
    t.after(() => others.forEach((socket) => socket.destroy()))

    setImmediate(openOther)
    const servers = `127.0.0.1:${port}`
    const attempt = connectOrClose({ servers, tls, timeout: 100, reconnect: false, resolve: false })
    openOther()
    setImmediate(openOther)
    await assert.rejects(attempt, /timeout/)
    await hangup
    assert.deepEqual(
      others.map(({ destroyed }) => destroyed),
      [false, false, false],
    )
  })
}
