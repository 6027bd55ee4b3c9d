// What a dead letter or a finished record says of its message.

import { recordedErrorIn, recordIn, type ResponseBody } from '@tsq/admin/responses'
import {
  type Broker,
  coverageOf,
  deadTopicName,
  findKept,
  isSameOrLater,
  recordsOf,
  showKept,
  showRecord,
  type Steps,
  type Topic,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

export type Headers = Readonly<Record<string, unknown>>

/** What has become of a message in one channel. */
export type ChannelView = Omit<ResponseBody<'MessageStatus'>['channels'][number], 'channel'> & {
  /** The headers of its dead letter or record. */
  readonly endHeaders?: Headers | undefined
  readonly reports?: Reports | undefined
}

/** What a job's run has reported, or has been told. Only job calls show it. */
export interface Reports {
  readonly stopping?: true | undefined
  /** As JSON. */
  readonly progress?: string | undefined
  /** As JSON. */
  readonly result?: string | undefined
  readonly resultError?: string | undefined
}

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
export function* endOf(
  broker: Broker,
  topic: Topic,
  channel: ChannelName,
  { id, publishId }: { readonly id: string | undefined; readonly publishId: string | undefined },
  maxBytes = 1,
): Steps<End | undefined> {
  const wanted = publishId === undefined ? { messageId: id! } : { publishId }
  const sources = [
    ['finished', recordsOf(broker, topic, channel)],
    ['dead', broker.find(deadTopicName(topic.name, channel) ?? '')],
  ] as const
  let latest: End | undefined
  for (const [state, kept] of sources) {
    const entry = kept && (yield* findKept(topic, kept, wanted))
    if (entry === undefined) continue
    const show = state === 'finished' ? showRecord : showKept
    const end = endIn(state, show(entry.frame, maxBytes))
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

export function endIn(state: 'finished' | 'dead', entry: ReturnType<typeof showKept>): End {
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
      endHeaders: headers,
      reports: record && { result: entry.result_json, resultError: text('result_error') },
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

/** The time since which a channel's records are complete. Undefined if it has none. */
export function recordsSince(
  broker: Broker,
  topic: Topic,
  channel: ChannelName,
): number | undefined {
  const { oldestMs = 0, missingUntilMs = 0 } = coverageOf(broker, topic, channel) ?? {}
  return Math.max(oldestMs, missingUntilMs) || undefined
}
