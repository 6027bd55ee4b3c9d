// Turns a reply that does not answer its call into an error.

import type { JobAnswer, JobRefusal, JobReply, JobUnknown } from '@tsq/protocol'

import { AdminError, type AdminErrorCode } from '../api/error.ts'
import { describeFailures, failureOf } from '../api/transport.ts'
import type { AdminResult, NodeFailure } from '../api/types.ts'
import { SourceError } from '../http/upstream-error.ts'

/** The refusals that change nothing and that no retry ends, each with the code that tells the caller so. */
const REFUSALS = new Map<string, AdminErrorCode>([
  ['IDS_NOT_TRACKED', 'NOT_SUPPORTED'],
  ['CHILDREN_NOT_SUPPORTED', 'NOT_SUPPORTED'],
  ['RESULTS_NOT_KEPT', 'NOT_SUPPORTED'],
  ['SCHEDULES_UNAVAILABLE', 'NOT_SUPPORTED'],
  ['ID_TAKEN', 'INVALID_ARGUMENT'],
  ['CHILDREN_CANCELLED', 'INVALID_ARGUMENT'],
  ['WAITS_FOR_CHILDREN', 'INVALID_ARGUMENT'],
])

export function isAnswer(reply: JobReply): reply is JobAnswer {
  return reply.outcome !== 'unknown' && reply.outcome !== 'refused'
}

export function failureIn(node: string, reply: JobUnknown | JobRefusal): NodeFailure {
  const { code, detail } = reply
  const message = detail ? `${code} ${detail}` : code
  const isDenied = reply.outcome === 'refused' && reply.status === 403
  // As from a route, a node's `INCOMPLETE` says that nothing was changed.
  const isInDoubt = reply.outcome === 'unknown' && code === 'INCOMPLETE' && reply.may_have_changed
  return {
    node,
    kind: 'nsqd',
    code: isInDoubt ? 'NOT_REPLICATED' : code,
    message,
    ...(isDenied && { isDenied }),
  }
}

/** For a request that has failed as a whole. Rethrows any other error. */
export function failureOfRequest(error: unknown): NodeFailure {
  if (error instanceof SourceError) return failureOf(error)
  throw error
}

export function resultOf(failed: readonly NodeFailure[]): AdminResult {
  return { ok: failed.length === 0, nodes: [], failed, absent: [], warnings: [] }
}

/** Whether the node lacks the topic or the channel. */
export function lacksQueue({ code }: NodeFailure): boolean {
  return code === 'TOPIC_NOT_FOUND' || code === 'CHANNEL_NOT_FOUND'
}

/** @param failed at least one. */
export function errorOf(failed: readonly NodeFailure[]): AdminError {
  const result = resultOf(failed)
  const invalid = failed.find(({ code }) => /^(?:INVALID|MSG)_/.test(code))
  if (invalid !== undefined) return new AdminError('INVALID_ARGUMENT', invalid.message, result)
  const message = describeFailures(failed)
  if (failed.every(lacksQueue)) {
    const hasTopic = failed.some(({ code }) => code === 'CHANNEL_NOT_FOUND')
    return new AdminError(hasTopic ? 'CHANNEL_NOT_FOUND' : 'TOPIC_NOT_FOUND', message, result)
  }
  const codes = new Set(failed.map(({ code }) => REFUSALS.get(code) ?? 'INCOMPLETE'))
  return new AdminError(codes.size === 1 ? [...codes][0]! : 'INCOMPLETE', message, result)
}
