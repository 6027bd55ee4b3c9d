import type { SecureContextOptions } from 'node:tls'

import { loadClientTls } from '@tsq/daemon'

import type { NsqdOptions } from '../options/options.ts'

/** The minimum version for outgoing connections, which carry secrets, even if clients may use older ones. */
const MIN_CLIENT_VERSION = 'TLSv1.2'

/**
 * The TLS settings for HTTPS requests to auth servers and nsqlookupds.
 *
 * @throws {StartupError} when the roots can't be read.
 */
export function loadHttpClientTls({
  tlsRootCaFile,
  tlsMinVersion,
}: NsqdOptions): SecureContextOptions {
  return {
    ...loadClientTls({ rootCa: { flag: 'tls-root-ca-file', file: tlsRootCaFile } }),
    minVersion: tlsMinVersion === 'tls1.3' ? 'TLSv1.3' : MIN_CLIENT_VERSION,
  }
}

/**
 * The TLS settings for NATS.
 *
 * @throws {StartupError} when a file can't be read or is invalid.
 */
export function loadNatsTls(options: NsqdOptions): SecureContextOptions {
  return {
    ...loadHttpClientTls(options),
    ...loadClientTls({
      rootCa: { flag: 'replicate-tls-root-ca-file', file: options.replicateTlsRootCaFile },
      cert: { flag: 'replicate-tls-cert', file: options.replicateTlsCert },
      key: { flag: 'replicate-tls-key', file: options.replicateTlsKey },
    }),
  }
}
