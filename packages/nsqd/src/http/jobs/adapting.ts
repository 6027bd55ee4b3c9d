// What the routes for single messages share: they read their parameters, call an operation of
// `jobs/`, and format its result.

import type { Broker, KeptId, Topic } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'
import type { HttpErrorCode } from '@tsq/daemon/error-codes'
import type { ChannelName } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'
import { recordsSince } from '../../jobs/operations/ended.ts'
import { checkKnowsIds } from '../../jobs/operations/message-ids.ts'
import { missingArg } from '../spec/parameter.ts'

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

/** The message that a request names. @throws {HttpError} 400 */
export function targetOf(
  topic: Topic,
  id: string | undefined,
  publishId: string | undefined,
): KeptId {
  if (publishId === undefined) {
    if (id === undefined) throw missingArg('id')
    return { messageId: id }
  }
  if (id !== undefined) refuse('give either id or publish_id')
  try {
    checkKnowsIds(topic)
  } catch (error) {
    refuse((error as CallError).detail)
  }
  return { publishId }
}

function refuse(detail: string | undefined): never {
  throw new HttpError(400, 'INVALID_ARG_PUBLISH_ID', {}, detail)
}

/** The error for an unknown message. It says how far back each channel's records go. */
export function notFound(
  broker: Broker,
  topic: Topic,
  channels: readonly ChannelName[],
): HttpError {
  const details = channels.flatMap((channel) => {
    const sinceMs = recordsSince(broker, topic, channel)
    if (sinceMs === undefined) return []
    return `the records of channel ${channel} go back to ${new Date(sinceMs).toISOString()}`
  })
  return new HttpError(404, 'MESSAGE_NOT_FOUND', {}, details.join(', and ') || undefined)
}
