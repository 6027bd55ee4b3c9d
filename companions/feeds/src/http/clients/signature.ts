// Stream's PHP client signs its batch requests with an HTTP signature (draft-cavage-http-signatures), not a token:
//
//   Authorization: Signature keyId="…",algorithm="hmac-sha256",headers="(request-target) date",signature="…"

import { createHmac, timingSafeEqual } from 'node:crypto'

import type { HttpRequest } from '@tsq/daemon'

import { describe } from '../../activity/activity.ts'
import { FeedError } from '../../feed-error.ts'

const SCHEME = /^Signature /i
const ALGORITHM = 'hmac-sha256'
const SIGNED_HEADERS = '(request-target) date'
/** The body is not signed, so this is how long an intercepted request can be repeated with another. */
const MAX_SKEW_SECONDS = 300

type SignedRequest = Pick<HttpRequest, 'method' | 'url' | 'headers'>

export function isSigned({ headers }: SignedRequest): boolean {
  return SCHEME.test(headers.authorization ?? '')
}

/** @throws {FeedError} `AuthenticationFailed` */
export function verifySignature(
  { method, url, headers: { authorization = '', date = '' } }: SignedRequest,
  apiKey: string,
  secret: string,
  nowMs: number,
): void {
  const fields = new Map(
    [...authorization.matchAll(/\b(\w+)="([^"]*)"/g)].map(([, name, value]) => [name, value]),
  )
  if (fields.get('algorithm') !== ALGORITHM || fields.get('headers') !== SIGNED_HEADERS) {
    fail(`expected algorithm="${ALGORITHM}" and headers="${SIGNED_HEADERS}"`)
  }
  if (fields.get('keyId') !== apiKey) fail('keyId differs from api_key')
  const expected = createHmac('sha256', secret)
    .update(`(request-target): ${method.toLowerCase()} ${url}\ndate: ${date}`)
    .digest()
  const given = Buffer.from(fields.get('signature') ?? '', 'base64')
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) {
    fail('the secret is wrong, or a proxy changed the path, the query or the Date header')
  }
  // A date that does not parse gives NaN, which fails this test too.
  if (!(Math.abs(Date.parse(date) - nowMs) <= MAX_SKEW_SECONDS * 1_000)) {
    const now = new Date(nowMs).toUTCString()
    fail(`the Date header ${describe(date)} must be within ${MAX_SKEW_SECONDS} s of ${now}`)
  }
}

function fail(reason: string): never {
  throw new FeedError('AuthenticationFailed', `invalid signature: ${reason}`)
}
