import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHandshakeHint } from '../../src/replication/nats/servers/handshake-hint.ts'

test('a certificate is not blamed for a handshake that has timed out', () => {
  for (const [reason, elapsedMs, expected] of [
    ['write EPIPE', 20, /EPIPE; the server requires a valid client certificate/],
    ['write EPIPE', 2_500, /EPIPE; the TLS handshake took too long/],
    ['TLS: sslv3 alert bad certificate', 2_500, /requires a valid client certificate/],
    ['Authorization Violation', 20, /Violation$/],
  ] as const)
    assert.match(String(withHandshakeHint(new Error(reason), elapsedMs)), expected)
})
