import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { hashPassword, HttpClient, withDefaults } from '@tsq/daemon'
import { gossipKeyFile, makeCertificates } from '@tsq/testing'

import { nsqdOptions, nsqdRules } from '../../src/index.ts'
import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const SECRET = 'ann:correct horse'
const users = [{ name: 'ann', password_hash: await hashPassword('correct horse') }]
const TIMEOUTS = { connectTimeoutMs: 20_000, requestTimeoutMs: 20_000 }

test('users imply --http-auth, and an auth server does not', () => {
  for (const [given, expected] of [
    [{}, false],
    [{ authHttpAddresses: ['auth:80'] }, false],
    [{ users }, true],
    [{ usersFile: 'users.toml' }, true],
    [{ users, httpAuth: false }, false],
  ] as const)
    assert.equal(withDefaults(nsqdOptions, given).httpAuth, expected, Object.keys(given).join())
})

function problemsOf(given: object): string {
  return nsqdRules(withDefaults(nsqdOptions, { gossipAddress: '127.0.0.1:0', ...given })).join()
}

test('a node that restricts access does not gossip without a key', () => {
  assert.equal(problemsOf({}), '')
  for (const given of [
    { users },
    { users, httpAuth: false },
    { usersFile: 'users.toml' },
    { authHttpAddresses: ['auth:8080'] },
    { tlsClientAuthPolicy: 'require-verify' },
  ]) {
    assert.match(problemsOf(given), /--gossip-address needs --gossip-key-file/)
    assert.equal(problemsOf({ ...given, gossipKeyFile: 'gossip.key' }), '')
  }
})

test('with users, only the probes need no secret', async (t) => {
  const { httpAddress } = await runNsqd(t, {
    users,
    gossipAddress: '127.0.0.1:0',
    gossipKeyFile: gossipKeyFile(),
  })
  for (const target of ['/ping', '/live', '/ready', '/delivering'])
    assert.equal((await call(httpAddress, 'GET', target)).status, 200, target)
  for (const target of ['/info', '/stats', '/metrics', '/nodes', '/lookup?topic=t'])
    assert.equal((await call(httpAddress, 'GET', target)).status, 401, target)
  for (const target of ['/pub?topic=t', '/topic/delete?topic=t', '/topic/tombstone?topic=t&node=n'])
    assert.equal((await call(httpAddress, 'POST', target, 'x')).status, 401, target)
})

test('a client with TLS sends its secret only over HTTPS', async (t) => {
  const certificates = makeCertificates()
  const tls = { ca: readFileSync(certificates.ca) }
  const client = new HttpClient({ ...TIMEOUTS, tls, nsqdSecret: SECRET })
  t.after(() => client.close())
  const stats = (address: string) =>
    client.request(new URL(`http://${address}/stats`), { method: 'GET' })

  const plain = await runNsqd(t, { users })
  const logins = t.mock.method(plain.access.authenticator!, 'authenticate')
  await assert.rejects(stats(plain.httpAddress), /asks for the secret over plain HTTP/)
  assert.equal(logins.mock.callCount(), 0)

  // It serves both, and names its HTTPS port when it asks for the secret.
  const both = await runNsqd(t, {
    users,
    tlsCert: certificates.cert,
    tlsKey: certificates.key,
    httpsAddress: '127.0.0.1:0',
  })
  const secured = t.mock.method(both.access.authenticator!, 'authenticate')
  for (let i = 0; i < 2; i++) assert.equal((await stats(both.httpAddress)).status, 200)
  assert.deepEqual(
    secured.mock.calls.map((one) => one.arguments[1].isTls),
    [true],
  )
})
