import { X509Certificate } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'

import type { NodeSnapshot } from '@tsq/admin/stats'
import { certificatesIn } from '@tsq/protocol/tls'

import type { Certificates } from './certificates.ts'

export type CertificateExpiries = NonNullable<NodeSnapshot['certificates']>

/** A reload replaces the buffer. */
const parsed = new WeakMap<Buffer, X509Certificate[]>()

/** The expiry of each certificate in use. Those differ from the files if a reload has failed. */
export function certificateExpiries(
  { server, httpClient, lookup, nats }: Certificates,
  wallMs: number,
): CertificateExpiries {
  const uses = [
    ['tls', server?.server.cert, httpClient.ca],
    ['lookupd-tls', lookup?.cert, lookup?.ca],
    ['replicate-tls', nats.cert, nats.ca],
  ] as const
  return uses.flatMap(([prefix, cert, ca]) => {
    const chain = parse(cert)
    const roots = parse(ca)
    const isInherited = prefix !== 'tls' && isDeepStrictEqual(ca, httpClient.ca)
    // A bundle may have expired roots that nothing uses.
    const issuers = roots.filter(({ subject }) => subject === chain.at(-1)?.issuer)
    const ends = {
      cert: Math.min(...chain.map(endOf)),
      'root-ca-file': isInherited
        ? Infinity
        : Math.max(...(issuers.length > 0 ? issuers : roots).map(endOf)),
    }
    return Object.entries(ends)
      .filter(([, ms]) => Number.isFinite(ms))
      .map(([name, ms]) => ({ flag: `${prefix}-${name}`, expires_in_ms: Math.round(ms - wallMs) }))
  })
}

function parse(pem: unknown): X509Certificate[] {
  if (!Buffer.isBuffer(pem)) return []
  if (!parsed.has(pem))
    parsed.set(
      pem,
      certificatesIn(pem.toString()).map((one) => new X509Certificate(one)),
    )
  return parsed.get(pem)!
}

function endOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo)
}
