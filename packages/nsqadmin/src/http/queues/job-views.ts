// Converts a listed message, or nsqd's answer about a job, to a job in nsqadmin's API.

import { type AnswerOfNode, jobStatusOf, type ListedMessage } from '@tsq/admin/api'
import { addedMsOf, type JobView } from '@tsq/protocol'

import type { ChildJob, JobDetail, JobFacts, ListedJob } from '../../queue-api.ts'

export function listedJobOf(message: ListedMessage): ListedJob {
  const { node, id, attempts, headers, due, client, body, timestampNs } = message
  return {
    node,
    id,
    ...factsOf(message),
    attempts,
    headers,
    timestamp_ns: timestampNs,
    ...(due !== undefined && { due: Date.parse(due) }),
    ...(client !== undefined && { client }),
    ...bodyOf(body, message.bodyBytes),
  }
}

/** @param answer the answer to a `find` in this channel that has found its job. */
export function jobDetailOf(answer: AnswerOfNode, channel: string): JobDetail {
  const job = answer.job!
  const { id, channels, headers = {}, body, bodyBytes = 0 } = jobStatusOf(answer, channel)
  // A message that is in no channel waits in its topic, which may be paused.
  const { state = 'waiting', record, completed, running } = channels[0] ?? {}
  return {
    node: answer.node,
    id,
    superseded: false,
    // The state names the list that has the job, and the outcome says how the job has ended.
    state: state === 'finished_or_removed' ? 'finished' : state,
    publish_id: textOf(headers['##id']),
    outcome: record?.outcome ?? (completed && 'completed'),
    added: job.added,
    started: job.started,
    interruptions: job.interruptions,
    repeat: job.repeat,
    finished: job.finished ?? job.died,
    why: job.why,
    error: job.error,
    attempts: job.attempts,
    due: job.due,
    client: job.worker,
    stack: state === 'dead' ? textOf(headers['##dead_stack']) : undefined,
    stopping: job.stopping,
    progress_json: job.progress_json,
    result_json: job.result_json,
    result_error: job.result_error,
    children: job.children,
    parent: job.parent,
    running: running && { id: running.id, client: running.client },
    content: body && { headers, ...bodyOf(body, bodyBytes) },
  }
}

export function childOf(child: JobView): ChildJob {
  const { message_id: id, state, name, error, result_json, progress_json } = child
  return { id, state, name, error, result_json, progress_json }
}

function factsOf(message: ListedMessage): JobFacts {
  const { state, record, why, error, interruptions, headers, timestampNs } = message
  // A dead letter has its own timestamp.
  const publishedMs = state === 'dead' ? undefined : Math.floor(Number(timestampNs) / 1e6)
  const dead = state === 'dead' ? headers : {}
  return {
    state,
    publish_id: textOf(headers['##id']),
    children: message.children,
    outcome: record?.outcome,
    added:
      timeOf(record?.added ?? dead['##dead_added']) ?? addedMsOf(headers['##added'], publishedMs),
    started: timeOf(record?.started ?? dead['##dead_started']),
    interruptions,
    repeat: record?.repeat,
    finished: timeOf(record?.finished ?? dead['##dead_at']),
    why,
    error,
  }
}

function bodyOf(
  body: Buffer,
  bytes: number,
): Pick<ListedJob, 'body_base64' | 'body_bytes' | 'truncated'> {
  return { body_base64: body.toString('base64'), body_bytes: bytes, truncated: body.length < bytes }
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}

function timeOf(value: unknown): number | undefined {
  return Date.parse(textOf(value) ?? '') || undefined
}
