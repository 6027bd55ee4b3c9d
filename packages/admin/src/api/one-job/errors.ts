// Words the errors of a call about one job, from the facts in nsqd's answer.

import type {
  CancelCall,
  ChildrenCall,
  EndedJobCall,
  FindCall,
  JobAnswer,
  PromoteCall,
} from '@tsq/protocol'

import { MESSAGE_ID } from '../../responses/messages.ts'
import { AdminError } from '../error.ts'
import { isoOf } from './status.ts'

export type CallById = FindCall | CancelCall | PromoteCall | EndedJobCall | ChildrenCall

const UNKNOWN_PUBLISH_ID =
  'it was cancelled or never published, or dedupe_for has passed (with track_ids, an id is kept while its message is pending)'

/** Rewords the errors that concern the call's id. A topic that keeps no publish ids has no such job. */
export function explained(error: AdminError, call: CallById): AdminError {
  const { code, result } = error
  const id = idOf(call)
  if (code === 'UNREACHABLE' && result?.departed !== undefined)
    return new AdminError(
      code,
      `cannot tell whether message ${id} exists: ${result.departed.warning}`,
      result,
    )
  if (code !== 'NOT_SUPPORTED' || result?.failed[0]?.code !== 'IDS_NOT_TRACKED') return error
  const text = `no nsqd knows message ${id}: topic ${call.topic} has no such message id, and other ids need dedupe_by=id`
  return new AdminError('MESSAGE_NOT_FOUND', text, {
    ...result,
    ok: true,
    failed: [],
    absent: result.failed,
  })
}

export function notFound(call: CallById, answer: JobAnswer): AdminError {
  return new AdminError('MESSAGE_NOT_FOUND', absenceOf(call, answer))
}

function absenceOf(call: CallById, { filtered, records_since: sinceMs }: JobAnswer): string {
  const { op, channel } = call
  const id = idOf(call)
  if (filtered === true) {
    return channel === undefined
      ? `message ${id} is stored, but no channel's filter has accepted it`
      : `message ${id} is stored, but the filter of channel ${channel} has not accepted it`
  }
  if (mayBeMessageId(call) && (op === 'cancel' || op === 'promote'))
    return `no nsqd has message ${id}`
  const unknown = `no nsqd knows message ${id}`
  const since = isoOf(sinceMs)
  if (since !== undefined) {
    const records = channel === undefined ? 'the records' : `the records of channel ${channel}`
    return `${unknown}: it was never published, or has no record; ${records} go back to ${since}`
  }
  return mayBeMessageId(call)
    ? `${unknown}: the id is of another topic, or nsqd has forgotten it`
    : `${unknown}: ${UNKNOWN_PUBLISH_ID}`
}

/**
 * Throws if several nodes know a message id. Nodes with the same `--node-id`, which is the default
 * on one host, give the same ids to different messages.
 */
export function refuseAmbiguous(id: string, found: readonly { readonly node: string }[]): void {
  if (found.length < 2) return
  const nodes = found.map(({ node }) => node).join(', ')
  const advice = 'address one nsqd directly, and give each its own --node-id'
  throw new AdminError('AMBIGUOUS_ID', `id ${id} matches a message on each of ${nodes}: ${advice}`)
}

export function mayBeMessageId(call: CallById): boolean {
  return call.publish_id === undefined && MESSAGE_ID.test(idOf(call))
}

export function idOf(call: Pick<CallById, 'id' | 'message_id' | 'publish_id'>): string {
  return call.id ?? call.message_id ?? call.publish_id ?? ''
}
