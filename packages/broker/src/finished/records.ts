// Lists a channel's finished records, and tells which time they cover.

import { type ChannelName, frameBytesAt } from '@tsq/protocol'

import { deadTopicName, recordTopicName } from '../base/dead-letter-names.ts'
import type { Steps } from '../base/steps.ts'
import { splitRecord } from '../channel/finished/format.ts'
import { sequenceOf } from '../history/positions.ts'
import { firstKeptIn } from '../kept/kept-index.ts'
import { EXACT_TO_MS, publishedMsAt } from '../log/reading/frame-time.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { DeadLetterFilter } from '../peek/filter.ts'
import { showRecord } from '../peek/kept.ts'
import { FRAME_WORK, type LogPage, MAX_PAGE_BYTES, MAX_WORK, type PageQuery } from '../peek/page.ts'
import type { PeekedMessage } from '../peek/peek.ts'
import type { Clock } from '../time/clock.ts'
import type { Topics } from '../topic/dead-letter-source.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'

// A log can only be read forwards, so it is listed backwards in ranges of at most this size.
const RANGE_RECORDS = 2_048
const RANGE_BYTES = 1024 * 1024

type RecordQuery = Pick<PageQuery, 'where' | 'name' | 'after' | 'limit' | 'maxBytes'>

/** What a node has of a channel's records. Times are in Unix ms. */
export interface RecordCoverage {
  readonly count: number
  readonly oldestMs: number | undefined
  /** Records up to this time may be missing, because of a limit, a discard, a failure or a time without the setting. */
  readonly missingUntilMs: number | undefined
}

/** The topic with a channel's records, including those of this turn. Undefined before the first. */
export function recordsOf(topics: Topics, topic: Topic, channel: ChannelName): Topic | undefined {
  for (const part of topic.parts) part.channels.get(channel)?.recorder?.flush()
  for (const part of topics.find(deadTopicName(topic.name, channel) ?? '')?.parts ?? [])
    part.flushRecords()
  return topics.find(recordTopicName(topic.name, channel) ?? '')
}

/** Undefined if the channel neither writes records nor has any. @throws if a read fails. */
export function coverageOf(
  topics: Topics & { readonly clock: Clock },
  topic: Topic,
  channel: ChannelName,
): RecordCoverage | undefined {
  const parts = recordsOf(topics, topic, channel)?.parts ?? []
  const recorders = topic.parts.flatMap(({ channels }) => channels.get(channel)?.recorder ?? [])
  let missingUntilMs = Math.max(0, ...recorders.map((recorder) => recorder.missingUntilMs))
  let oldestMs = Infinity
  let count = 0
  for (const part of parts) {
    const kept = part.kept?.channel
    if (kept === undefined) continue
    count += part.kept!.count
    missingUntilMs = Math.max(missingUntilMs, part.kept!.missingUntilMs)
    const [first] = framesIn(part, firstKeptIn(kept), part.log.committedSequence)
    if (first === undefined) continue
    const firstMs = Math.floor(publishedMsAt(first.frame.bytes, first.frame.start) + EXACT_TO_MS)
    oldestMs = Math.min(oldestMs, firstMs)
    if (kept.pendingCount >= kept.settings.maxDepth.messages)
      missingUntilMs = Math.max(missingUntilMs, firstMs)
  }
  if (count === 0 && recorders.length === 0) return undefined
  // While the setting is off, the records that are left say nothing of the latest messages.
  if (recorders.length === 0) missingUntilMs = topics.clock.wallMs()
  return {
    count,
    oldestMs: oldestMs < Infinity ? oldestMs : undefined,
    missingUntilMs: Math.ceil(missingUntilMs) || undefined,
  }
}

/** Lists up to `limit` records from each log, newest first. @throws if a read fails. */
export function* listRecords(records: Topic, query: RecordQuery): Steps<LogPage[]> {
  const parts = records.listedParts
  const pages: LogPage[] = []
  for (const part of parts) pages.push(yield* listLog(part, query, parts.length))
  return pages
}

/** @param logs how many logs share the limits of the request. */
function* listLog(part: TopicPart, query: RecordQuery, logs: number): Steps<LogPage> {
  const { log } = part
  const filter = new DeadLetterFilter({ where: query.where, name: query.name })
  const positions = query.after.map((id) => sequenceOf(part, id) ?? Infinity)
  const start = Math.min(log.committedSequence, ...positions)
  const messages: PeekedMessage[] = []
  const downTo = (sequence: number, more: boolean): LogPage => ({
    messages,
    last: sequence < start ? part.intake.idOf(sequence) : undefined,
    more,
  })
  let bytes = 0
  for (let end = start, work = 0; ;) {
    const kept = part.kept?.channel
    // A log that was closed meanwhile must not look complete.
    if (kept === undefined) return downTo(end, part.isExiting)
    const first = firstKeptIn(kept)
    if (end <= first) return downTo(end, false)
    if (work >= MAX_WORK / logs) return downTo(end, true)
    const wanted = filter.matchesAll ? query.limit + 1 : RANGE_RECORDS
    const from = startOfRange(log, first, end, wanted)
    const matches: [sequence: number, message: PeekedMessage][] = []
    for (const { sequence, frame } of framesIn(part, from, end)) {
      work += FRAME_WORK + frameBytesAt(frame.bytes, frame.start)
      if (filter.matchesAll || filter.matches(splitRecord(frame).frame))
        matches.push([sequence, showRecord(frame, query.maxBytes)])
    }
    for (const [sequence, message] of matches.toReversed()) {
      if (messages.length === query.limit || bytes >= MAX_PAGE_BYTES / logs)
        return downTo(sequence + 1, true)
      messages.push(message)
      bytes += message.body_base64.length + (message.headers?.length ?? 0)
      bytes += message.result_json?.length ?? 0
    }
    end = from
    yield
  }
}

/** Where a range of at most `max` records begins that ends at `end`. It is never empty. */
function startOfRange(log: TopicLog, first: number, end: number, max: number): number {
  for (let count = max; ; count = Math.ceil(count / 2)) {
    const from = Math.max(first, log.countBack(end, count))
    if (count === 1 || log.diskBytesBetween(from, end) <= RANGE_BYTES) return from
  }
}

/** The records of a range that are still kept. Each frame is borrowed until the next. */
function* framesIn(
  { log, kept }: TopicPart,
  from: number,
  to: number,
): Iterable<{ sequence: number; frame: FoundFrame }> {
  const reader = new LogReader(log, Infinity)
  for (let sequence = from; sequence < to;) {
    const frame = reader.find(sequence)
    if (frame.kind === 'gap' && frame.error !== undefined) throw frame.error
    if (frame.kind === 'frame' && kept!.channel!.admin.isPending(sequence))
      yield { sequence, frame }
    sequence = frame.kind === 'gap' ? frame.next : sequence + 1
  }
}
