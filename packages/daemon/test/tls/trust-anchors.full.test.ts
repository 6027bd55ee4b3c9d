import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync } from 'node:fs'
import { createServer } from 'node:https'
import { test } from 'node:test'
import type { TLSSocket } from 'node:tls'

import { type Certificates, makeCertificates } from '@tsq/testing'

import { HttpClient } from '../../src/http/client/client.ts'
import { formatListenAddress, listen } from '../../src/net/listen-address.ts'
import { withDefaults } from '../../src/options/table.ts'
import { tlsOptions } from '../../src/tls/options.ts'
import { loadClientTls, loadTls } from '../../src/tls/settings.ts'

const issued = makeCertificates('intermediate')
const system = makeCertificates('intermediate')
mkdirSync(`${system.ca}.d`)
copyFileSync(system.ca, `${system.ca}.d/company.pem`)
process.env['SSL_CERT_DIR'] = `${system.ca}.d`

/** Returns the server's verdict on the client. Both sides trust `caFile`. */
async function request(ofServer: Certificates, ofClient: Certificates, caFile: string) {
  const settings = loadTls(
    withDefaults(tlsOptions, {
      tlsCert: ofServer.cert,
      tlsKey: ofServer.key,
      tlsRootCaFile: caFile,
      tlsClientAuthPolicy: 'require-verify',
    }),
  )!
  const server = createServer(settings.server, ({ socket }, response) =>
    response.end(settings.clientProblem(socket as TLSSocket) ?? 'OK'),
  )
  const url = new URL(`https://${formatListenAddress(await listen(server, '127.0.0.1:0'))}`)
  const tls = loadClientTls({
    rootCa: { flag: 'ca', file: caFile },
    cert: { flag: 'cert', file: ofClient.clientCert },
    key: { flag: 'key', file: ofClient.clientKey },
  })
  const client = new HttpClient({ connectTimeoutMs: 30_000, requestTimeoutMs: 30_000, tls })
  try {
    return (await client.request(url, { method: 'GET' })).text
  } finally {
    server.close()
  }
}

const stranger = { ...issued, clientCert: issued.strangerCert, clientKey: issued.strangerKey }

test('a CA file with only the issuing intermediate is enough for server and client', async () => {
  assert.equal(await request(issued, issued, issued.ca), 'OK')
  assert.match(await request(issued, stranger, issued.ca), /failed to verify client/)
})

test('the system trust store is used without a CA file, and only then', async () => {
  assert.equal(await request(system, system, ''), 'OK')
  assert.match(await request(system, stranger, ''), /failed to verify client/)
  await assert.rejects(request(issued, system, ''), /certificate/)
  await assert.rejects(request(system, issued, issued.ca), /certificate/)
})
