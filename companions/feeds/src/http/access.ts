// Authentication and authorization. Tokens are those of Stream's clients: JWTs signed with an application's secret (HS256).

import { subtle, type webcrypto } from 'node:crypto'

import { type HttpRequest, type Logger, readSecretFile, StartupError } from '@tsq/daemon'
import { JOSEError, JWTExpired } from 'jose/errors'
import { jwtVerify } from 'jose/jwt/verify'

import { describe } from '../activity/activity.ts'
import { addedAt, MAX_POSTED, wasAddedAndRemoved } from '../activity/membership.ts'
import { FeedError, forbid } from '../feed-error.ts'
import { type FeedId, userOf } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import { postedMemberships, within } from '../store/keys.ts'
import type { StoreReads } from '../store/store.ts'
import { isSigned, verifySignature } from './clients/signature.ts'

/** The permission that a request needs. */
export interface RequiredPermission {
  readonly resource:
    | 'feed'
    | 'follower'
    | 'activities'
    | 'feed_targets'
    | 'users'
    | 'collections'
    | 'reactions'
    | 'data_privacy'
  readonly action: 'read' | 'mark' | 'write' | 'delete'
  /** Undefined if the request is not about a single feed. */
  readonly feed?: FeedId | undefined
  readonly isServerOnly?: boolean
}

export type Claims = Readonly<Record<string, unknown>>

/** What a request may do if it is signed with the secret, or if no secrets are configured. */
const UNRESTRICTED: Claims = { resource: '*', action: '*', feed_id: '*' }

/** Secrets by API key. If there are none, no token is required. */
export type Secrets = ReadonlyMap<string, string>

