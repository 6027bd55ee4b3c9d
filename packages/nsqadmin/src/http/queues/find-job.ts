// Finds one job of a channel, and tells "it does not exist" from "not every node was searched".

import { warningMessage } from '@tsq/admin'
import { type Admin, AdminError, callJob } from '@tsq/admin/api'

import type { FoundJob, JobAddress, JobDetail } from '../../queue-api.ts'
import type { WriteContext } from '../context.ts'
import { jobDetailOf } from './job-views.ts'

const BODY_BYTES = 64 * 1024

export async function findJob({ admin }: WriteContext, address: JobAddress): Promise<FoundJob> {
  const { id, run } = address
  const latest = await lookUp(admin, address, { id })
  if (run === undefined || run === latest.job?.id) return latest
  const earlier = await lookUp(admin, address, { message_id: run })
  const { job } = earlier
  const complete = latest.complete && earlier.complete
  const { message } = earlier.complete ? latest : earlier
  // Nodes with the same --node-id give one message id to different jobs. A run that has no known
  // outcome is not worth showing: that is all that remains of a dead job after its retry.
  if (job === null || (job.publish_id ?? job.id) !== id || isForgotten(job))
    return { job: latest.job, complete, message }
  const superseded = latest.job !== null
  return { job: { ...job, superseded }, complete, message: complete ? earlier.message : message }
}

function isForgotten({ state, outcome, finished }: JobDetail): boolean {
  return state === 'finished' && outcome === undefined && finished === undefined
}

async function lookUp(
  admin: Admin,
  { topic, channel, node }: JobAddress,
  target: { readonly id: string } | { readonly message_id: string },
): Promise<FoundJob> {
  const content = { max_bytes: BODY_BYTES, headers: true }
  try {
    const found = await callJob(admin, { op: 'find', topic, channel, ...target, ...content }, node)
    const message = warningMessage(found.warnings)
    return { job: jobDetailOf(found, channel), complete: true, message }
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'INVALID_ARGUMENT') throw error
    // Of a topic whose nodes are all down, discovery may say that it does not exist.
    const complete = error.code === 'MESSAGE_NOT_FOUND' || error.code === 'CHANNEL_NOT_FOUND'
    return { job: null, complete, message: error.message }
  }
}
