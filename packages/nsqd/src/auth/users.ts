// Logins of the configured users.
//
// A password hash takes 50 ms in the thread pool, which the log's syncs need too. So one runs at a time, and a password
// is hashed only until it has been right once: after that, a keyed digest in memory decides.

import { createHmac, randomBytes } from 'node:crypto'

import type { Clock } from '@tsq/broker'
import { headerText, isPassword, type Logger, MAX_PASSWORD_BYTES } from '@tsq/daemon'
import { LRUCache } from 'lru-cache'

import type { AuthClient, Authenticator } from './authenticator.ts'
import type { Grant } from './grant.ts'
import { AuthRateLimiter } from './rate-limiter.ts'
import type { User } from './user-table.ts'

/** About 5 s of hashing, after which clients have given up. */
const MAX_QUEUED_HASHES = 100
const MAX_KNOWN_LOGINS = 10_000
const WRONG_PASSWORD = 'wrong password'

export interface UsersContext {
  readonly clock: Clock
  readonly logger: Logger
  /** Gets the secrets that are not a user's. */
  readonly fallback?: Authenticator | undefined
  readonly verify?: typeof isPassword
}

export class Users implements Authenticator {
  readonly clock: Clock
  readonly #context: UsersContext
  readonly #rateLimiter: AuthRateLimiter
  readonly #warningLimiter: AuthRateLimiter
  readonly #digestKey = randomBytes(32)
  #users: ReadonlyMap<string, User> = new Map()
  readonly #owners = new WeakMap<Grant, User>()
  /** The digest of the right password, by hash. */
  readonly #digests = new Map<string, string>()
  /** Logins that have succeeded from an address. They are exempt from its rate limit. */
  readonly #known = new LRUCache<string, true>({ max: MAX_KNOWN_LOGINS })
  /** Logins from an address whose password was wrong. A repeat is not a new guess, and does not count. */
  readonly #wrong = new LRUCache<string, true>({ max: MAX_KNOWN_LOGINS })
  /** Checks in progress, so that many connections of one client share an attempt. */
  readonly #pending = new Map<string, Promise<boolean>>()
  #lastHash: Promise<unknown> = Promise.resolve()
  #queuedHashes = 0

  constructor(users: ReadonlyMap<string, User>, context: UsersContext) {
    this.clock = context.clock
    this.#context = context
    this.#rateLimiter = new AuthRateLimiter(context.clock)
    this.#warningLimiter = new AuthRateLimiter(context.clock)
    this.replace(users)
  }

  get names(): string[] {
    return [...this.#users.keys()]
  }

  replace(users: ReadonlyMap<string, User>): void {
    this.#users = users
    const hashes = new Set<string>()
    for (const user of users.values()) {
      this.#owners.set(user.grant, user)
      hashes.add(user.hashText)
    }
    for (const hash of this.#digests.keys()) if (!hashes.has(hash)) this.#digests.delete(hash)
  }

  /** What the holder of a grant may do now. Undefined if its user is gone or has another password. */
  current(grant: Grant): Grant | undefined {
    const before = this.#owners.get(grant)
    if (before === undefined) return grant
    const now = this.#users.get(before.name)
    return now?.hashText === before.hashText ? now.grant : undefined
  }

  /** The secret is `name:password`, or the password alone with a Basic user name. */
  async authenticate(
    secret: Buffer,
    client: AuthClient,
    signal: AbortSignal,
  ): Promise<Grant | undefined> {
    const { fallback } = this.#context
    const logins = this.#loginsIn(headerText(secret), client.basicUser ?? '')
    for (const [user, password] of logins) {
      if (await this.#isRight(user, password, client.remoteIp)) return this.current(user.grant)
    }
    if (logins.length === 0 && fallback === undefined)
      this.#warn(
        client.remoteIp,
        `the secret from ${client.remoteIp} names no user; expected name:password`,
      )
    return fallback?.authenticate(secret, client, signal)
  }

  /** For failures that the limit on guesses does not count, and so does not keep from flooding the log. */
  #warn(address: string, text: string): void {
    if (this.#warningLimiter.begin(address))
      this.#context.logger.warn(`AUTH: ${text}`, { about: 'client' })
  }

  #loginsIn(secret: string, basicUser: string): (readonly [User, string])[] {
    const colon = secret.indexOf(':')
    const readings = [[basicUser, secret] as const]
    if (colon !== -1) readings.push([secret.slice(0, colon), secret.slice(colon + 1)])
    return readings.flatMap(([name, password]) => {
      const user = this.#users.get(name)
      return user === undefined || password.length > MAX_PASSWORD_BYTES
        ? []
        : [[user, password] as const]
    })
  }

  #isRight(user: User, password: string, address: string): boolean | Promise<boolean> {
    const hmac = createHmac('sha256', this.#digestKey).update(`${user.hashText} `)
    const digest = hmac.update(password.normalize()).digest('base64')
    const login = `${address} ${digest}`
    if (this.#known.get(login)) return true
    if (this.#wrong.get(login)) {
      this.#warn(address, `user ${user.name} from ${address}: ${WRONG_PASSWORD}`)
      return false
    }
    const pending = this.#pending.get(login)
    if (pending !== undefined) return pending
    const check = async (): Promise<boolean> => {
      const problem = await this.#compare(user, password, digest)
      if (problem === WRONG_PASSWORD) this.#wrong.set(login, true)
      if (problem === undefined) this.#known.set(login, true)
      else
        this.#context.logger.warn(`AUTH: user ${user.name} from ${address}: ${problem}`, {
          about: 'client',
        })
      return problem === undefined
    }
    const attempt = this.#rateLimiter.attempt(address, check).then((isRight) => {
      this.#pending.delete(login)
      return isRight === true
    })
    this.#pending.set(login, attempt)
    return attempt
  }

  /** Returns why the login fails, or undefined. */
  async #compare(user: User, password: string, digest: string): Promise<string | undefined> {
    const { verify = isPassword } = this.#context
    if (!this.#digests.has(user.hashText)) {
      if (this.#queuedHashes >= MAX_QUEUED_HASHES) return 'too many logins are waiting'
      this.#queuedHashes++
      const hash = async (): Promise<void> => {
        if (!this.#digests.has(user.hashText) && (await verify(password, user.hash)))
          this.#digests.set(user.hashText, digest)
      }
      const hashed = this.#lastHash.then(hash)
      this.#lastHash = hashed.catch(() => {})
      try {
        await hashed
      } catch (error) {
        return `cannot check the password: ${(error as Error).message}`
      } finally {
        this.#queuedHashes--
      }
    }
    // The digests have a secret key, so the time of this comparison reveals nothing.
    return this.#digests.get(user.hashText) === digest ? undefined : WRONG_PASSWORD
  }
}
