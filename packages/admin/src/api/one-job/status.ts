// Shows nsqd's answer about a job in the terms of `Admin`, which the commands and the web UI print.

import { parseJson } from '@tsq/daemon/json'
import type { JobAnswer, JobState, JobView } from '@tsq/protocol'

import { objectIn } from '../../shapes.ts'
import type { JobReports } from '../job-types.ts'
import type { FinishedRecord, MessageInChannel, MessageStatus } from '../types.ts'

export interface JobInChannel extends MessageInChannel, JobReports {
  /** The earlier job with this id, for whose run this one waits. */
  readonly running?: MessageInChannel & JobReports & { readonly id: string }
}

export interface JobStatus extends MessageStatus {
  readonly id: string
  readonly channels: readonly JobInChannel[]
}

const STATES: Readonly<Record<JobState, MessageInChannel['state']>> = {
  waiting: 'waiting',
  delayed: 'deferred',
  running: 'in_flight',
  dead: 'dead',
  finished: 'finished',
  finished_or_removed: 'finished_or_removed',
  cancelled: 'finished_or_removed',
  replaced: 'finished_or_removed',
  expired: 'finished_or_removed',
  dropped: 'finished_or_removed',
}

/**
 * @param answer the answer to a `find` that has found its job.
 * @param channel the channel that the call has named.
 */
export function jobStatusOf(answer: JobAnswer, channel?: string): JobStatus {
  return statusWith(withReports, answer, channel)
}

/** Like {@link jobStatusOf}, without what only jobs have. */
export function messageStatusOf(answer: JobAnswer, channel?: string): MessageStatus {
  return statusWith(inChannel, answer, channel)
}

function statusWith<C extends MessageInChannel>(
  show: (job: JobView, channel: string) => C,
  { job, jobs = [] }: JobAnswer,
  channel: string | undefined,
): Omit<JobStatus, 'channels'> & { readonly channels: readonly C[] } {
  const { message_id: id, stored = false, published, attempts, state } = job!
  const waitsInTopic = state === 'waiting' && attempts === undefined
  const own = channel === undefined || waitsInTopic ? [] : [show(job!, channel)]
  const each = jobs.flatMap((one) => (one.channel === undefined ? [] : show(one, one.channel)))
  const content = [job!, ...jobs].find(({ body_bytes: bytes }) => bytes !== undefined)
  return {
    id,
    ...(content && contentOf(content)),
    ...(published !== undefined && { publishedMs: published }),
    stored,
    channels: channel === undefined ? each : own,
  }
}

function contentOf(job: JobView): Pick<MessageStatus, 'body' | 'bodyBytes' | 'headers'> {
  const { body, body_base64: base64 = '', body_bytes: bodyBytes, headers_json: headers } = job
  return {
    ...(bodyBytes !== undefined && {
      body: body === undefined ? Buffer.from(base64, 'base64') : Buffer.from(body),
      bodyBytes,
    }),
    ...(headers !== undefined && { headers: objectIn(parseJson(headers), 'headers_json') }),
  }
}

function inChannel(job: JobView, channel: string): MessageInChannel {
  const { state, outcome, interruptions, started } = job
  const record = recordOf(job)
  return {
    channel,
    state: STATES[state],
    ...(outcome === 'completed' && { completed: true }),
    ...(record !== undefined && { record }),
    attempts: job.attempts,
    ...(interruptions !== undefined && { interruptions }),
    ...(state === 'running' && started !== undefined && { startedMs: started }),
    due: isoOf(job.due),
    ...(state === 'delayed' && job.due === undefined && { children: job.children }),
    client: job.worker,
    why: job.why,
    error: job.error,
  }
}

function withReports(job: JobView, channel: string): JobInChannel {
  const { running } = job
  return {
    ...inChannel(job, channel),
    stopping: job.stopping,
    progressJson: job.progress_json,
    resultJson: job.result_json,
    resultError: job.result_error,
    ...(running && { running: { id: running.message_id, ...withReports(running, channel) } }),
  }
}

function recordOf(job: JobView): FinishedRecord | undefined {
  const { state, outcome, repeat } = job
  const finished = isoOf(job.finished)
  if (finished === undefined) return undefined
  return {
    outcome: outcome ?? (state as FinishedRecord['outcome']),
    added: isoOf(job.added) ?? finished,
    started: isoOf(job.started),
    finished,
    repeat,
  }
}

export function isoOf(ms: number | undefined): string | undefined {
  const date = new Date(ms ?? Number.NaN)
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString()
}
