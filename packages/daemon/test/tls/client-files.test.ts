import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import tls from 'node:tls'

import { makeCertificates } from '@tsq/testing'

import { loadClientTls } from '../../src/tls/settings.ts'

test('a TLS context, which loads the root certificates, is made only if a file is given', (t) => {
  const { ca } = makeCertificates()
  const contexts = t.mock.method(tls, 'createSecureContext').mock
  syncBuiltinESMExports()
  t.after(() => {
    contexts.restore()
    syncBuiltinESMExports()
  })

  assert.deepEqual(loadClientTls({ rootCa: { flag: 'ca', file: '' } }), {})
  assert.equal(contexts.callCount(), 0)
  loadClientTls({ rootCa: { flag: 'ca', file: ca } })
  assert.equal(contexts.callCount(), 1)
})
