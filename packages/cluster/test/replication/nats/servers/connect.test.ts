// nsqd tries a stalled server again and again, so it relies on the library to close the socket of each attempt.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'

import { connect } from '@nats-io/transport-node'

/** What the server sends before it falls silent, and the client's TLS options. */
const STALLS = {
  'the greeting': ['', null],
  'the greeting before TLS': ['', {}],
  'the TLS handshake': ['INFO {"tls_required":true}\r\n', {}],
  'a TLS handshake that comes first': ['', { handshakeFirst: true }],
  'the login': ['INFO {"version":"2.15.3"}\r\n', null],
} as const

for (const [step, [greeting, tls]] of Object.entries(STALLS)) {
  test(`a connection that stalls at ${step} is closed`, async (t) => {
    const server = createServer((socket) => {
      socket.on('error', () => undefined).on('close', () => server.emit('hangup'))
      socket.resume().write(greeting)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close())
    const { port } = server.address() as AddressInfo
    const hangup = once(server, 'hangup')

    const servers = `127.0.0.1:${port}`
    const attempt = connect({ servers, tls, timeout: 100, reconnect: false, resolve: false })
    await assert.rejects(attempt, /timeout/)
    await hangup
  })
}
