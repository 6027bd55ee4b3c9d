// What a dead letter or a finished record says of its message, for `GET /message`.

import { recordedErrorIn, recordIn, type ResponseBody } from '@tsq/admin/responses'
import {
  type Broker,
  coverageOf,
  deadTopicName,
  findKept,
  isSameOrLater,
  recordsOf,
  showKept,
  type Topic,
} from '@tsq/broker'
import { HttpError } from '@tsq/daemon'
import type { ChannelName } from '@tsq/protocol'

import type { AdminHost } from '../params.ts'

export type ChannelView = Omit<ResponseBody<'MessageStatus'>['channels'][number], 'channel'>

export interface Message {
  readonly id: string | undefined
  readonly body: Buffer | undefined
  readonly bodyBytes: number | undefined
  /** JSON text. */
  readonly headers: string | undefined
}

interface End {
  readonly view: ChannelView
  readonly message: Message
  readonly timeNs: bigint
}

/**
 * The later of a message's dead letter and its record.
 *
 * @param ids with a `publishId`, `id` is the latest message that its topic still knows by it.
 */
export async function endOf(
  { broker, slicer }: AdminHost,
  topic: Topic,
  channel: ChannelName,
  { id, publishId }: { readonly id: string | undefined; readonly publishId: string | undefined },
  maxBytes = 1,
): Promise<End | undefined> {
  const wanted = publishId === undefined ? { messageId: id! } : { publishId }
  const sources = [
    ['finished', recordsOf(broker, topic, channel)],
    ['dead', broker.find(deadTopicName(topic.name, channel) ?? '')],
  ] as const
  let latest: End | undefined
  for (const [state, kept] of sources) {
    const entry = kept && (await slicer.run(findKept(topic, kept, wanted)))
    if (entry === undefined) continue
    const end = endIn(state, showKept(entry.frame, maxBytes))
    // A message id, which may be the dead letter's own, names only one message.
    if (publishId !== undefined && !isCurrent(topic, end.message.id, id)) continue
    // A crash can undo the drop of a dead letter and leave its record.
    const isUndone =
      latest?.view.record?.outcome === 'dropped' && latest.message.id === end.message.id
    if (latest === undefined || isUndone || end.timeNs >= latest.timeNs) latest = end
  }
  return latest
}

/**
 * Whether a message that has ended is the one that a publish id was resolved to, or a later one of
 * its log. A returned dead letter has a new message id, while an earlier one is of an earlier job.
 */
function isCurrent(topic: Topic, endedId = '', id: string | undefined): boolean {
  return id === undefined || isSameOrLater(topic, endedId, id)
}

function endIn(state: 'finished' | 'dead', entry: ReturnType<typeof showKept>): End {
  const headers = JSON.parse(entry.headers ?? '{}') as Record<string, unknown>
  const text = (name: string): string | undefined => {
    const value = headers[`##${state}_${name}`]
    return typeof value === 'string' ? value : undefined
  }
  const record = state === 'finished' ? recordIn(headers, entry.timestamp_ns) : undefined
  return {
    view: {
      state,
      ...(record?.outcome === 'completed' && { completed: true }),
      attempts: Number(text('attempts')) || 0,
      client: text('by'),
      interruptions: Number(text('interruptions')) || undefined,
      error: record === undefined ? text('error') : recordedErrorIn(headers),
      ...(record === undefined ? { why: text('why') } : { record }),
    },
    message: {
      id: text('id')?.split('/')[0],
      body: Buffer.from(entry.body_base64, 'base64'),
      bodyBytes: entry.body_bytes,
      headers: entry.headers,
    },
    timeNs: BigInt(entry.timestamp_ns),
  }
}

/** The error for an unknown message. It says how far back each channel's records go. */
export function notFound(
  broker: Broker,
  topic: Topic,
  channels: readonly ChannelName[],
): HttpError {
  const details = channels.flatMap((channel) => {
    const { oldestMs = 0, missingUntilMs = 0 } = coverageOf(broker, topic, channel) ?? {}
    const sinceMs = Math.max(oldestMs, missingUntilMs)
    if (sinceMs === 0) return []
    return `the records of channel ${channel} go back to ${new Date(sinceMs).toISOString()}`
  })
  return new HttpError(404, 'MESSAGE_NOT_FOUND', {}, details.join(', and ') || undefined)
}
