// Finds, cancels, promotes and reruns a message with job calls, and gives their answers the form of
// `Admin`'s results.

import type { FindCall } from '@tsq/protocol'

import { readAs } from '../../responses/fields.ts'
import { MESSAGE_ID } from '../../responses/messages.ts'
import { RERUN } from '../../responses/records.ts'
import { invalid } from '../arguments.ts'
import { AdminError } from '../error.ts'
import type { OnOneNode, Promotion, PublishId, Rerun } from '../job-types.ts'
import { type AnswerOfNode, askAboutJob, type CallOptions, jobResult } from '../one-job/ask.ts'
import { type CallById, explained, idOf, notFound } from '../one-job/errors.ts'
import { messageStatusOf } from '../one-job/status.ts'
import { incomplete, type Operation } from '../operation.ts'
import { describeFailures, given } from '../transport.ts'
import type {
  AdminResult,
  Cancellation,
  DryRunOptions,
  MessageStatus,
  TotalResult,
} from '../types.ts'

type Id = string | PublishId

interface InChannel {
  readonly channel?: string | undefined
}

/** An operation may begin again at another node, so the token of its change comes from outside it. */
interface Change extends OnOneNode {
  readonly token: string
}

export function findMessage(
  operation: Operation,
  topic: string,
  id: Id,
  { channel, maxBytes }: InChannel & { readonly maxBytes?: number | undefined },
): Promise<TotalResult<MessageStatus>> {
  const content = maxBytes === undefined ? {} : { max_bytes: maxBytes, headers: true }
  const call = { op: 'find', topic, channel, ...idIn(id), ...content } as const
  return ask(operation, call).then(
    (answer) => jobResult(answer, messageStatusOf(answer, channel)),
    orPartial<MessageStatus>({ stored: false, channels: [] }),
  )
}

export function cancel(
  operation: Operation,
  topic: string,
  id: Id,
  { dryRun, node, token }: DryRunOptions & Change,
): Promise<TotalResult<Cancellation>> {
  const call = { op: 'cancel', topic, ...idIn(id), dry_run: dryRun, token } as const
  return ask(operation, call, { preferred: node }).then(
    (answer) => {
      const { channels: cancelled, late = [] } = answer
      // A dead letter or a record outlasts its message.
      if (cancelled === undefined) throw notFound(call, answer)
      return jobResult(answer, { cancelled, late })
    },
    orPartial<Cancellation>({ cancelled: [], late: [] }),
  )
}

export async function promote(
  operation: Operation,
  topic: string,
  id: Id,
  { channel, node, token }: InChannel & Change,
): Promise<TotalResult<Promotion>> {
  const call = { op: 'promote', topic, channel, ...idIn(id), token } as const
  try {
    const answer = await ask(operation, call, { preferred: node })
    if (answer.outcome !== 'done' && answer.job?.stored !== true) throw notFound(call, answer)
    return jobResult(answer, { promoted: answer.channels ?? [] })
  } catch (error) {
    const refusal = error instanceof AdminError ? error.result?.failed[0] : undefined
    // A parent has no delay to end.
    if (refusal?.code !== 'WAITS_FOR_CHILDREN') return orPartial<Promotion>({ promoted: [] })(error)
    return jobResult({ node: refusal.node, warnings: [] }, { promoted: [] })
  }
}

/** The route follows the search, because only it can say that the message's publish id is pending. */
export async function rerun(
  lookup: Operation,
  topic: string,
  channel: string,
  id: string,
  { node: preferred }: OnOneNode,
): Promise<TotalResult<Rerun>> {
  const call = { op: 'find', topic, channel, ...idIn(id) } as const
  const { node, asked, scope } = await ask(lookup, call, { preferred, isForChange: true })
  const operation = lookup.nextStep()
  operation.absentCodes.add('MESSAGE_NOT_FOUND')
  const params = given({ topic, channel, id, cluster: scope === 'cluster' ? 'true' : undefined })
  const nodes = await operation.each([asked], async () => ({
    node,
    result: readAs(RERUN, await operation.post(asked, '/message/rerun', params)).result,
  }))
  const absence = `no nsqd has a record of message ${id} in channel ${channel}; if it is a dead letter, retry it instead`
  operation.expectSome(nodes, 'MESSAGE_NOT_FOUND', absence)
  if (nodes[0] === undefined) throw incomplete(operation.result([]))
  return { ...operation.result(nodes), result: nodes[0].result }
}

/** @throws {AdminError} `MESSAGE_NOT_FOUND` if no job has the id. */
async function ask(
  operation: Operation,
  call: CallById,
  options?: CallOptions,
): Promise<AnswerOfNode> {
  const answer = await search(operation, call, options)
  if (answer.outcome === 'absent') throw notFound(call, answer)
  return answer
}

/** Makes a call, and gives its errors the codes that `Admin` documents. */
export function search(
  operation: Operation,
  call: CallById,
  options?: CallOptions,
): Promise<AnswerOfNode> {
  const searchesPeers = operation.isWholeCluster || call.publish_id !== undefined
  return askAboutJob(operation, call, { ...options, searchesPeers }).catch((error: unknown) => {
    if (!(error instanceof AdminError) || !error.result?.failed.length) throw error
    const { failed } = error.result
    if (failed[0]!.code === 'IDS_NOT_TRACKED') invalid(failed[0]!.message, error.result)
    if (failed.every(({ code }) => code === 'INCOMPLETE'))
      throw cannotTell(idOf(call), error.result)
    throw explained(error, call)
  })
}

export function cannotTell(id: string, result: AdminResult): AdminError {
  const message = `cannot tell whether message ${id} exists: ${describeFailures(result.failed)}`
  return new AdminError('UNREACHABLE', message, result)
}

/** Turns the failure of a node into a result, since `allowPartial` decides whether that is an error. */
function orPartial<T>(nothing: T): (error: unknown) => TotalResult<T> {
  return (error) => {
    if (!(error instanceof AdminError) || error.code !== 'INCOMPLETE') throw error
    return { ...error.result!, nodes: [], ...nothing }
  }
}

function idIn(id: Id): Pick<FindCall, 'publish_id' | 'message_id'> {
  if (typeof id !== 'string') return { publish_id: id.publishId }
  if (!MESSAGE_ID.test(id)) invalid('id must be 16 hexadecimal digits')
  return { message_id: id }
}
