// Authentication and authorization of requests.

import { HttpError, type HttpRequest, isPassword } from '@tsq/daemon'

import type { Role, SessionResponse } from '../api.ts'
import type { NsqadminOptions } from '../options.ts'
import { LoginLimit } from './login-limit.ts'
import { isAtLeast } from './roles.ts'
import { type LoginSession, Sessions } from './sessions.ts'
import type { User } from './users.ts'

/** The user behind a request. */
export interface Identity {
  /** Empty for a user without a name. */
  readonly user: string
  /** Undefined for a user who has to log in first. */
  readonly role: Role | undefined
  readonly csrfToken: string
}

export const SESSION_COOKIE = 'nsqadmin_session'
/** Each login keeps a thread of the pool busy for some 50 ms. */
const MAX_LOGINS_AT_A_TIME = 4

type Options = Pick<
  NsqadminOptions,
  'adminUsers' | 'operatorUsers' | 'aclHttpHeader' | 'readOnly' | 'sessionLifetimeMs'
>

/**
 * Identifies users in one of three ways: not at all (everyone may do everything), by a header that a proxy sets, or
 * by its own login.
 */
export class Gatekeeper {
  readonly mode: SessionResponse['mode']
  readonly #options: Options
  readonly #users: ReadonlyMap<string, User>
  readonly #sessions: Sessions
  readonly #limit: LoginLimit
  #loginsNow = 0

  constructor(options: Options, users: readonly User[], now: () => number = Date.now) {
    this.#options = options
    this.#users = new Map(users.map((user) => [user.name, user]))
    this.#sessions = new Sessions(options.sessionLifetimeMs, now)
    this.#limit = new LoginLimit(now)
    const isByHeader = options.adminUsers.length + options.operatorUsers.length > 0
    this.mode = users.length > 0 ? 'login' : isByHeader ? 'header' : 'open'
  }

  get isReadOnly(): boolean {
    return this.#options.readOnly
  }

  get sessionCount(): number {
    return this.#sessions.count
  }

  identify(request: HttpRequest): Identity {
    if (this.mode === 'login') {
      const session = this.#sessionOf(request)
      if (session === undefined) return { user: '', role: undefined, csrfToken: '' }
      const { user, csrfToken } = session
      return { user: user.name, role: user.role, csrfToken }
    }
    const user = this.#headerOf(request)
    const role = this.mode === 'open' ? 'admin' : this.#roleByHeader(user)
    return { user, role, csrfToken: '' }
  }

  /** Checks a request that only reads. @throws {HttpError} 401 `LOGIN_REQUIRED`, 403 `FORBIDDEN` */
  mayRead(request: HttpRequest, needed: Role = 'viewer'): Identity {
    const identity = this.identify(request)
    if (identity.role === undefined) throw new HttpError(401, 'LOGIN_REQUIRED')
    if (!isAtLeast(identity.role, needed)) throw new HttpError(403, 'FORBIDDEN')
    return identity
  }

  /** Whether a stream that is already running may continue. After a logout it must end. */
  mayStillRead(request: HttpRequest, needed: Role = 'viewer'): boolean {
    return isAtLeast(this.identify(request).role, needed)
  }

  /**
   * Checks a request that changes something.
   *
   * @throws {HttpError} 401 `LOGIN_REQUIRED`; 403 `READ_ONLY`, `FORBIDDEN`, or with logins `BAD_CSRF_TOKEN`.
   */
  mayChange(request: HttpRequest, needed: Role): Identity {
    const identity = this.mayRead(request, needed)
    if (this.isReadOnly) throw new HttpError(403, 'READ_ONLY')
    this.#checkToken(request, identity)
    return identity
  }

  /**
   * Logs a user in. Returns the secret for the cookie.
   *
   * @throws {HttpError} 401 `BAD_LOGIN`, 404 if there are no logins, 429 `TOO_MANY_ATTEMPTS`
   */
  async logIn(request: HttpRequest, name: string, password: string): Promise<string> {
    if (this.mode !== 'login') throw new HttpError(404, 'NO_LOGIN')
    const { remoteAddress } = request
    if (this.#limit.waitMs(remoteAddress, name) > 0 || this.#loginsNow >= MAX_LOGINS_AT_A_TIME) {
      throw new HttpError(429, 'TOO_MANY_ATTEMPTS')
    }
    if (this.#limit.hasFailed(remoteAddress, name, password)) throw new HttpError(401, 'BAD_LOGIN')
    // An unknown name takes as long as a known one.
    const known = this.#users.get(name)
    const [firstUser] = this.#users.values()
    const { hash } = known ?? firstUser!
    this.#loginsNow += 1
    const isRight = await isPassword(password, hash).finally(() => (this.#loginsNow -= 1))
    if (known === undefined || !isRight) {
      this.#limit.failed(remoteAddress, name, password)
      throw new HttpError(401, 'BAD_LOGIN')
    }
    this.#limit.succeeded(remoteAddress, name)
    return this.#sessions.begin(known)
  }

  /** @throws {HttpError} 403 */
  logOut(request: HttpRequest): void {
    this.#checkToken(request, this.identify(request))
    const token = cookieIn(request)
    if (token !== undefined) this.#sessions.end(token)
  }

  #checkToken({ headers }: HttpRequest, { csrfToken }: Identity): void {
    if (csrfToken !== '' && headers['x-csrf-token'] !== csrfToken) {
      throw new HttpError(403, 'BAD_CSRF_TOKEN')
    }
  }

  #roleByHeader(user: string): Role {
    const { adminUsers, operatorUsers } = this.#options
    if (adminUsers.includes(user)) return 'admin'
    return operatorUsers.includes(user) ? 'operator' : 'viewer'
  }

  #headerOf({ headers }: HttpRequest): string {
    const value = headers[this.#options.aclHttpHeader.toLowerCase()]
    return (Array.isArray(value) ? value[0] : value) ?? ''
  }

  #sessionOf(request: HttpRequest): LoginSession | undefined {
    const token = cookieIn(request)
    return token === undefined ? undefined : this.#sessions.find(token)
  }
}

function cookieIn({ headers }: HttpRequest): string | undefined {
  for (const part of (headers.cookie ?? '').split(';')) {
    const [name, value] = part.trim().split('=')
    if (name === SESSION_COOKIE && value !== undefined && value !== '') return value
  }
  return undefined
}
