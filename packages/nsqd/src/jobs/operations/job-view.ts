// Turns what a channel knows of a message into a job, and a job's state into the word for it.

import { isUtf8 } from 'node:buffer'

import {
  addedMsOf,
  CHILDREN_HEADER,
  type FindCall,
  isPendingState,
  type JobAnswer,
  type JobResult,
  type JobState,
  type JobView,
  PARENT_HEADER,
  parseFamilyLink,
  parseInteger,
} from '@tsq/protocol'

import type { ChannelView, Headers } from './ended.ts'
import type { Status } from './status.ts'

type Shown = Pick<FindCall, 'id' | 'channel' | 'max_bytes' | 'headers'>

const STATES = {
  waiting: 'waiting',
  deferred: 'delayed',
  in_flight: 'running',
  finished: 'finished',
  finished_or_removed: 'finished_or_removed',
  dead: 'dead',
} as const
const OUTCOMES: Partial<Record<JobState, JobView['outcome']>> = {
  finished: 'completed',
  finished_or_removed: 'unknown',
}
const NO_HEADERS: Headers = {}
/** A stored message that no channel has yet waits in its topic. */
const IN_TOPIC: ChannelView = { state: 'waiting' }

/** The reply to a `find`. Undefined if the message is only for channels that the call has not named. */
export function answerOf(status: Status, call: Shown): JobAnswer | undefined {
  const { channels } = status
  if (call.channel !== undefined) {
    if (channels.length === 0) return undefined
    const job = jobOf(channels[0]!.view, status, call)
    return { outcome: 'unchanged', scope: 'cluster', result: resultOf(job), job }
  }
  if (channels.length === 0 && !status.isStored) return undefined
  const jobs = channels.map(({ channel, view }) => ({
    ...jobOf(view, status, call),
    channel,
  }))
  const job =
    jobs.find(({ state }) => isPendingState(state)) ??
    jobs[0] ??
    jobOf({ ...IN_TOPIC, due: status.dueMs }, status, call)
  return { outcome: 'unchanged', scope: 'cluster', result: resultOf(job), job, jobs }
}

export function jobOf(
  view: ChannelView,
  { message, publishedMs, isStored }: Omit<Status, 'channels'>,
  { id, max_bytes: maxBytes, headers: showsHeaders }: Shown,
): JobView {
  const { record, reports } = view
  const state = stateOf(view)
  const isShown = maxBytes !== undefined
  const headers = isShown && message.headers ? (JSON.parse(message.headers) as Headers) : NO_HEADERS
  const dead = state === 'dead' ? (view.endHeaders ?? NO_HEADERS) : NO_HEADERS
  const body = isShown ? message.body : undefined
  const isText = body !== undefined && body.length === message.bodyBytes && isUtf8(body)
  const priority = headers['##priority']
  const messageId = message.id ?? ''
  const total = parseFamilyLink(headers[CHILDREN_HEADER])?.count
  return {
    id: id ?? messageId,
    message_id: messageId,
    state,
    outcome: OUTCOMES[state],
    attempts: view.attempts,
    interruptions: view.interruptions,
    repeat: record?.repeat,
    added: isPendingState(state)
      ? addedMsOf(headers['##added'], publishedMs)
      : timeOf(record?.added ?? dead['##dead_added']),
    started: view.started ?? timeOf(record?.started ?? dead['##dead_started']),
    due: view.due,
    died: timeOf(dead['##dead_at']),
    finished: timeOf(record?.finished),
    worker: view.client,
    why: view.why,
    error: view.error,
    stopping: reports?.stopping,
    progress_json: isShown ? reports?.progress : undefined,
    result_json: isShown ? reports?.result : undefined,
    result_error: isShown ? reports?.resultError : undefined,
    children: view.children ?? (total === undefined ? undefined : { total, ended: total }),
    parent: textOf(headers[PARENT_HEADER]),
    name: textOf(headers['name']),
    key: textOf(headers['##key']),
    priority: typeof priority === 'number' ? priority : parseInteger(textOf(priority) ?? ''),
    body: isText ? body.toString() : undefined,
    body_base64: isText ? undefined : body?.toString('base64'),
    body_bytes: isShown ? message.bodyBytes : undefined,
    headers_json: isShown && showsHeaders === true ? message.headers : undefined,
    published: publishedMs,
    stored: isStored || undefined,
  }
}

function stateOf(view: ChannelView): JobState {
  const outcome = view.record?.outcome
  const isRemoved = outcome !== undefined && outcome !== 'completed' && outcome !== 'unknown'
  return isRemoved ? outcome : STATES[provenStateOf(view)]
}

/** A channel settles a discarded message as it does a finished one, so `finished` needs proof. */
function provenStateOf({ state, completed, record }: ChannelView): ChannelView['state'] {
  if (state !== 'finished') return state
  const isProven = record === undefined ? completed === true : record.outcome === 'completed'
  return isProven ? state : 'finished_or_removed'
}

/** A job that has ended, and of which nothing else is known. */
export function forgottenJob(messageId: string): JobView {
  return { id: messageId, message_id: messageId, state: 'finished_or_removed', outcome: 'unknown' }
}

/** The word for a job to which a call does not apply. */
export function resultOf({ state }: JobView): JobResult {
  if (state === 'cancelled' || state === 'replaced' || state === 'dropped') return 'not_found'
  return state === 'expired' ? 'finished_or_removed' : state
}

export function absent(recordsSince?: number, isFiltered = false): JobAnswer {
  return {
    outcome: 'absent',
    scope: 'cluster',
    result: 'not_found',
    records_since: recordsSince,
    filtered: isFiltered || undefined,
  }
}

export function done(result: JobResult, fields?: Partial<JobAnswer>): JobAnswer {
  return { outcome: 'done', scope: 'cluster', result, ...fields }
}

export function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}

function timeOf(value: unknown): number | undefined {
  const ms = typeof value === 'string' ? Date.parse(value) : Number.NaN
  return Number.isNaN(ms) ? undefined : ms
}
