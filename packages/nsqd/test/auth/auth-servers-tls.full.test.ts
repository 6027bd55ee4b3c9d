// Auth servers over HTTPS, with certificates of a private authority.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { suite, test, type TestContext } from 'node:test'
import type { TlsOptions } from 'node:tls'

import type { NsqdOptions } from '../../src/options/options.ts'
import { Client, makeCertificates } from '@tsq/testing'
import { FakeAuthServer } from '../support/fake-auth-server.ts'
import { runNsqd } from '../support/nsqd.ts'

const certificates = makeCertificates()

/** Sends AUTH to an nsqd with these options and returns the response. `tls` configures the auth server. */
async function authResponse(
  t: TestContext,
  options: Partial<NsqdOptions>,
  tls: TlsOptions = {},
): Promise<string> {
  const { cert, key } = certificates
  await using server = await FakeAuthServer.start({
    cert: readFileSync(cert),
    key: readFileSync(key),
    ...tls,
  })
  const authHttpAddresses = [`https://${server.address}/auth`]
  const nsqd = await runNsqd(t, { authHttpAddresses, ...options })
  using client = await Client.open(nsqd.tcpAddress)
  client.send('AUTH\n', Buffer.from([0, 0, 0, 1]), 's')
  const response = await client.response()
  return response
}

void suite('an auth server over HTTPS', () => {
  const trusting = { tlsRootCaFile: certificates.ca }
  const ALLOWED = /^\{"identity":"bob"/
  const REFUSED = 'E_AUTH_FAILED AUTH failed'

  void test('is trusted if --tls-root-ca-file signed its certificate', async (t) => {
    assert.match(await authResponse(t, trusting), ALLOWED)
  })

  void test('is not trusted by default', async (t) => {
    assert.equal(await authResponse(t, {}), REFUSED)
  })

  void test('is not trusted if --tls-root-ca-file has another authority', async (t) => {
    assert.equal(await authResponse(t, { tlsRootCaFile: certificates.strangerCert }), REFUSED)
  })

  void test('must support --tls-min-version', async (t) => {
    const old: TlsOptions = { maxVersion: 'TLSv1.2' }
    assert.match(await authResponse(t, { ...trusting, tlsMinVersion: 'tls1.2' }, old), ALLOWED)
    assert.equal(await authResponse(t, { ...trusting, tlsMinVersion: 'tls1.3' }, old), REFUSED)
    assert.match(await authResponse(t, { ...trusting, tlsMinVersion: 'tls1.3' }), ALLOWED)
  })
})
