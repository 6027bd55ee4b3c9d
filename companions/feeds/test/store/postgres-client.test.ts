import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { createServer as createTlsServer } from 'node:tls'

import { formatListenAddress, listen } from '@tsq/daemon'
import { makeCertificates } from '@tsq/testing'

import { PostgresStore } from '../../src/store/postgres.ts'

test('PostgreSQL is verified against an intermediate CA or the system trust store', async (t) => {
  const { cert, key, ca, strangerCert } = makeCertificates('intermediate')
  process.env['SSL_CERT_FILE'] = ca
  // Accepts the SSLRequest, and answers the startup message with an ErrorResponse.
  const secure = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) }, (socket) => {
    socket.on('error', () => {}).once('data', () => socket.end('E\0\0\0\u000eMtrusted\0\0'))
  })
  const server = createServer((socket) => {
    socket.once('data', () => socket.write('S', () => secure.emit('connection', socket)))
  })
  t.after(() => server.close())
  const url = `postgres://u@${formatListenAddress(await listen(server, '127.0.0.1:0'))}/d?sslmode=verify-full`
  await assert.rejects(PostgresStore.open(url), /: trusted$/)
  await assert.rejects(PostgresStore.open(`${url}&sslrootcert=${ca}`), /: trusted$/)
  await assert.rejects(PostgresStore.open(`${url}&sslrootcert=${strangerCert}`), /certificate/)
})
