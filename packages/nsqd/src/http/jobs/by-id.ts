// `/message`, `/message/cancel` and `/message/promote`. Each turns its request into a job call, and the
// answer into its response, whichever nodes are asked.

import type { ResponseBody } from '@tsq/admin/responses'
import { HttpError, HttpReply, type HttpRequest, JSON_TYPE } from '@tsq/daemon'
import type { CancelCall, FindCall, JobAnswer, PromoteCall } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'
import type { Eventually } from '../../jobs/eventually.ts'
import { visibleTo } from '../../jobs/permissions.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { paramsOf } from '../params.ts'
import { withHeadersJson } from '../peek-routes.ts'
import { missingArg } from '../spec/parameter.ts'
import { notFound } from './adapting.ts'
import { messageStatusOf } from './message-status.ts'

interface Answered {
  readonly answer: JobAnswer
  /** With `cluster=true`, the fields that say which node has answered, and for which others. */
  readonly marks?: Pick<ResponseBody<'Cancelled'>, 'node' | 'scope' | 'missing'>
}

/** @throws {CallError} if the call is refused, or its outcome is not known. */
export type Ask<Call> = (call: Call) => Eventually<Answered>

const finding = paramsOf('GET /message')
const cancelling = paramsOf('POST /message/cancel')
const promoting = paramsOf('POST /message/promote')

export async function findMessage(request: HttpRequest, ask: Ask<FindCall>): Promise<HttpReply> {
  const call = {
    op: 'find',
    topic: finding.topic(request),
    channel: finding.channel(request),
    max_bytes: finding.max_bytes(request),
    headers: true,
    ...idOf(finding.id(request), finding.publish_id(request)),
  } as const
  const { answer, marks } = await answered(call, ask)
  if (answer.job === undefined) throw notFound(call.channel, answer)
  const grant = grantOf(request)
  const status = messageStatusOf(call, grant ? visibleTo(grant, call, answer) : answer)
  return new HttpReply({ contentType: JSON_TYPE, body: withHeadersJson({ ...status, ...marks }) })
}

export async function cancelMessage(
  request: HttpRequest,
  ask: Ask<CancelCall>,
): Promise<ResponseBody<'Cancelled'>> {
  const call = {
    op: 'cancel',
    topic: cancelling.topic(request),
    dry_run: cancelling.dry_run(request),
    ...idOf(cancelling.id(request), cancelling.publish_id(request)),
  } as const
  const { answer, marks } = await answered(call, ask)
  const { channels: cancelled, late = [] } = answer
  // A dead letter or a record outlasts its message.
  if (cancelled === undefined) throw new HttpError(404, 'MESSAGE_NOT_FOUND')
  return { cancelled, late, ...marks }
}

export async function promoteMessage(
  request: HttpRequest,
  ask: Ask<PromoteCall>,
): Promise<ResponseBody<'Promoted'>> {
  const call = {
    op: 'promote',
    topic: promoting.topic(request),
    channel: promoting.channel(request),
    ...idOf(promoting.id(request), promoting.publish_id(request)),
  } as const
  try {
    const { answer, marks } = await answered(call, ask)
    if (answer.outcome !== 'done' && answer.job?.stored !== true)
      throw new HttpError(404, 'MESSAGE_NOT_FOUND')
    return { promoted: answer.channels ?? [], ...marks }
  } catch (error) {
    // A parent has no delay to end.
    if (error instanceof CallError && error.code === 'WAITS_FOR_CHILDREN') return { promoted: [] }
    throw error
  }
}

/** @throws {HttpError} 400 unless exactly one id is given. */
function idOf(
  messageId: string | undefined,
  publishId: string | undefined,
): Pick<FindCall, 'id' | 'message_id'> {
  if (messageId === undefined && publishId === undefined) throw missingArg('id')
  if (messageId !== undefined && publishId !== undefined)
    throw invalidPublishId('give either id or publish_id')
  return { id: publishId, message_id: messageId }
}

async function answered<Call>(call: Call, ask: Ask<Call>): Promise<Answered> {
  try {
    return await ask(call)
  } catch (error) {
    const knowsNoIds = error instanceof CallError && error.code === 'IDS_NOT_TRACKED'
    throw knowsNoIds ? invalidPublishId(error.detail) : error
  }
}

function invalidPublishId(detail: string | undefined): HttpError {
  return new HttpError(400, 'INVALID_ARG_PUBLISH_ID', {}, detail)
}
