import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { makeCertificates, TEST_CERT } from '@tsq/testing'

import { certificateExpiries } from '../../src/tls/expiry.ts'

const files = makeCertificates()
/** Both expire in two days. */
const [cert, ca] = [readFileSync(files.cert), readFileSync(files.ca)]
const lasting = Buffer.from(TEST_CERT)

function expiring(nats: object, httpClient = {}): string[] {
  return certificateExpiries({ server: undefined, lookup: undefined, httpClient, nats }, Date.now())
    .filter((one) => one.expires_in_ms < 3 * 86_400_000)
    .map(({ flag }) => flag)
}

test('a chain expires with its first certificate to do so', () => {
  assert.deepEqual(expiring({ cert: lasting }), [])
  assert.deepEqual(expiring({ cert: Buffer.concat([lasting, ca]) }), ['replicate-tls-cert'])
})

test("of a bundle, the issuer of the node's certificate counts, or else the last to expire", () => {
  const bundle = Buffer.concat([lasting, ca])
  assert.deepEqual(expiring({ cert, ca: bundle }), [
    'replicate-tls-cert',
    'replicate-tls-root-ca-file',
  ])
  assert.deepEqual(expiring({ ca: bundle }), [])
})

test('roots that default to --tls-root-ca-file are reported under that flag', () => {
  assert.deepEqual(expiring({ ca }, { ca: Buffer.from(ca) }), ['tls-root-ca-file'])
})
