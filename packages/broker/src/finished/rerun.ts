import { type ChannelName, HEADERS_LENGTH_BYTES } from '@tsq/protocol'

import { messageOfRecord } from '../channel/finished/format.ts'
import { ReturnTargets } from '../dead/return-targets.ts'
import { callKeyOf } from '../dedupe/call-keys.ts'
import { publishIdFinder } from '../kept/kept-index.ts'
import { diskFailure, whenStored } from '../log/outcomes.ts'
import type { KeptEntry } from '../peek/kept.ts'
import { checkRoomToReturn } from '../publishing/max-depth.ts'
import { isSufficient, recordChange } from '../topic/part/recording.ts'
import type { Topic } from '../topic/topic.ts'

/**
 * Publishes the message of a record again, to one channel, unless a message with its publish id is
 * pending. The record stays. Resolves once the publish is acknowledged.
 *
 * @param token lets `repeatOf` recognize a repetition, unless the message is routed to a partition.
 * @throws {PublishFailure}
 */
export async function rerunRecord(
  topic: Topic,
  channel: ChannelName,
  messageId: string,
  { part: records, frame }: KeptEntry,
  token?: string,
): Promise<'added' | 'pending'> {
  const { dedupeBy } = topic.settings.forTopic()
  const hasId = publishIdFinder(dedupeBy).findInFrame(frame.bytes, frame.start, frame.hasHeaders)
  // A job without a publish id goes by its first message id, which must find the rerun too.
  const message = { bytes: messageOfRecord(frame, !hasId && dedupeBy === 'id'), hasHeaders: true }
  if (isIdPending(topic, message.bytes)) return 'pending'
  const targets = new ReturnTargets(topic)
  const part = targets.partFor(records, messageId)
  const { intake } = part ?? targets.publisherFor(message)
  if (part !== undefined) checkRoomToReturn(part, channel, message.bytes.length)
  const sequence = intake.publishFor(channel, message.bytes, true)
  const call = callKeyOf(token)
  const record = part && call && recordChange(part, sequence, { kind: 'rerun' }, call)
  await whenStored(intake, sequence, sequence + 1)
  if (part !== undefined && record !== undefined) await isSufficient(part, record)
  return 'added'
}

function isIdPending(topic: Topic, message: Buffer): boolean {
  const id = publishIdFinder(topic.settings.forTopic().dedupeBy)
  const body = HEADERS_LENGTH_BYTES + message.readUInt16BE(0)
  if (!id.find(message, HEADERS_LENGTH_BYTES, body, message.length)) return false
  const { value } = id
  return topic.parts.some(({ intake }) => {
    const pending = intake.tracked?.pending
    if (pending?.error !== undefined) throw diskFailure(pending.error)
    return (pending?.find(value.bytes, value.start, value.end) ?? 0) > 0
  })
}
