import type { Clock } from '@tsq/broker'
import { goJson, type HttpClient, type Logger, maskSecrets } from '@tsq/daemon'

import { authUrl } from './auth-url.ts'
import type { AuthClient, Authenticator } from './authenticator.ts'
import { Grant } from './grant.ts'

/** A longer secret is refused. It would not fit into a URL, and building one would take long. */
const MAX_SECRET_BYTES = 16 * 1024
/** Without further queries, an outage is reported for this long. */
const OUTAGE_KEPT_MS = 60_000

/** A status of 400 to 499, with which a working server turns a client away. */
class Denied extends Error {}

export interface AuthServersOptions {
  /** Each is `host:port` or a URL. */
  readonly addresses: readonly string[]
  readonly method: 'GET' | 'POST'
  readonly client: HttpClient
  readonly clock: Clock
  readonly logger: Logger
  readonly random?: () => number
}

/** The auth servers, which decide what clients may do. */
export class AuthServers implements Authenticator {
  readonly clock: Clock
  readonly #options: AuthServersOptions
  #failedMs = -Infinity

  constructor(options: AuthServersOptions) {
    this.clock = options.clock
    this.#options = options
  }

  /** Whether the last query was recent, and no server could decide it. */
  get isUnavailable(): boolean {
    return this.clock.now() - this.#failedMs < OUTAGE_KEPT_MS
  }

  /** Queries the servers in turn, starting at a random one, until one gives a valid response. Undefined if none does. */
  async authenticate(
    secret: Buffer,
    client: AuthClient,
    signal: AbortSignal,
  ): Promise<Grant | undefined> {
    const { addresses, random = Math.random, logger } = this.#options
    if (secret.length > MAX_SECRET_BYTES) {
      logger.warn(`secret too long (${secret.length} bytes)`, { about: 'client' })
      return undefined
    }
    const first = Math.floor(random() * addresses.length)
    let isDenied = false
    for (let i = 0; i < addresses.length && !signal.aborted; i++) {
      const address = addresses[(first + i) % addresses.length]!
      try {
        const grant = await this.#queryOne(address, secret, client, signal)
        this.#failedMs = -Infinity
        return grant
      } catch (error) {
        isDenied ||= error instanceof Denied
        if (!signal.aborted) {
          logger.error(`auth server ${maskSecrets(address)} failed`, { err: error, about: 'auth' })
        }
      }
    }
    if (!signal.aborted) this.#failedMs = isDenied ? -Infinity : this.clock.now()
    return undefined
  }

  async #queryOne(
    address: string,
    secret: Buffer,
    { remoteIp, isTls, commonName }: AuthClient,
    signal: AbortSignal,
  ): Promise<Grant> {
    const url = authUrl(address)
    if (url === undefined) throw new Error('invalid address: expected host:port or a URL')
    const { method, client } = this.#options
    let body: { body?: string } = {}
    if (method === 'GET') {
      const own = url.search === '' ? '' : `${url.search.slice(1)}&`
      url.search =
        `${own}common_name=${queryEscape(Buffer.from(commonName))}&remote_ip=${queryEscape(Buffer.from(remoteIp))}` +
        `&secret=${queryEscape(secret)}&tls=${isTls}`
    } else {
      body = {
        body: goJson({
          common_name: [commonName],
          remote_ip: [remoteIp],
          secret: [secret.toString()],
          tls: [String(isTls)],
        }),
      }
    }
    const { status, text } = await client.request(url, { method, signal, ...body })
    // The error omits the response body, which may contain the secret.
    if (status >= 400 && status < 500) throw new Denied(`HTTP status ${status}`)
    if (status !== 200) throw new Error(`HTTP status ${status}`)
    return new Grant(text)
  }
}

/** Like Go's `url.QueryEscape`: byte by byte, since a secret need not be UTF-8. */
function queryEscape(bytes: Buffer): string {
  let text = ''
  for (const byte of bytes) {
    const char = String.fromCharCode(byte)
    if (/[A-Za-z0-9_.~-]/.test(char)) text += char
    else if (char === ' ') text += '+'
    else text += `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
  }
  return text
}
