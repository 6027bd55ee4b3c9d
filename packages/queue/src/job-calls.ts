// The calls about a queue's jobs. nsqd answers each in one request; see docs/reference/job-calls.md.

import { randomUUID } from 'node:crypto'

import type { Answer } from '@tsq/admin/calls'
import { QueueFullError } from '@tsq/client'
import type { JobWrite } from '@tsq/outbox'
import { encodeHeaders, type ReplaceCall } from '@tsq/protocol'
import { kindOf } from '@tsq/protocol/calls'
import { whereWarnings } from '@tsq/protocol/values'

import { LIST_ADVICE } from './arguments/advice.ts'
import { withResultOption } from './arguments/option-names.ts'
import { childJobsOf, longestDelayIn } from './children.ts'
import { isRefusedWith } from './connection/failures.ts'
import type { QueueConnector } from './connector.ts'
import { foundJobOf } from './found-job.ts'
import type { NewJob } from './new-job.ts'
import { checkNames, refuse } from './options.ts'
import type { JobPage, ListOptions } from './support-types.ts'
import type { AddResult } from './types.ts'

const MAX_PAGE = 1_000
const STATES = ['pending', 'waiting', 'delayed', 'running', 'dead', 'finished']
const STATE_ADVICE = 'an active job is running, a failed one dead, and a completed one finished'

export function findJob(connector: QueueConnector, id: string, headers?: true): Promise<Answer> {
  const { topic, channel, maxMessageBytes } = connector
  return connector.call({ op: 'find', topic, channel, id, max_bytes: maxMessageBytes, headers })
}

export function changeJob(
  connector: QueueConnector,
  op: 'promote' | 'retry' | 'rerun' | 'drop',
  id: string,
): Promise<Answer> {
  const { topic, channel } = connector
  return connector.call({ op, topic, channel, id, token: randomUUID() })
}

export function cancelJob(
  connector: QueueConnector,
  id: string,
  running: boolean | undefined,
): Promise<Answer> {
  const { topic, channel } = connector
  return connector.call({ op: 'cancel', topic, channel, id, running, token: randomUUID() })
}

export function retryJob(connector: QueueConnector, id: string): Promise<Answer> {
  return changeJob(connector, 'retry', id).catch((error: unknown) => {
    throw isRefusedWith(error, 'TOPIC_FULL') ? new QueueFullError(error.message) : error
  })
}

export function replacementOf(
  connector: QueueConnector,
  { id, body, key, delayMs, headers }: Omit<JobWrite, 'action'>,
): ReplaceCall {
  return {
    op: 'replace',
    topic: connector.topic,
    channel: connector.requiredChannel,
    id,
    body,
    headers_json: headers && encodeHeaders(headers),
    key,
    delay_ms: delayMs && Math.ceil(delayMs),
    after_run: headers?.['##after'] === undefined ? undefined : true,
    token: randomUUID(),
  }
}

export async function replaceJob(connector: QueueConnector, job: NewJob): Promise<AddResult> {
  const { id, children } = job
  const delayMs = children === undefined ? job.delayMs : longestDelayIn(children)
  const call = { ...replacementOf(connector, job), children: children && childJobsOf(children) }
  const { result } = await connector
    .call(call, delayMs)
    .catch((error: unknown) => Promise.reject(withResultOption(error)))
  return { id, status: result as AddResult['status'] }
}

export function countJobs(connector: QueueConnector): Promise<Answer> {
  return connector.call({ op: 'counts', topic: connector.topic, channel: connector.channel })
}

export async function listJobs(connector: QueueConnector, options: ListOptions): Promise<JobPage> {
  checkNames(options, ['state', 'where', 'name', 'limit', 'after'], LIST_ADVICE)
  const { state = 'pending', where, name, limit, after } = options
  if (!STATES.includes(state)) refuse(`state must be one of ${STATES.join(', ')}; ${STATE_ADVICE}`)
  if (limit !== undefined && limit > MAX_PAGE) refuse(`limit must be at most ${MAX_PAGE}`)
  if (limit !== undefined && !(Number.isInteger(limit) && limit > 0))
    refuse('limit must be a positive integer')
  for (const [option, value] of Object.entries({ where, after }))
    if (value !== undefined && typeof value !== 'string')
      refuse(`${option} must be a string, not ${kindOf(value)}`)
  if (name !== undefined && (typeof name !== 'string' || name === ''))
    refuse('name must be a string that is not empty')
  const { topic, channel, maxMessageBytes } = connector
  const query = { state, where, name, limit, after, max_bytes: maxMessageBytes }
  const { page } = await connector.call({ op: 'list', topic, channel, ...query })
  const { jobs, next, complete } = page!
  const warnings = [...new Set([...whereWarnings(where), ...page!.warnings])]
  return { jobs: jobs.map(foundJobOf), next, complete, warnings }
}
