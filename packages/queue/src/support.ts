// Lists jobs, runs a delayed one now, retries or drops a dead one, and runs a finished one again.

import type { Admin, ListedMessage } from '@tsq/admin/api'
import { QueueFullError } from '@tsq/client'
import { whereWarnings } from '@tsq/protocol/values'

import { LIST_ADVICE } from './arguments/advice.ts'
import {
  byEitherId,
  dataOf,
  find,
  isMessageId,
  labelsOf,
  locate,
  recordedOf,
  runsOf,
  STATES,
} from './by-id.ts'
import { failureOf, type QueueConnector, Unsettled } from './connector.ts'
import { checkNames, refuse } from './options.ts'
import type { JobPage, ListOptions, OtherState, RerunResult } from './support-types.ts'
import type { FoundJob } from './types.ts'

const MAX_PAGE = 1_000
const STATE_ADVICE = 'an active job is running, a failed one dead, and a completed one finished'
const NSQD_STATES = {
  pending: 'pending',
  waiting: 'waiting',
  delayed: 'deferred',
  running: 'in_flight',
  dead: 'dead',
  finished: 'finished',
} as const

export async function listJobs(
  connector: QueueConnector,
  topic: string,
  options: ListOptions,
): Promise<JobPage> {
  checkNames(options, ['state', 'where', 'name', 'limit', 'after'], LIST_ADVICE)
  const { state = 'pending', limit, name, ...rest } = options
  if (!Object.hasOwn(NSQD_STATES, state))
    refuse(`state must be one of ${Object.keys(NSQD_STATES).join(', ')}; ${STATE_ADVICE}`)
  if (limit !== undefined && limit > MAX_PAGE) refuse(`limit must be at most ${MAX_PAGE}`)
  if (name !== undefined && (typeof name !== 'string' || name === ''))
    refuse('name must be a string that is not empty')
  const query = {
    ...rest,
    jobName: name,
    limit,
    state: NSQD_STATES[state],
    maxBytes: connector.maxMessageBytes,
  }
  return connector.request(async (admin) => {
    const page = await admin.listMessages(topic, connector.channel, query)
    if (page.nodes.length === 0) throw failureOf(page)
    const failures = page.failed.map(({ node, message }) => `${node}: ${message}`)
    const { complete } = page
    const warnings = complete ? whereWarnings(options.where) : [...page.warnings, ...failures]
    return { jobs: page.messages.map(jobOf), next: page.next, complete, warnings }
  })
}

function jobOf({
  id,
  publishId,
  state,
  body,
  attempts,
  due,
  error,
  headers,
  ...rest
}: ListedMessage): FoundJob {
  return {
    id: publishId ?? id,
    state: STATES[state],
    data: dataOf(body.toString()),
    attempts,
    due: state === 'deferred' && due !== undefined ? new Date(due) : undefined,
    error,
    ...labelsOf(headers),
    ...runsOf({ state, ...rest }, headers, Number(BigInt(rest.timestampNs) / 1_000_000n)),
    ...recordedOf(rest),
  }
}

export function promoteJob(
  connector: QueueConnector,
  topic: string,
  id: string,
): Promise<'promoted' | OtherState<'delayed'>> {
  const { channel } = connector
  return act(connector, topic, id, 'delayed', async (admin) => {
    const result = await byEitherId(id, (target) => admin.promote(topic, target, { channel }))
    if (result?.promoted.includes(channel) === true) return 'promoted'
    if (result?.ok === false) throw failureOf(result)
    return undefined
  })
}

/**
 * Retries the job that `find` shows, if that is dead. A reused id may have earlier dead jobs. They
 * stay, because they would run beside a later job or undo its work.
 */
export function retryJob(
  connector: QueueConnector,
  topic: string,
  id: string,
): Promise<'retried' | OtherState<'dead'>> {
  return connector.request(async (admin) => {
    const found = await locate(admin, topic, connector, id)
    if (found === undefined) return 'not_found'
    const { job, messageId } = found
    if (job.state !== 'dead') return stateOf(job) as OtherState<'dead'>
    const result = await admin.returnDeadLetters(topic, connector.channel, { ids: [messageId] })
    if (result.count > 0) return 'retried'
    if (!result.ok) throw failureOf(result)
    if (result.isFull) throw new QueueFullError(result.warnings.join('; '))
    // If a new job has just taken the id, the next attempt finds that job.
    throw new Unsettled(`job ${id} is dead, but nsqd did not change it`)
  })
}

/** Runs the job that `find` shows again, if that has a record. */
export function rerunJob(
  connector: QueueConnector,
  topic: string,
  id: string,
): Promise<RerunResult> {
  /** The run that an earlier attempt of this call has asked for, perhaps with success. */
  let requested: string | undefined
  return connector.request(async (admin) => {
    const found = await locate(admin, topic, connector, id)
    if (found?.job.finished === undefined) return stateOf(found?.job)
    const { messageId, node } = found
    if (requested !== undefined && requested !== messageId) return 'added'
    requested = messageId
    const { result } = await admin.rerun(topic, connector.channel, messageId, { node })
    if (result === 'added') return result
    requested = undefined
    throw new Unsettled(`job ${id} has ended, but another job or channel still has its id`)
  })
}

/** Drops every dead job with this id. */
export function dropJob(
  connector: QueueConnector,
  topic: string,
  id: string,
): Promise<'dropped' | OtherState<'dead'>> {
  const filter = { publishId: id, ids: isMessageId(id) ? [id] : undefined }
  return act(connector, topic, id, 'dead', async (admin) => {
    const result = await admin.dropDeadLetters(topic, connector.channel, filter)
    if (result.count > 0) return 'dropped'
    if (!result.ok) throw failureOf(result)
    return undefined
  })
}

export function stateOf(job: FoundJob | undefined): OtherState<never> | 'outbox' {
  if (
    job === undefined ||
    job.state === 'cancelled' ||
    job.state === 'replaced' ||
    job.state === 'dropped'
  )
    return 'not_found'
  return job.outcome === 'unknown' || job.state === 'expired' ? 'finished_or_removed' : job.state
}

/**
 * Runs a change that applies to a job in one state. If it has changed nothing, resolves to the
 * state that the job has instead.
 */
function act<Done, Applies extends 'delayed' | 'dead'>(
  connector: QueueConnector,
  topic: string,
  id: string,
  applies: Applies,
  change: (admin: Admin) => Promise<Done | undefined>,
): Promise<Done | OtherState<Applies>> {
  return connector.request(async (admin) => {
    const done = await change(admin)
    if (done !== undefined) return done
    const state = stateOf(await find(admin, topic, connector, id))
    if (state !== applies) return state as OtherState<Applies>
    // The job has entered that state between the two requests.
    throw new Unsettled(`job ${id} is ${state}, but nsqd did not change it`)
  })
}
