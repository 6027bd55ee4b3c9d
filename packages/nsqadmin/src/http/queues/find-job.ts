// Finds one job of a channel, and tells "it does not exist" from "not every node was searched".

import { warningMessage } from '@tsq/admin'
import { type Admin, lookUpMessage, type PublishId } from '@tsq/admin/api'

import type { FoundJob, JobAddress, JobDetail } from '../../queue-api.ts'
import type { QueueContext } from '../context.ts'
import { isMessageId } from '../messages/cancel-routes.ts'
import { jobDetailOf } from './job-views.ts'

const BODY_BYTES = 64 * 1024

interface Lookup {
  /** At most one for each node. */
  readonly jobs: readonly JobDetail[]
  /** Which nodes or partitions were not searched, and why. */
  readonly gaps: readonly string[]
  readonly warnings: readonly string[]
  /** Why no node knows the id. */
  readonly absence?: string
}

export async function findJob({ admin }: QueueContext, address: JobAddress): Promise<FoundJob> {
  const { id, run, node } = address
  const first = await lookUp(admin, address, { publishId: id })
  const [latest] = first.jobs
  let job = latest
  let second: Lookup | undefined
  if (run !== undefined && run !== latest?.id) {
    second = await lookUp(admin, address, run)
    // Nodes with the same --node-id give one message id to different jobs. A run that has no known
    // outcome is not worth showing: that is all that remains of a dead job after its retry.
    const earlier = second.jobs.find(
      (one) => (one.publish_id ?? one.id) === id && !isForgotten(one),
    )
    if (earlier !== undefined) job = { ...earlier, superseded: latest !== undefined }
  } else if (latest === undefined && isMessageId(id)) {
    // A job from a schedule or another client may have no id but nsqd's.
    second = await lookUp(admin, address, id)
    job = second.jobs.find((one) => one.node === node) ?? second.jobs[0]
  }
  const gaps = [...first.gaps, ...(second?.gaps ?? [])]
  const complete = gaps.length === 0
  if (job === undefined && complete) return { job: null, complete, message: first.absence ?? '' }
  const warnings = new Set([...gaps, ...(second ?? first).warnings])
  return { job: job ?? null, complete, message: warningMessage([...warnings]) }
}

function isForgotten({ state, outcome, finished }: JobDetail): boolean {
  return state === 'finished' && outcome === undefined && finished === undefined
}

async function lookUp(
  admin: Admin,
  { topic, channel }: JobAddress,
  id: string | PublishId,
): Promise<Lookup> {
  const lookup = await lookUpMessage(admin, topic, id, { channel, maxBytes: BODY_BYTES })
  if (lookup.kind === 'absent')
    return { jobs: [], gaps: [], warnings: [], absence: lookup.error.message }
  if (lookup.kind === 'unknown' && lookup.result === undefined)
    return { jobs: [], gaps: [lookup.error.message], warnings: [] }
  const { nodes, failed, warnings } = lookup.result!
  const jobs = nodes
    .filter(({ stored, channels }) => stored || channels.length > 0)
    .map((one) => jobDetailOf({ ...one, id: typeof id === 'string' ? id : one.id! }))
  // A node that refuses the id has answered: no message can be found by it there.
  const gaps = failed
    .filter(({ code }) => code !== 'INVALID_ARG_PUBLISH_ID')
    .map(({ message }) => message)
  const absence = `topic ${topic} has no such message id, and other ids need dedupe_by=id`
  return { jobs, gaps, warnings, ...(gaps.length < failed.length && { absence }) }
}
