// Who may do what, by tokens as Stream's clients make them: JWTs signed with the secret of an application (HS256).

import { subtle, type webcrypto } from 'node:crypto'

import type { HttpRequest } from '@tsq/daemon'
import { JOSEError, JWTExpired } from 'jose/errors'
import { jwtVerify } from 'jose/jwt/verify'

import { addedAt, MAX_POSTED, wasThere } from '../activity/place.ts'
import { FeedError } from '../feed-error.ts'
import { type FeedId, userOf } from '../feed-id.ts'
import { postedPlaces, within } from '../store/keys.ts'
import type { StoreReads } from '../store/store.ts'

/** What a request wants to do. */
export interface Need {
  readonly resource: 'feed' | 'follower' | 'activities' | 'feed_targets'
  readonly action: 'read' | 'mark' | 'write' | 'delete'
  /** Undefined where it is about no single feed. */
  readonly feed?: FeedId | undefined
}

/** Secrets by API key; without any, nobody is asked for a token. */
export type Secrets = ReadonlyMap<string, string>

/** Reads `key:secret` lines. */
export function parseSecrets(text: string): Secrets {
  const lines = text.split('\n').map((line) => line.trim())
  const pairs = lines
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line, at) => {
      const [, key, secret] = /^([^:\s]+):(\S+)$/.exec(line) ?? []
      if (key === undefined || secret === undefined) {
        throw new Error(`entry ${at + 1} is not of the form key:secret`)
      }
      return [key, secret] as const
    })
  return new Map(pairs)
}

/**
 * @returns the user's id if it is a user's token.
 * @throws {FeedError} when the request's token doesn't allow it
 */
export async function checkAccess(
  request: HttpRequest,
  secrets: Secrets,
  need: Need,
): Promise<string | undefined> {
  if (secrets.size === 0) return undefined
  const secret = secrets.get(request.query.get('api_key') ?? '')
  if (secret === undefined) throw new FeedError('ApiKeyException', 'api_key is missing or unknown')
  const claims = await claimsOf(request.headers.authorization ?? '', secret)
  if (!allows(claims, need)) {
    const about = need.feed === undefined ? 'this' : need.feed
    throw new FeedError(
      'NotAllowedException',
      `the token does not allow to ${need.action} ${about}`,
    )
  }
  return userIn(claims)
}

/**
 * An activity is the same in all feeds, and anybody can read its foreign id and time. So a user may only name those that were added to
 * their own feeds and to no others.
 *
 * @throws {FeedError} `NotAllowedException`
 */
export async function checkOwner(
  store: StoreReads,
  user: string | undefined,
  id: string,
): Promise<void> {
  if (user === undefined) return
  const prefix = postedPlaces(id)
  const places = await store.range(within(prefix, MAX_POSTED))
  const there = places.filter(([, place]) => addedAt(place) !== undefined)
  // What was just removed may be added again before its text is gone.
  const homes = there.length > 0 ? there : places.filter(([, place]) => wasThere(place))
  const isOwn = homes.every(([key]) => userOf(key.slice(prefix.length) as FeedId) === user)
  if (isOwn && homes.length > 0 && places.length < MAX_POSTED) return
  throw new FeedError(
    'NotAllowedException',
    `this foreign_id and time belong to activity ${id}, which ${user} may not change`,
  )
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
  return resource === undefined && typeof user === 'string' ? user : undefined
}

function allows(claims: Record<string, unknown>, { resource, action, feed }: Need): boolean {
  const user = userIn(claims)
  if (user !== undefined) {
    // A user reads all feeds, and writes to those of his own.
    return action === 'read' || (feed !== undefined && userOf(feed) === user)
  }
  // Stream's clients mark with the token that they read with.
  const claimed = action === 'mark' ? 'read' : action
  return (
    includes(claims['resource'], resource) &&
    includes(claims['action'], claimed) &&
    includes(claims['feed_id'], feed?.replace(':', ''))
  )
}

/** Whether a claim, `*` or a list with commas, has the value. */
function includes(claim: unknown, value: string | undefined): boolean {
  if (typeof claim !== 'string') return false
  const items = claim.split(',')
  return items.includes('*') || (value !== undefined && items.includes(value))
}
