// Cancels a job for `tsq cancel` and the web UI.

import type { CancelCall } from '@tsq/protocol'

import type { Admin } from '../admin.ts'
import type { Cancellation, TotalResult } from '../types.ts'
import { jobResult } from './ask.ts'
import { callJob } from './call.ts'
import { notFound } from './errors.ts'

export interface JobCancellation extends Cancellation {
  /** The message id of the job for whose run the cancelled one was waiting. That run goes on. */
  readonly running?: string
  /** With `running` in the call: the channels in which the job's handler is told to stop. */
  readonly stopping?: readonly string[]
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
  const stops = result === 'stopping' && { stopping: answer.stopping ?? [] }
  return jobResult(answer, { cancelled, late, ...stops, ...(running !== undefined && { running }) })
}
