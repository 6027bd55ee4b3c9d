// The changes to a job whose answer both a command and the web UI report, in the form of `Admin`'s results.

import { type CancelCall, type EndedJobCall, isPendingState } from '@tsq/protocol'

import type { Admin } from '../admin.ts'
import { AdminError } from '../error.ts'
import type { Rerun } from '../job-types.ts'
import type { Cancellation, TotalResult } from '../types.ts'
import { callJob, jobResult } from './call.ts'
import { idOf, notFound } from './errors.ts'

export interface JobCancellation extends Cancellation {
  /** The message id of the job for whose run the cancelled one was waiting. That run goes on. */
  readonly running?: string
}

/** @throws {AdminError} as {@link callJob}. */
export async function cancelJob(
  admin: Admin,
  target: Omit<CancelCall, 'op' | 'channel'>,
  preferred?: string,
): Promise<TotalResult<JobCancellation>> {
  const call = { op: 'cancel', ...target } as const
  const answer = await callJob(admin, call, preferred)
  const { outcome, result, job, channels: cancelled = [], late = [] } = answer
  // A dead letter or a record outlasts its message.
  if (outcome !== 'done' && cancelled.length + late.length === 0) throw notFound(call, answer)
  const running = outcome === 'done' && result === 'running' ? job?.message_id : undefined
  return jobResult(answer, { cancelled, late, ...(running !== undefined && { running }) })
}

/** @throws {AdminError} as {@link callJob}. `MESSAGE_NOT_FOUND` also if the job has ended without a record. */
export async function rerunJob(
  admin: Admin,
  target: Omit<EndedJobCall, 'op'>,
  preferred?: string,
): Promise<TotalResult<Rerun>> {
  const answer = await callJob(admin, { op: 'rerun', ...target }, preferred)
  if (answer.outcome === 'done') return jobResult(answer, { result: 'added' })
  const { job } = answer
  // A message that is itself pending has no record.
  const isTaken = isPendingState(job?.state) && job?.message_id !== target.message_id
  if (isTaken) return jobResult(answer, { result: 'pending' })
  const text = `no nsqd has a record of message ${idOf(target)} in channel ${target.channel}; if it is a dead letter, retry it instead`
  throw new AdminError('MESSAGE_NOT_FOUND', text)
}
