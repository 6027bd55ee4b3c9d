// Keeps a route from reporting success for a change that could not be saved.

import { HttpError } from '@tsq/daemon'
import { isFull } from '@tsq/protocol/system-errors'

import { MAX_SAVE_WAIT_MS, notSavedDetail, within } from '../../jobs/confirming.ts'
import { httpErrorOf } from '../jobs/adapting.ts'
import type { AdminHost } from '../params.ts'
import { responseTo } from './confirmation.ts'

/**
 * Responds with 503 if `work` is not saved in time. The change still takes effect, and becomes
 * durable once the disk accepts writes.
 *
 * @param failure returns the error of a failed write that `work` waits for, if there is one.
 */
export function withSaveTimeout<T>(
  { broker }: AdminHost,
  work: Promise<T>,
  failure?: () => Error | undefined,
): Promise<T> {
  return within(broker.clock, MAX_SAVE_WAIT_MS, 'NOT_SAVED', work, failure).catch(
    (error: unknown) => Promise.reject(httpErrorOf(responseTo(error))),
  )
}

/**
 * Responds with 503 if a change could not be written. A full disk is the exception, because an
 * operator frees space by creating, pausing, emptying and deleting. Those changes are saved once
 * there is room.
 *
 * @throws {HttpError}
 */
export function checkSaved(error: Error | undefined): void {
  if (error !== undefined && !isFull(error)) throw notSaved(error)
}

export function notSaved(error: Error): HttpError {
  return new HttpError(503, 'NOT_SAVED', {}, notSavedDetail(error))
}