/** @throws {StartupError} */
export function loadSecrets(file: string, logger: Logger): Secrets {
  if (file === '') return new Map()
  try {
    const secrets = parseSecrets(readSecretFile(file), logger)
    if (secrets.size === 0) throw new Error('it contains no secret')
    return secrets
  } catch (error) {
    throw new StartupError(`cannot use --api-secret-file: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

/** Reads `key:secret` lines. */
function parseSecrets(text: string, logger: Logger): Secrets {
  const secrets = new Map<string, string>()
  for (const [at, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue
    const [, key, secret] = /^([^:\s]+):(\S+)$/.exec(line.trim()) ?? []
    if (key === undefined || secret === undefined) {
      throw new Error(`line ${at + 1} is not of the form key:secret`)
    }
    if (secrets.has(key)) {
      logger.warn(
        `ACCESS: line ${at + 1} of --api-secret-file replaces the earlier secret of the key ${key}`,
      )
    }
    secrets.set(key, secret)
  }
  return secrets
}

/** @throws {FeedError} `ApiKeyException`, `AuthenticationFailed` */
export async function authenticate(
  secrets: Secrets,
  apiKey: string | undefined,
  token: string,
): Promise<Claims> {
  if (secrets.size === 0) return UNRESTRICTED
  return claimsOf(token, secretOf(secrets, apiKey))
}

/**
 * Accepts a token or an HTTP signature.
 *
 * @throws {FeedError} `ApiKeyException`, `AuthenticationFailed`
 */
export async function authenticateRequest(
  secrets: Secrets,
  apiKey: string | undefined,
  request: HttpRequest,
): Promise<Claims> {
  if (secrets.size === 0 || !isSigned(request)) {
    return authenticate(secrets, apiKey, request.headers.authorization ?? '')
  }
  verifySignature(request, apiKey ?? '', secretOf(secrets, apiKey), Date.now())
  return UNRESTRICTED
}

function secretOf(secrets: Secrets, apiKey = ''): string {
  const secret = secrets.get(apiKey)
  if (secret === undefined) throw new FeedError('ApiKeyException', 'api_key is missing or unknown')
  return secret
}

/**
 * @returns the user's id if it is a user's token.
 * @throws {FeedError} `NotAllowedException`
 */
export function authorize(
  claims: Claims,
  permission: RequiredPermission,
  groups: Groups,
): string | undefined {
  if (allows(claims, permission, groups)) return userIn(claims)
  const { action, resource, feed } = permission
  const subject = resource === 'follower' ? 'follows' : resource
  const about =
    feed === undefined ? subject : resource === 'feed' ? feed : `the ${subject} of ${feed}`
  return forbid(`the token has no permission to ${action} ${about}`)
}

/** A user posts only as `SU:id`, `id`, or that id with another prefix, such as `user:id`. */
export function checkActor(user: string | undefined, actor: string): void {
  if (user === undefined || actor === user || actor.replace(/^\w+:/, '') === user) return
  forbid(`the token of ${user} cannot post as ${describe(actor)}; use the actor SU:${user}`)
}

/** Checks the feeds in `to` or `target_feeds`. */
export function checkTargets(
  groups: Groups,
  user: string | undefined,
  feeds: readonly FeedId[],
): void {
  if (user === undefined) return
  const refused = feeds.find((feed) => !groups.allows(user, 'target', feed))
  if (refused !== undefined)
    forbid(
      `the token has no permission to send activities to ${refused}; see permissions.target of its group`,
    )
}

/**
 * All feeds share one copy of an activity, and its foreign id and time are public. A user may therefore change only
 * activities that were added to that user's feeds and to no others.
 *
 * @throws {FeedError} `NotAllowedException`
 */
export async function checkOwner(
  store: StoreReads,
  user: string | undefined,
  id: string,
): Promise<void> {
  if (user === undefined) return
  const prefix = postedMemberships(id)
  const memberships = await store.range(within(prefix, MAX_POSTED))
  const current = memberships.filter(([, membership]) => addedAt(membership) !== undefined)
  // A removed activity may be added again before its content is deleted.
  const sources =
    current.length > 0
      ? current
      : memberships.filter(([, membership]) => wasAddedAndRemoved(membership))
  const isOwn = sources.every(([key]) => userOf(key.slice(prefix.length) as FeedId) === user)
  if (isOwn && sources.length > 0 && memberships.length < MAX_POSTED) return
  forbid(`this foreign_id and time belong to activity ${id}, which ${user} may not change`)
}

async function claimsOf(token: string, secret: string): Promise<Record<string, unknown>> {
  try {
    const jwt = token.replace(/^Bearer /i, '')
    return (await jwtVerify(jwt, await keyOf(secret), { algorithms: ['HS256'] })).payload
  } catch (error) {
    if (!(error instanceof JOSEError)) throw error
    const reason =
      error instanceof JWTExpired ? 'the token has expired' : `invalid token: ${error.message}`
    throw new FeedError('AuthenticationFailed', reason)
  }
}

/** One key per configured secret, so that a request does not pay for importing it. */
const keys = new Map<string, Promise<webcrypto.CryptoKey>>()

function keyOf(secret: string): Promise<webcrypto.CryptoKey> {
  const key =
    keys.get(secret) ??
    subtle.importKey('raw', Buffer.from(secret), { name: 'HMAC', hash: 'SHA-256' }, false, [
      'verify',
    ])
  keys.set(secret, key)
  return key
}

function userIn({ resource, user_id: user }: Record<string, unknown>): string | undefined {
  // Python's `create_user_token(42)` leaves the id a number.
  const isUser = typeof user === 'string' || Number.isSafeInteger(user)
  return resource === undefined && isUser ? String(user) : undefined
}

function userMay(user: string, permission: RequiredPermission, groups: Groups): boolean {
  const { resource, action, feed, isServerOnly = false } = permission
  if (isServerOnly) return false
  // The routes of users, collections and reactions check ownership themselves.
  if (feed === undefined) return true
  const isOwner = userOf(feed) === user
  if (resource === 'follower') {
    return action === 'read' ? groups.allows(user, 'list_follows', feed) : isOwner
  }
  if (resource === 'feed_targets') {
    return groups.mode === 'open' && isOwner && groups.allows(user, 'add', feed)
  }
  if (action === 'write') return groups.allows(user, 'add', feed)
  if (action === 'delete') return groups.allows(user, 'remove', feed)
  return groups.allows(user, 'read', feed) && (action === 'read' || isOwner)
}

export function allows(claims: Claims, permission: RequiredPermission, groups: Groups): boolean {
  const user = userIn(claims)
  if (user !== undefined) return userMay(user, permission, groups)
  const { resource, action, feed } = permission
  // Stream's clients mark with the token that they read with.
  const claimed = action === 'mark' ? 'read' : action
  return (
    includes(claims['resource'], resource) &&
    includes(claims['action'], claimed) &&
    includes(claims['feed_id'], feed?.replace(':', ''))
  )
}

/** Whether a claim, which is `*` or a comma-separated list, includes the value. */
function includes(claim: unknown, value: string | undefined): boolean {
  if (typeof claim !== 'string') return false
  const items = claim.split(',')
  return items.includes('*') || (value !== undefined && items.includes(value))
}
