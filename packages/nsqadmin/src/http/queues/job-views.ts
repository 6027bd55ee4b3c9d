// Converts what Admin reports of a message to a job in nsqadmin's API.

import type { ListedMessage, MessageInChannel, MessageStatus } from '@tsq/admin/api'
import { addedMsOf } from '@tsq/protocol'

import type { JobDetail, JobFacts, ListedJob } from '../../queue-api.ts'

type Headers = ListedMessage['headers']

export function listedJobOf(message: ListedMessage): ListedJob {
  const { node, id, attempts, headers, due, client, body, timestampNs } = message
  // A dead letter has its own timestamp.
  const publishedMs = message.state === 'dead' ? undefined : Math.floor(Number(timestampNs) / 1e6)
  return {
    node,
    id,
    ...factsOf(message, headers, publishedMs),
    attempts,
    headers,
    timestamp_ns: timestampNs,
    ...(due !== undefined && { due: Date.parse(due) }),
    ...(client !== undefined && { client }),
    ...bodyOf(body, message.bodyBytes),
  }
}

/** @param status what one node reports for one channel. */
export function jobDetailOf(
  status: MessageStatus & { readonly node: string; readonly id: string },
): JobDetail {
  const { node, id, headers = {}, body, bodyBytes = 0 } = status
  const [own] = status.channels
  return {
    node,
    id,
    superseded: false,
    // A message that is in no channel waits in its topic, which may be paused.
    ...factsOf(own ?? { state: 'waiting' }, headers, status.publishedMs),
    attempts: own?.attempts,
    due: timeOf(own?.due),
    client: own?.client,
    stack: own?.state === 'dead' ? textOf(headers['##dead_stack']) : undefined,
    content: body && { headers, ...bodyOf(body, bodyBytes) },
  }
}

/** @param publishedMs when the job's own message was published, if that is known. */
function factsOf(
  {
    state,
    completed,
    record,
    why,
    error,
    interruptions,
    startedMs,
  }: Partial<MessageInChannel> & Pick<JobFacts, 'state'>,
  headers: Headers,
  publishedMs: number | undefined,
): JobFacts {
  const dead = state === 'dead' ? headers : {}
  return {
    state,
    publish_id: textOf(headers['##id']),
    outcome: record?.outcome ?? (completed && 'completed'),
    added:
      timeOf(record?.added ?? dead['##dead_added']) ?? addedMsOf(headers['##added'], publishedMs),
    started: timeOf(record?.started ?? dead['##dead_started']) ?? startedMs,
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
