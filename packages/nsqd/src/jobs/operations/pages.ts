// A page of a channel's messages, dead letters or records, from each log of this node.

import {
  deadTopicName,
  KEPT,
  listPages,
  listRecords,
  parseWhere,
  type Peeked,
  recordsOf,
  type Topic,
  whenStored,
  type Where,
} from '@tsq/broker'
import type { ChannelName, JobView } from '@tsq/protocol'

import { queueOf } from '../call-error.ts'
import { clientName, type JobHost } from '../host.ts'
import type { NodeAnswer, PagesCall } from '../node-call.ts'
import { recordsIn } from './counts.ts'
import { endIn } from './ended.ts'
import { jobOf, textOf } from './job-view.ts'

export const DEFAULT_BODY_BYTES = 4_096
/** The names that the broker has for the states of a job. */
export const MESSAGE_STATES = {
  pending: 'pending',
  waiting: 'waiting',
  delayed: 'deferred',
  running: 'in_flight',
  dead: 'dead',
  finished: 'finished',
} as const

type Listed = Peeked['messages'][number]

export interface LogMessages {
  readonly messages: readonly Listed[]
  readonly last?: string | undefined
  readonly more: boolean
}

interface PageQuery {
  readonly state: (typeof MESSAGE_STATES)[keyof typeof MESSAGE_STATES]
  readonly where: Where | undefined
  readonly name: string | undefined
  readonly after: readonly string[]
  readonly limit: number
  readonly maxBytes: number
}

export async function pages(host: JobHost, topic: Topic, call: PagesCall): Promise<NodeAnswer> {
  const channel = call.channel as ChannelName
  if (call.state === 'dead') await awaitDying(host, topic, channel)
  const logs = await listMessages(host, topic, channel, {
    state: MESSAGE_STATES[call.state ?? 'pending'],
    where: call.where === undefined ? undefined : parseWhere(call.where),
    name: call.name,
    after: call.after,
    limit: call.limit!,
    maxBytes: call.max_bytes!,
  })
  const keepsRecords = call.state === 'finished' && recordsIn(host, topic, channel) !== undefined
  return pagesAnswer(logs, keepsRecords, call)
}

/** A job is dead a moment before its dead letter can be read, and a list must have what `find` has shown. */
async function awaitDying({ broker }: JobHost, topic: Topic, channel: ChannelName): Promise<void> {
  // Dead letters are written at the end of the turn.
  await new Promise<void>((resolve) => broker.clock.soon(resolve))
  const parts = broker.find(deadTopicName(topic.name, channel) ?? '')?.parts ?? []
  const stored = parts
    .filter(({ fanout, endSequence }) => fanout.endSequence < endSequence)
    .map(({ intake, endSequence }) => whenStored(intake, endSequence - 1, endSequence))
  // A dead letter that could not be written does not exist yet.
  await Promise.allSettled(stored)
}

/** @throws {CallError} 404 if the channel does not exist, and has left nothing to list. */
export async function listMessages(
  host: Pick<JobHost, 'broker' | 'slicer' | 'statsSource'>,
  topic: Topic,
  channel: ChannelName,
  { state, ...filter }: PageQuery,
): Promise<readonly LogMessages[]> {
  const { broker, slicer } = host
  const hasEnded = state === 'dead' || state === 'finished'
  const query = {
    ...filter,
    state: hasEnded ? 'waiting' : state,
    wallMs: broker.clock.wallMs(),
    clientOf: (owner: number) => clientName(host, owner),
  } as const
  const kept =
    state === 'finished'
      ? recordsOf(broker, topic, channel)
      : broker.find(deadTopicName(topic.name, channel) ?? '')
  // Dead letters and records can outlive their channel.
  if (!hasEnded || kept === undefined) queueOf(host, topic.name, channel)
  if (!hasEnded) return slicer.run(listPages(topic, channel, query))
  if (kept === undefined) return []
  return slicer.run(state === 'dead' ? listPages(kept, KEPT, query) : listRecords(kept, query))
}

function pagesAnswer(
  logs: readonly LogMessages[],
  keepsRecords: boolean,
  call: PagesCall,
): NodeAnswer {
  return {
    outcome: 'unchanged',
    scope: 'cluster',
    keeps_records: keepsRecords,
    logs: logs.map(({ messages, last, more }) => ({
      entries: messages.map((one) => ({
        position: one.id,
        time: Number(one.timestamp_ns),
        job: listedJob(one, call),
      })),
      last,
      more,
    })),
  }
}

function listedJob(listed: Listed, { state, max_bytes, headers }: PagesCall): JobView {
  if (state === 'dead' || state === 'finished') {
    const { view, message } = endIn(state, listed)
    const id = textOf(view.endHeaders!['##id'])
    const kept = {
      message: { ...message, id: message.id ?? listed.id },
      publishedMs: undefined,
      isStored: false,
    }
    return jobOf(view, kept, { id, max_bytes, headers })
  }
  const { id: messageId, attempts, due, client, error, stopping, progress_json: progress } = listed
  const message = {
    id: messageId,
    body: Buffer.from(listed.body_base64, 'base64'),
    bodyBytes: listed.body_bytes,
    headers: listed.headers,
  }
  const id = textOf((JSON.parse(listed.headers ?? '{}') as Record<string, unknown>)['##id'])
  const publishedMs = Number(BigInt(listed.timestamp_ns) / 1_000_000n)
  const view = {
    state: listed.state,
    attempts,
    due,
    client,
    error,
    children: listed.children,
    reports: { stopping, progress },
  }
  return jobOf(view, { message, publishedMs, isStored: true }, { id, max_bytes, headers })
}
