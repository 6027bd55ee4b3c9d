// Decides whether a parent may run, from the finished records and the dead letters of its children.
// See docs/dev/children.md#failed-children.

import { CHILD_HEADER, frameBytesAt, HeaderFinder, messageIdAfter } from '@tsq/protocol'

import { deadTopicName, recordTopicName } from '../../base/dead-letter-names.ts'
import type { Steps } from '../../base/steps.ts'
import type { ChannelLog } from '../../channel/channel-log.ts'
import { failureHeadersOf } from '../../channel/dead/format.ts'
import { RECORD_ENDING } from '../../channel/finished/format.ts'
import type { ChildrenVerdict } from '../../channel/host.ts'
import type { KeptIndex } from '../../kept/kept-index.ts'
import type { KeptLog } from '../../kept/kept-log.ts'
import type { Children } from '../../log/parents.ts'
import { type FoundFrame, headerTextOf } from '../../log/reading/found-frame.ts'
import { publishedMsAt } from '../../log/reading/frame-time.ts'
import { findOne } from '../../log/reading/log-reader.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { PartHost } from '../part-host.ts'
import type { PartCore } from './core.ts'

const CHILD = new HeaderFinder(CHILD_HEADER, { isRare: true })
const ERROR = new HeaderFinder('##finished_error')
const RESULT_ERROR = new HeaderFinder('##finished_result_error')

/** A step ends after this many children, or once it has read this many bytes. */
const STEP = { children: 64, bytes: 256 * 1024 }

/** A log of records or of dead letters, whose index is complete. */
interface Source {
  readonly kept: KeptLog
  readonly index: KeptIndex
  readonly log: TopicLog
  readonly problemOf: (frame: FoundFrame) => string | undefined
}

interface End {
  /** Undefined if the child has succeeded. */
  readonly problem: string | undefined
  readonly timeMs: number
  readonly bytes: number
}

/** See `ChannelHost.judgeChildren`. The verdict names the first child that has failed. */
export function* judgeChildren(
  { name }: PartCore,
  host: PartHost,
  channel: ChannelLog,
  children: Children,
  dedupeBy: string,
): Steps<ChildrenVerdict> {
  const records = recordTopicName(name, channel.name)
  const dead = deadTopicName(name, channel.name)
  channel.recorder?.flush()
  const isUnopened = [records, dead].some((one) => one !== undefined && host.isUnopened?.(one))
  if (isUnopened || (channel.recorder?.count ?? 0) > 0) return 'unknown'
  for (let at = 0; at < children.count;) {
    if (at > 0) yield
    const sources = [
      ...(yield* sourcesOf(host, records, dedupeBy, problemOfRecord)),
      ...(yield* sourcesOf(host, dead, dedupeBy, problemOfDeadLetter)),
    ]
    const stepEnd = Math.min(at + STEP.children, children.count)
    for (let bytes = 0; at < stepEnd && bytes < STEP.bytes; at++) {
      const id = messageIdAfter(children.id, at)
      // A child that runs again is a new message, which has the first one's id as its publish id.
      const end = latestEnd(sources, id, true) ?? latestEnd(sources, id, false)
      if (end?.problem !== undefined) return { error: `child ${id} ${end.problem}` }
      // In a channel that keeps no results, such as an archiver's, a missing record proves nothing.
      if (end === undefined && channel.settings.keepResults)
        return { error: `child ${id} is lost: it was discarded, or its record is gone` }
      bytes += end?.bytes ?? 0
    }
  }
  return 'succeeded'
}

function* sourcesOf(
  host: PartHost,
  topic: string | undefined,
  dedupeBy: string,
  problemOf: Source['problemOf'],
): Steps<Source[]> {
  const sources: Source[] = []
  for (const { kept } of host.partsOf(topic ?? '') ?? []) {
    const index = kept && (yield* kept.index(dedupeBy))
    const log = kept?.channel?.view().log
    if (index !== undefined && log !== undefined)
      sources.push({ kept: kept!, index, log, problemOf })
  }
  return sources
}

/** @throws if a read fails. */
function latestEnd(sources: readonly Source[], id: string, isRetry: boolean): End | undefined {
  // The index has a publish id as JSON.
  const key = Buffer.from(isRetry ? `"${id}"` : id)
  let latest: End | undefined
  for (const { kept, index, log, problemOf } of sources) {
    const table = isRetry ? index.byPublishId : index.byMessageId
    const sequence = table.find(key, 0, key.length)
    if (sequence < log.firstSequence || kept.channel?.admin.isPending(sequence) !== true) continue
    const frame = findOne(log, sequence)
    if (frame.kind === 'gap' && frame.error !== undefined) throw frame.error
    if (frame.kind === 'gap') continue
    // Any other job may have been given the child's id too, but has no parent.
    if (isRetry && (kept.isOutdated(sequence) || headerTextOf(frame, CHILD) === undefined)) continue
    const timeMs = publishedMsAt(frame.bytes, frame.start)
    if (latest === undefined || timeMs >= latest.timeMs)
      latest = { problem: problemOf(frame), timeMs, bytes: frameBytesAt(frame.bytes, frame.start) }
  }
  return latest
}

function problemOfDeadLetter({ bytes, start, hasHeaders }: FoundFrame): string {
  const failure = failureHeadersOf(bytes, start, hasHeaders)
  return `is dead: ${failure.get('error') ?? failure.get('why')}`
}

function problemOfRecord(record: FoundFrame): string | undefined {
  const because = (header: HeaderFinder): string => {
    const text = headerTextOf(record, header)
    return text === undefined ? '' : `: ${JSON.parse(`"${text}"`) as string}`
  }
  const ending = headerTextOf(record, RECORD_ENDING) ?? 'unknown'
  switch (ending) {
    case 'completed': {
      const cause = because(RESULT_ERROR)
      return cause === '' ? undefined : `has finished, but its result was not stored${cause}`
    }
    case 'dropped':
      return `was dead, and was dropped${because(ERROR)}`
    case 'expired':
      return 'has expired'
    case 'unknown':
      return 'was probably given up by its consumer'
    default:
      return `was ${ending}`
  }
}
