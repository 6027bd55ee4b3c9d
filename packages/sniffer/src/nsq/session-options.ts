import type { TlsSecrets } from './tls/key-log.ts'

export interface SessionOptions {
  /** Bodies longer than this are none: nsqd's own limits are 1 and 5 MiB. */
  readonly maxBodyBytes: number
  /**
   * How much of a body must be at hand. Bodies that come in one segment always are; the rest is copied, up to this many
   * bytes.
   */
  readonly keptBytes: number
  /** With these what is said inside of TLS can be read. */
  readonly secrets: TlsSecrets | undefined
  /** Connections with this client id are this program's own, and are left out of the account. */
  readonly ownClientId?: string | undefined
}

export const DEFAULT_SESSION_OPTIONS: SessionOptions = {
  maxBodyBytes: 64 * 1024 * 1024,
  keptBytes: 0,
  secrets: undefined,
}
