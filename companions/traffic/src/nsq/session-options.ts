import type { TlsSecrets } from './tls/key-log.ts'

export interface SessionOptions {
  /** A larger size is treated as a loss of framing. nsqd's default limits are 1 and 5 MiB. */
  readonly maxBodyBytes: number
  /** How many bytes of a body to keep if it spans segments. A body in one segment is always available in full. */
  readonly keptBytes: number
  /** Secrets for decrypting TLS. */
  readonly secrets: TlsSecrets | undefined
  /** Connections with this client id are this program's own, and are left out of the account. */
  readonly ownClientId?: string | undefined
}

export const DEFAULT_SESSION_OPTIONS: SessionOptions = {
  maxBodyBytes: 64 * 1024 * 1024,
  keptBytes: 0,
  secrets: undefined,
}
