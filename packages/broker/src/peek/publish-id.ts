// Finds messages by the id that their publisher gave them.

import {
  type ChannelName,
  extensionBytesAt,
  frameBytesAt,
  HEADERS_AT,
  isRecordTopic,
  MESSAGE_BODY_OFFSET,
} from '@tsq/protocol'

import { isParentTime } from '../log/parents.ts'
import { splitRecord } from '../channel/finished/format.ts'
import { idFormsOf } from './filter.ts'
import { checkedSequenceOf } from '../history/positions.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'
import { EXACT_TO_MS, publishedMsAt } from '../log/reading/frame-time.ts'
import { frameOf, messageIdOf } from '../history/stored-message.ts'

/**
 * The ids of the pending messages with a publish id, at most one per log and key. If there is none, those within `dedupe_for`.
 *
 * @throws if a read fails or has failed, so that the answer is unknown.
 */
export function resolvePublishId(topic: Topic, publishId: string): string[] {
  const forms = idFormsOf(publishId)
  for (const { intake } of topic.parts) intake.commitPublishes()
  for (const { intake } of topic.parts) intake.replayReader?.complete()
  const pending = search(topic, forms, pendingIn)
  if (pending.length === 1) return pending
  // A replacement that came too late for a run may be in another log, and has the id now.
  if (pending.length > 1) return [...new Set([...search(topic, forms, waitingIn), ...pending])]
  for (const { intake } of topic.parts)
    if (intake.tracked?.pending.error) throw intake.tracked.pending.error
  return search(topic, forms, recentIn)
}

/** The ids of the messages that `find` gives in each log, for the first form of an id that has any. */
function search(
  topic: Topic,
  forms: readonly Buffer[],
  find: (part: TopicPart, id: Buffer) => readonly number[],
): string[] {
  const ids: string[] = []
  for (const part of topic.parts) {
    for (const form of forms) {
      const sequences = find(part, form)
      for (const sequence of sequences) ids.push(messageIdOf(part, sequence))
      if (sequences.length > 0) break
    }
  }
  return ids
}

function pendingIn({ intake }: TopicPart, id: Buffer): readonly number[] {
  return intake.tracked?.pending.findAll(id, 0, id.length) ?? []
}

function waitingIn(part: TopicPart, id: Buffer): readonly number[] {
  return pendingIn(part, id).filter((one) => !part.intake.tracked!.pending.isRunning(one))
}

function recentIn({ intake }: TopicPart, id: Buffer): readonly number[] {
  const recent = intake.findRecent(id)
  return recent > 0 ? [recent] : []
}

/** The id of the last retry that a channel remembers of a dead message, or else `id` itself. */
export function lastRetryOf(topic: Topic, channel: ChannelName, id: string): string {
  for (const part of topic.parts) {
    const sequence = checkedSequenceOf(part, id)
    if (sequence === undefined) continue
    const last = part.channels.get(channel)?.view().messages.completions?.lastRetryOf(sequence)
    return last === undefined || last === sequence ? id : messageIdOf(part, last)
  }
  return id
}

/** A copy of a message; undefined if it is no longer stored. @throws if a read fails. */
export function readContent(
  topic: Topic,
  id: string,
):
  | {
      readonly body: Buffer
      readonly headers: string | undefined
      readonly publishedMs: number
      /** The end of the delay that it was published with, in Unix ms. */
      readonly dueMs: number | undefined
    }
  | undefined {
  for (const part of topic.parts) {
    const sequence = checkedSequenceOf(part, id)
    const frame = sequence === undefined ? undefined : frameOf(part, sequence)
    if (frame === undefined) continue
    const { bytes, start, hasHeaders } = isRecordTopic(part.name) ? splitRecord(frame).frame : frame
    const at = start + MESSAGE_BODY_OFFSET
    const body = hasHeaders ? at + extensionBytesAt(bytes, at) : at
    return {
      body: Buffer.from(bytes.subarray(body, start + frameBytesAt(bytes, start))),
      headers: hasHeaders ? bytes.toString('utf8', at + HEADERS_AT, body) : undefined,
      publishedMs: Math.floor(publishedMsAt(bytes, start) + EXACT_TO_MS),
      dueMs: frame.dueMs > 0 && !isParentTime(frame.dueMs) ? frame.dueMs : undefined,
    }
  }
  return undefined
}

/**
 * The message id of a run that a channel still has in flight, although a replacement has taken its
 * publish id and waits for it. Undefined if there is none, or the run has its id back.
 */
export function replacedRunOf(
  topic: Topic,
  channel: ChannelName,
  publishId: string,
): string | undefined {
  for (const part of topic.parts) {
    const pending = part.intake.tracked?.pending
    const log = part.channels.get(channel)
    if (pending === undefined || log === undefined || log.inFlightCount === 0) continue
    const { admin } = log
    part.intake.commitPublishes()
    for (const id of idFormsOf(publishId)) {
      const run = pending
        .findOtherRuns(id)
        .find((one) => admin.isRunning(one) && !admin.isDying(one))
      if (run !== undefined) return messageIdOf(part, run)
    }
  }
  return undefined
}
