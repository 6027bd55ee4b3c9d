import {
  findKept,
  hasLostChildren,
  recordsOf,
  repeatOf,
  rerunRecord,
  type Topic,
} from '@tsq/broker'
import type { ChannelName, JobAnswer } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import { confirmed } from '../confirming.ts'
import { runSteps } from '../eventually.ts'
import type { JobHost } from '../host.ts'
import { type NodeEndedCall, tokenOf } from '../node-call.ts'
import { find, settle } from './find.ts'
import { done } from './job-view.ts'

/** Runs the job that `find` shows again, if that has a record. */
export function rerun(host: JobHost, topic: Topic, call: NodeEndedCall): Promise<JobAnswer> {
  const token = tokenOf(call)
  const attempt = async (): Promise<JobAnswer | undefined> => {
    const found = await find(host, topic, call)
    const first = token === undefined ? undefined : repeatOf(topic, token)
    if (first !== undefined) {
      await first
      return done('added')
    }
    if (call.dry_run === true || found.job?.finished === undefined) return found
    const channel = call.channel as ChannelName
    const result = await rerunMessage(host, topic, channel, found.job.message_id, token)
    if (result === 'pending' && call.id === undefined) throw idTaken()
    return result === 'added' ? done(result) : undefined
  }
  return confirmed(host.broker.clock, topic, settle(host, attempt))
}

export function idTaken(): CallError {
  const detail = 'the job has ended, but another job or channel still has its id'
  return new CallError(503, 'INCOMPLETE', detail)
}

/**
 * Delivers the message of a finished record again. Resolves to undefined if there is no such record.
 *
 * @throws {PublishFailure}, or a {@link CallError} for a parent that would find its children cancelled.
 */
export async function rerunMessage(
  { broker, slicer }: Pick<JobHost, 'broker' | 'slicer'>,
  topic: Topic,
  channel: ChannelName,
  messageId: string,
  token?: string,
): Promise<'added' | 'pending' | undefined> {
  const records = recordsOf(broker, topic, channel)
  const record = records && (await runSteps(slicer, findKept(topic, records, { messageId })))
  if (record !== undefined && hasLostChildren(record)) {
    const detail = 'its children were cancelled with the job; add it again, with its children'
    throw new CallError(409, 'CHILDREN_CANCELLED', detail)
  }
  return record && rerunRecord(topic, channel, messageId, record, token)
}
