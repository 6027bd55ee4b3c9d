import { bodyText, HttpError, HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'
import {
  CALLS_PATH,
  isObject,
  MAX_CALLS_PER_REQUEST,
  MAX_CHILDREN,
  MAX_SHARED_REQUEST_BYTES,
} from '@tsq/protocol'

import { andThen } from '../../jobs/eventually.ts'
import type { JobHost } from '../../jobs/host.ts'
import type { JobCalls } from '../../jobs/job-calls.ts'
import type { SharedReply } from '../../jobs/shared-request.ts'
import { DiscardWarnings, grantOf } from '../middleware/require-auth.ts'
import { hasTooManyValues } from '../publish/json-message.ts'
import { ESCAPE_FACTOR } from './replace-route.ts'

/** More than a call with the most children has, so that one with too many is told so. */
const MAX_VALUES = 8 * MAX_CHILDREN

/** `POST /calls`. */
export function callsRoute(host: JobHost, calls: JobCalls): Route {
  const warnings = new DiscardWarnings(host.logger)
  const { maxMsgSize, maxBodySize } = host.options
  return {
    method: 'POST',
    path: CALLS_PATH,
    quiet: true,
    maxBodyBytes:
      MAX_SHARED_REQUEST_BYTES +
      Math.min(Math.max(ESCAPE_FACTOR * maxMsgSize, maxBodySize), 2 * maxBodySize),
    handle: (request) => {
      if (request.url.length > CALLS_PATH.length + 1)
        throw new HttpError(400, 'UNSUPPORTED_ARG', {}, 'this route reads only its body')
      const grant = grantOf(request)
      const caller = grant && {
        grant,
        onManaged: (topic: string) => warnings.warn(grant, CALLS_PATH, topic),
      }
      return andThen(calls.answer(callsIn(request.body), caller), responseOf)
    },
  }
}

function responseOf(replies: readonly SharedReply[]): HttpReply {
  return new HttpReply({ contentType: JSON_TYPE, body: JSON.stringify({ replies }) })
}

/** @throws {HttpError} 400 */
function callsIn(body: Buffer): readonly unknown[] {
  const text = bodyText(body)
  let request: unknown
  try {
    const isPlausible =
      body.length <= MAX_SHARED_REQUEST_BYTES || !hasTooManyValues(text, MAX_VALUES)
    request = isPlausible ? JSON.parse(text) : undefined
  } catch {
    // Refused below.
  }
  const calls = isObject(request) && Object.keys(request).length === 1 && request['calls']
  if (Array.isArray(calls) && calls.length <= MAX_CALLS_PER_REQUEST) return calls
  const detail = `expected a JSON object whose only field, calls, lists up to ${MAX_CALLS_PER_REQUEST} calls`
  throw new HttpError(400, 'INVALID_BODY', {}, detail)
}
