import { reasonOf } from '../api.ts'

/** How long a NATS server waits for a TLS handshake by default. */
const SERVER_TIMEOUT_MS = 2_000

/**
 * Explains why a server that verifies its clients has hung up. One that refuses a certificate does so
 * at once, and the reset often overtakes its TLS alert. One that has timed out sends the same reset, but later.
 */
export function withHandshakeHint(cause: unknown, elapsedMs: number): unknown {
  const reason = reasonOf(cause)
  const hasAlert = /^TLS: .*alert/.test(reason)
  if (!hasAlert && !/ECONNRESET|EPIPE|closed/.test(reason)) return cause
  const hint =
    hasAlert || elapsedMs < SERVER_TIMEOUT_MS
      ? 'the server requires a valid client certificate: check --replicate-tls-cert'
      : 'the TLS handshake took too long: check the load of both machines'
  return new Error(`${reason}; ${hint}`, { cause })
}
