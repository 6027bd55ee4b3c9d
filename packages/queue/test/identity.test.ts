import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSecureContext } from 'node:tls'

import { identityOf } from '../src/connection/identity.ts'

const address = '127.0.0.1:4151'

test('connections with equal content are one, in any order of their fields', () => {
  assert.equal(
    identityOf({ address, authSecret: 's', tls: { ca: [Buffer.from('a')] } }),
    identityOf({ tls: { ca: [Buffer.from('a')], key: undefined }, authSecret: 's', address }),
  )
  const secureContext = createSecureContext()
  assert.equal(identityOf({ tls: { secureContext } }), identityOf({ tls: { secureContext } }))
})

test('any difference in the secret or in TLS keeps connections apart', () => {
  const logins = [
    {},
    { authSecret: 'a' },
    { authSecret: 'b' },
    { tcpAddress: 'a' },
    { tls: {} },
    { tls: { rejectUnauthorized: false } },
    { tls: { cert: Buffer.from('a') } },
    { tls: { cert: Buffer.from('b') } },
    { tls: { key: [{ pem: 'a', passphrase: 'a' }] } },
    { tls: { key: [{ pem: 'a', passphrase: 'b' }] } },
    { tls: { checkServerIdentity: () => undefined } },
    { tls: { checkServerIdentity: () => undefined } },
    { tls: { secureContext: createSecureContext() } },
    { tls: { secureContext: createSecureContext() } },
  ]
  const identities = new Set(logins.map((login) => identityOf({ address, ...login })))
  assert.equal(identities.size, logins.length)
})
