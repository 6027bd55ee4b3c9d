import { createHash } from 'node:crypto'
import { TLSSocket } from 'node:tls'

import { headerText, HttpError, type HttpRequest, NSQD_CHALLENGE } from '@tsq/daemon'
import { LRUCache } from 'lru-cache'

import { commonNameOf } from '../tls/names.ts'
import type { AuthClient, Authenticator } from './authenticator.ts'
import { adviceFor, type Grant, isOnChannel, type RoutePermission } from './grant.ts'
import { AuthRateLimiter } from './rate-limiter.ts'

/** The most recently used grants are kept. */
const MAX_GRANTS = 1_000
const MAX_REFUSED = 1_000

interface CachedGrant {
  readonly grant: Grant
  readonly expiresAt: number
}

/** Checks the secrets of HTTP requests, and caches each grant for its TTL. */
export class HttpAuth {
  readonly #authenticator: Authenticator
  readonly #rateLimiter: AuthRateLimiter
  readonly #httpsPort: () => number
  /** Grants by secret and client. An expired one stays until it is used again. */
  readonly #grants = new LRUCache<string, CachedGrant>({ max: MAX_GRANTS })
  /** The secrets whose last query failed, by the same keys. */
  readonly #refused = new LRUCache<string, true>({ max: MAX_REFUSED })
  /** Queries in progress, so that concurrent requests with the same secret share one. */
  readonly #pending = new Map<string, Promise<Grant>>()

  /** @param httpsPort returns 0 if there is none. */
  constructor(authenticator: Authenticator, httpsPort = () => 0) {
    this.#httpsPort = httpsPort
    this.#authenticator = authenticator
    this.#rateLimiter = new AuthRateLimiter(authenticator.clock)
  }

  /**
   * Returns synchronously if the grant is cached, otherwise a promise for the decision.
   *
   * @param needed undefined if any valid secret will do.
   * @param onPermitted called if the request is permitted.
   * @throws {HttpError} 401 `AUTH_FIRST` or `AUTH_FAILED`, 403 `UNAUTHORIZED`, 429 `TOO_MANY_ATTEMPTS`
   */
  check(
    request: HttpRequest,
    needed: RoutePermission | undefined,
    onPermitted?: (grant: Grant) => void,
  ): void | Promise<void> {
    const credentials = credentialsIn(request.headers.authorization ?? '')
    if (credentials === undefined) throw unauthorized('AUTH_FIRST', this.#httpsPort())
    const { secret, basicUser } = credentials
    const client = clientOf(request, basicUser)
    const key = keyOf(secret, client)
    const cached = this.#grants.get(key)
    if (cached !== undefined && this.#authenticator.clock.now() < cached.expiresAt) {
      checkPermission(cached.grant, request, needed)
      onPermitted?.(cached.grant)
      return undefined
    }
    return this.#query(key, secret, client).then((grant) => {
      checkPermission(grant, request, needed)
      return onPermitted?.(grant)
    })
  }

  #query(key: string, secret: Buffer, client: AuthClient): Promise<Grant> {
    return this.#pending.getOrInsertComputed(key, () =>
      this.#authenticate(key, secret, client).finally(() => this.#pending.delete(key)),
    )
  }

  async #authenticate(key: string, secret: Buffer, client: AuthClient): Promise<Grant> {
    // A secret that was valid before is exempt from the rate limit of its address.
    const wasValid = this.#grants.delete(key)
    let grant: Grant | undefined
    const check = async (): Promise<boolean> => {
      grant = await this.#authenticator.authenticate(secret, client, new AbortController().signal)
      const isValid = grant?.isEmpty === false
      if (isValid) this.#refused.delete(key)
      else this.#refused.set(key, true)
      return isValid
    }
    // Repeating a refused secret is not a new guess, so it must not use up the attempts of its
    // address, which may be a proxy's. It may have become valid, so it is checked under a limit of its own.
    const source = this.#refused.get(key) ? key : client.remoteIp
    const isLimited = (await this.#rateLimiter.attempt(source, check)) === undefined
    if (isLimited && !wasValid) throw new HttpError(429, 'TOO_MANY_ATTEMPTS')
    if (isLimited) await check()
    if (grant === undefined) throw unauthorized('AUTH_FAILED')
    if (grant.isEmpty) throw new HttpError(403, 'UNAUTHORIZED')
    this.#grants.set(key, { grant, expiresAt: this.#authenticator.clock.now() + grant.ttlMs })
    return grant
  }
}

/** The secret of `Bearer <secret>`, or the password and user name of `Basic`. */
function credentialsIn(authorization: string): { secret: Buffer; basicUser: string } | undefined {
  const [, scheme = '', value = ''] = /^(bearer|basic) +(.+)$/i.exec(authorization) ?? []
  // Node reads headers as Latin-1; a secret is bytes.
  if (scheme.toLowerCase() === 'bearer')
    return { secret: Buffer.from(value, 'latin1'), basicUser: '' }
  const login = Buffer.from(value, 'base64')
  const colon = login.indexOf(':')
  if (colon === -1 || colon === login.length - 1) return undefined
  return { secret: login.subarray(colon + 1), basicUser: headerText(login.subarray(0, colon)) }
}

function clientOf({ raw, remoteAddress }: HttpRequest, basicUser: string): AuthClient {
  const { socket } = raw
  const isTls = socket instanceof TLSSocket
  return {
    remoteIp: remoteAddress,
    isTls,
    commonName: isTls ? commonNameOf(socket) : '',
    basicUser,
  }
}

/** Includes the client, since the servers may answer differently for another one. */
function keyOf(secret: Buffer, { remoteIp, isTls, commonName, basicUser }: AuthClient): string {
  const hash = createHash('sha256').update(JSON.stringify([remoteIp, isTls, commonName, basicUser]))
  return hash.update(secret).digest('base64')
}

/** @throws {HttpError} 403 `UNAUTHORIZED` */
function checkPermission(grant: Grant, { query }: HttpRequest, needed?: RoutePermission): void {
  if (needed === 'operate') {
    if (grant.mayOperate) return
    throw new HttpError(403, 'UNAUTHORIZED', {}, 'this needs the permission "operate"')
  }
  const topic = query.get('topic')
  // The handler refuses a request without a topic.
  if (needed === undefined || topic === undefined) return
  const channel = isOnChannel(needed) ? (query.get('channel') ?? '') : ''
  if (grant.allows(needed, topic, channel)) return
  throw new HttpError(403, 'UNAUTHORIZED', {}, adviceFor(needed, topic, channel))
}

/** A client with TLS sends its secret only to the HTTPS port. It cannot look that up, since `/info` needs the secret too. */
function unauthorized(code: 'AUTH_FIRST' | 'AUTH_FAILED', httpsPort = 0): HttpError {
  const challenge = httpsPort > 0 ? `${NSQD_CHALLENGE}, https_port=${httpsPort}` : NSQD_CHALLENGE
  return new HttpError(401, code, { 'WWW-Authenticate': challenge })
}
