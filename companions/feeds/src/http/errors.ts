// Errors in Stream's shape. Its Python client takes any JSON without `exception` for success.

import { HttpReply, type HttpRequest, JSON_TYPE } from '@tsq/daemon'

import { FAILURES, type Failure } from '../feed-error.ts'

interface Refusal {
  readonly failure: Failure
  readonly status: number
  readonly message: string
}

/** Stream's other products, by the paths that its clients use. */
const UNSUPPORTED: readonly (readonly [path: RegExp, feature: string])[] = [
  [/^\/api\/[^/]+\/files\b/, 'file uploads'],
  [/^\/api\/[^/]+\/images\b/, 'image uploads and processing'],
  [/^\/api\/[^/]+\/og\b/, 'Open Graph scraping'],
  [/^\/api\/[^/]+\/moderation\b/, 'moderation'],
  [/^\/api\/[^/]+\/audit_logs\b/, 'audit logs'],
  [/^(?:\/api\/[^/]+\/enrich)?\/personalization\//, 'personalization'],
  [/^\/analytics\//, 'analytics'],
  [/^\/faye\b/, 'realtime on this address; set --realtime-address and point fayeUrl at it'],
]

export const UNKNOWN_HOST = 'a browser may not use this server under that name; see --allowed-host'

export function errorReply({ failure, status, message }: Refusal, duration = '0.00ms'): HttpReply {
  const { code } = FAILURES[failure]
  const fields = { detail: message, status_code: status, code, exception: failure, duration }
  return new HttpReply({ status, contentType: JSON_TYPE, body: JSON.stringify(fields) })
}

/** Rewrites the errors that the HTTP server produces before a route runs. Other replies pass. */
export function inStreamShape(
  request: HttpRequest,
  reply: HttpReply,
  maxBodyBytes: number,
): HttpReply {
  const { status, body, headers } = reply
  if (status < 400 || typeof body !== 'string' || body.startsWith('{"detail"')) return reply
  const path = request.url.split('?', 1)[0]!
  if (path === '/ready') return reply
  const refusal = (failure: Failure, message: string): HttpReply =>
    errorReply({ failure, status, message }).with(headers)
  switch (status) {
    case 403:
      return refusal(
        'NotAllowedException',
        body.includes('UNKNOWN_HOST')
          ? UNKNOWN_HOST
          : 'cross-origin request refused; see --cors-origin',
      )
    case 404: {
      const feature = UNSUPPORTED.find(([pattern]) => pattern.test(path))?.[1]
      // The Python and Go clients do not escape a foreign id.
      const hint = /[?&]foreign_id=/.test(request.url)
        ? '; write "/" in a foreign id as %2F, or remove the activity by its id'
        : ''
      return refusal(
        'DoesNotExistException',
        feature === undefined
          ? `unknown path ${path}${hint}`
          : `tsq feeds does not support ${feature}`,
      )
    }
    case 405:
      return refusal('InputException', `${path} does not support ${request.method}`)
    case 413:
      return refusal('InputException', `body too large, the limit is ${maxBodyBytes} bytes`)
    default:
      return status < 500
        ? refusal('InputException', 'malformed request')
        : refusal('UnavailableException', 'internal error')
  }
}
