// Finds a dead letter or a finished record by an id, through the index of its log.

import { CHILDREN_HEADER, frameBytesAt, HeaderFinder, parseFamilyLink } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import { RECORD_ENDING, splitRecord } from '../channel/finished/format.ts'
import { sequenceOf } from '../history/positions.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import { type FoundFrame, headerTextOf } from '../log/reading/found-frame.ts'
import { findOne } from '../log/reading/log-reader.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'
import { idFormsOf } from './filter.ts'
import { type PeekedMessage, showMessage } from './peek.ts'

const CHILDREN = new HeaderFinder(CHILDREN_HEADER, { isRare: true })

/** A message id may also be that of the dead letter or record itself. */
export type KeptId = { readonly messageId: string } | { readonly publishId: string }

export interface KeptPlace {
  readonly part: TopicPart
  readonly sequence: number
}

export interface KeptEntry extends KeptPlace {
  /** A copy. */
  readonly frame: FoundFrame
}

/**
 * The latest entry with an id. A publish id no longer finds a dead letter once a later message has
 * used it.
 *
 * @param kept the topic with the dead letters or records of a channel of `source`.
 * @throws if a read fails, so that the answer is unknown.
 */
export function* findKept(source: Topic, kept: Topic, id: KeptId): Steps<KeptEntry | undefined> {
  let latest: KeptEntry | undefined
  for (const part of kept.listedParts) {
    const sequence = yield* sequenceIn(part, id, source.settings.forTopic().dedupeBy)
    const entry = entryAt(part, sequence)
    if (entry !== undefined && (latest === undefined || compareAges(entry, latest) >= 0))
      latest = entry
  }
  return latest
}

/**
 * Where the dead letters with a publish id are, including those whose id was used again. The oldest
 * log comes first, and each log's letters are ascending. Some may be gone.
 *
 * @throws if a read fails.
 */
export function* findAllDead(source: Topic, dead: Topic, publishId: string): Steps<KeptPlace[]> {
  const places: KeptPlace[] = []
  for (const part of dead.listedParts) {
    const index = yield* part.kept!.index(source.settings.forTopic().dedupeBy)
    const sequences = idFormsOf(publishId).flatMap((form) => index?.findAll(form) ?? [])
    for (const sequence of sequences.toSorted((a, b) => a - b)) places.push({ part, sequence })
  }
  return places
}

/** Undefined if the entry is gone, or is being removed. @throws if a read fails. */
export function entryAt(part: TopicPart, sequence: number): KeptEntry | undefined {
  if (sequence < part.log.firstSequence || part.returning.has(sequence)) return undefined
  if (part.kept?.channel?.admin.isPending(sequence) !== true) return undefined
  const found = findOne(part.log, sequence)
  if (found.kind === 'gap' && found.error !== undefined) throw found.error
  if (found.kind === 'gap') return undefined
  const end = found.start + frameBytesAt(found.bytes, found.start)
  const bytes = Buffer.from(found.bytes.subarray(found.start, end))
  return { part, sequence, frame: { ...found, bytes, start: 0 } }
}

/** Whether a record is that of a cancelled or replaced parent, which has taken its children with it. */
export function hasLostChildren({ frame }: KeptEntry): boolean {
  const count = parseFamilyLink(headerTextOf(frame, CHILDREN))?.count ?? 0
  const ending = headerTextOf(frame, RECORD_ENDING)
  return count > 0 && (ending === 'cancelled' || ending === 'replaced')
}

function compareAges(a: KeptEntry, b: KeptEntry): number {
  return publishedMsAt(a.frame.bytes, 0) - publishedMsAt(b.frame.bytes, 0)
}

/** Returns 0 for an unknown id. */
function* sequenceIn(part: TopicPart, id: KeptId, dedupeBy: string): Steps<number> {
  const index = yield* part.kept!.index(dedupeBy)
  if (index === undefined) return 0
  if ('messageId' in id) {
    const bytes = Buffer.from(id.messageId)
    return index.byMessageId.find(bytes, 0, bytes.length) || (sequenceOf(part, id.messageId) ?? 0)
  }
  const found = idFormsOf(id.publishId).map((form) => index.byPublishId.find(form, 0, form.length))
  const sequence = Math.max(...found)
  return part.kept!.isOutdated(sequence) ? 0 : sequence
}

/** Shows an entry as a message that waits in the channel `kept`. */
export function showKept(frame: FoundFrame, maxBytes: number): PeekedMessage {
  const listed = { sequence: 0, state: 'waiting', attempts: 0, dueMs: undefined, owner: 0 } as const
  return showMessage(frame, listed, undefined, maxBytes).message
}

/** Like {@link showKept}, for a finished record. Its result is never truncated. */
export function showRecord(record: FoundFrame, maxBytes: number): PeekedMessage {
  const { frame, resultJson } = splitRecord(record)
  const message = showKept(frame, maxBytes)
  return resultJson === undefined ? message : { ...message, result_json: resultJson }
}
