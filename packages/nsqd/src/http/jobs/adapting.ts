// What the routes for single messages share: they read their parameters, call an operation of
// `jobs/`, and format its result.

import { HttpError, type Route } from '@tsq/daemon'
import type { HttpErrorCode } from '@tsq/daemon/error-codes'
import type { JobAnswer } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'

/** Turns the errors of the operations into responses. */
export function adapted(route: Route): Route {
  return {
    ...route,
    handle: async (request) => {
      try {
        return await route.handle(request)
      } catch (error) {
        throw httpErrorOf(error)
      }
    },
  }
}

export function httpErrorOf(error: unknown): unknown {
  if (!(error instanceof CallError)) return error
  const { status, code, detail } = error
  if (code === 'INVALID_HEADER') return new HttpError(status, `${code} ${detail}`)
  return new HttpError(status, code as HttpErrorCode, {}, detail)
}

/** The error for an unknown message. It says that a filter has skipped the message, or how far back the records go. */
export function notFound(
  channel: string | undefined,
  { filtered, records_since: sinceMs }: Pick<JobAnswer, 'filtered' | 'records_since'>,
): HttpError {
  let detail: string | undefined
  if (filtered === true) {
    detail =
      channel === undefined
        ? "no channel's filter has accepted it"
        : `the filter of channel ${channel} has not accepted it`
  } else if (sinceMs !== undefined) {
    const records = channel === undefined ? 'the records' : `the records of channel ${channel}`
    detail = `${records} go back to ${new Date(sinceMs).toISOString()}`
  }
  return new HttpError(404, 'MESSAGE_NOT_FOUND', {}, detail)
}
