import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { nkeys } from '@nats-io/transport-node'
import { authenticatorsFor, type LoginOptions, parseNatsAddress } from '@tsq/cluster/testing'
import { maskSecrets, withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { nsqdOptions, nsqdRules } from '../../src/index.ts'

function loginOf(options: Partial<LoginOptions>, url = 'nats://a'): unknown {
  return authenticatorsFor(parseNatsAddress(url)!, { credentials: '', ...options })[0]?.('nonce')
}

void test('any percent-encoded login in a URL is read, and is never shown', async () => {
  const word = fc.string({ unit: 'grapheme', minLength: 1 })
  await fc.assert(
    fc.property(word, word, (user, pass) => {
      const url = `tls://${encodeURIComponent(user)}:${encodeURIComponent(pass)}@[::1]:4223`
      assert.deepEqual(loginOf({}, url), { user, pass })
      assert.equal(parseNatsAddress(url)?.url, 'tls://[::1]:4223')
      assert.equal(maskSecrets(`nats://${user}:${pass}@a`), 'nats://xxx:xxx@a')
    }),
  )
  assert.deepEqual(loginOf({}, 'nats://t0ken@a'), { auth_token: 't0ken' })
  assert.equal(parseNatsAddress('nats://a:100%@a'), undefined)
})

void test('secret files may have a byte order mark and Windows line endings', () => {
  using folder = new TempFolder('login')
  const file = folder.at('secret')
  writeFileSync(file, '\uFEFFs3 cret\r\n')
  assert.deepEqual(loginOf({ user: 'tsq', passwordFile: file }), { user: 'tsq', pass: 's3 cret' })
  assert.deepEqual(loginOf({ tokenFile: file }), { auth_token: 's3 cret' })
  assert.throws(() => loginOf({ nkeyFile: file }), /--replicate-nkey-file - no valid user seed/)
  assert.throws(() => loginOf({ credentials: file }), /--replicate-credentials - no valid JWT/)
  const user = nkeys.createUser()
  writeFileSync(file, `${Buffer.from(user.getSeed()).toString()}\r\n${user.getPublicKey()}\r\n`)
  assert.equal((loginOf({ nkeyFile: file }) as { nkey: string }).nkey, user.getPublicKey())
  writeFileSync(file, '\n')
  assert.throws(() => loginOf({ tokenFile: file }), /the first line is empty/)
})

void test('incomplete and conflicting NATS options are refused', () => {
  const cases = [
    [{ replicateTo: '', replicateDomain: 'hub' }, /--replicate-domain needs --replicate-to/],
    [{ replicateUser: 'tsq' }, /--replicate-user and --replicate-password-file must be given/],
    [{ replicateTlsKey: 'key' }, /--replicate-tls-cert and --replicate-tls-key must be given/],
    [{ replicateTo: 'nats://t@a', replicateNkeyFile: 'f' }, /only one NATS login/],
    [{ replicateMaxBytes: 1_000 }, /at least 16MiB/],
  ] as const
  for (const [given, problem] of cases) {
    assert.throws(
      () => withDefaults(nsqdOptions, { replicateTo: 'nats://a', ...given }, nsqdRules),
      problem,
    )
  }
})
