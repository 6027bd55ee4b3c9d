// Whether a request has failed that succeeded in the recording. Two servers that fail alike agree,
// but have tested nothing.

import { isJsonObject } from '@tsq/daemon/json'

import { decodedBody } from '../../http/content.ts'
import { type Exchange, headerOf, hostOf, pathOf, readable } from '../../http/exchange.ts'
import type { Message } from '../../fields/editor.ts'
import { MASK } from '../../fields/redaction.ts'
import { pageOf, statusDifference } from '../compare/comparer.ts'
import type { Concealer } from '../compare/concealer.ts'
import { type Difference, difference, reported } from '../compare/difference.ts'
import { documentsIn } from '../compare/documents.ts'
import { locationDifferences } from '../compare/location.ts'
import type { Site } from '../compare/origins.ts'
import type { Reply } from '../send/reply.ts'

/** Ends the place of a difference from the recording that both servers have. */
export const SHARED = ' (baseline too)'
/** Errors are short, and parsing every large body once more would be slow. */
const MAX_ERROR_BYTES = 64 << 10

export interface Failure {
  readonly difference: Difference
  /** Whether the server lacks what was asked for, such as a row that is newer than the snapshot. */
  readonly isMissing: boolean
}

export function failureOf(
  { request, response }: Exchange,
  reply: Reply,
  site: Site,
  concealer: Concealer,
): Failure | undefined {
  if (response === undefined) return undefined
  const path = pathOf(request)
  const [one, other] = [response, reply].map(({ headers }) => headerOf(headers, 'location'))
  // Django's admin redirects to its index if a row does not exist.
  const leadsUp = other !== undefined && /^\/.+\/$/.test(other) && path.startsWith(other)
  const isMissing =
    reply.status === 404 ||
    reply.status === 410 ||
    (leadsUp && other !== path && pageOf(path) !== path)
  const failure = (found: Difference): Failure => ({ difference: reported(found), isMissing })
  if (reply.status !== response.status) {
    if (isHarmless(response.status, reply.status)) return undefined
    return failure(statusDifference(response.status, reply.status, SHARED))
  }
  if (one !== undefined && other !== undefined && one !== MASK) {
    const both = { prefix: site.prefix, hosts: [...site.hosts, hostOf(request)] }
    const isMoved = locationDifferences(one, other, path, both).some(({ name }) => name === '')
    const [before, after] = [one, other].map((url) => readable(concealer.url(url)))
    if (isMoved && pageOf(before!.replaceAll(MASK, '0')) !== pageOf(after!.replaceAll(MASK, '0')))
      return failure(difference(`header location${SHARED}`, before!, after!))
  }
  if (reply.status >= 300 || !hasError(reply) || hasError(response)) return undefined
  if (decodedBody(response)?.toString() === MASK) return undefined
  return failure(difference(`body (an error)${SHARED}`, '(no error)', '(an error)'))
}

/** Not if the request has failed, as has a form that is shown again instead of redirecting. */
function isHarmless(recorded: number, replayed: number): boolean {
  if (recorded >= 400) return replayed < 400 || recorded === 429 || recorded >= 500
  return [recorded, replayed].every((status) => status < 300 || status === 304)
}

/** GraphQL and JSON-RPC report an error with status 200. */
function hasError(message: Message): boolean {
  const body = message.body.length > MAX_ERROR_BYTES ? undefined : decodedBody(message)
  const [value] = (body && documentsIn(body, 'json')) ?? []
  if (!isJsonObject(value)) return false
  const { error, errors, ok, success } = value
  const hasErrors = Array.isArray(errors) && errors.length > 0
  return Boolean(error) || hasErrors || ok === false || success === false
}
