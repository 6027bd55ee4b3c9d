// Recognizes a call that is repeated because its response was lost. See docs/dev/jobs.md#tokens.

import { extensionBytesAt, frameBytesAt, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import { type CallKey, callKeyOf } from '../dedupe/call-keys.ts'
import { type Change, readChange } from '../dedupe/change-records.ts'
import { cancelledBy } from '../dedupe/directives.ts'
import { whenStored } from '../log/outcomes.ts'
import { frameOf, messageIdOf } from '../history/stored-message.ts'
import { confirmChannels } from './part/confirming.ts'
import type { TopicPart } from './part.ts'
import type { Topic } from './topic.ts'

/** The record that the first attempt of a call has written. */
export interface FirstAttempt {
  readonly part: TopicPart
  readonly record: number
  /** The message that was changed. Undefined if emptying a paused topic has dropped the record. */
  readonly messageId: string | undefined
  /** Undefined for a cancellation record, and for a record that was dropped. */
  readonly change: Change | undefined
}

export type Repeat = Pick<FirstAttempt, 'messageId' | 'change'>

/**
 * Returns undefined unless a cancellation, promotion or rerun with this token has changed a message
 * within `dedupe_for`. Otherwise the promise resolves once that change is durable.
 *
 * @throws {NotDurable}, {PublishFailure}, or the error of a read.
 */
export function repeatOf(topic: Topic, token: string): Promise<Repeat> | undefined {
  const first = firstAttemptOf(topic, callKeyOf(token))
  return first && confirm(first)
}

/** Whether a call of any kind with this token has made its change. Unlike {@link repeatOf}, this only looks. */
export function hasApplied(topic: Topic, token: string): boolean {
  const call = callKeyOf(token)!
  return topic.parts.some(({ intake }) => intake.findCall(call) > 0)
}

/** The first attempt may be waiting for checkpoints too, which its record does not tell. */
async function confirm({ part, record, messageId, change }: FirstAttempt): Promise<Repeat> {
  await Promise.all([
    whenStored(part.intake, record, record + 1),
    confirmChannels(part, [...part.channels.values()]),
  ])
  return { messageId, change }
}

/** @throws {NotDurable}, or the error of a read. */
export function firstAttemptOf(topic: Topic, call: CallKey | undefined): FirstAttempt | undefined {
  if (call === undefined) return undefined
  for (const part of topic.parts) {
    const record = part.intake.findCall(call)
    if (record === 0) continue
    // Only a committed record can be read. If its write fails, the log forgets the call.
    if (record >= part.log.committedSequence) part.commit()
    if (part.intake.findCall(call) === 0) continue
    part.durability.check()
    return { part, record, ...readRecord(part, record) }
  }
  return undefined
}

function readRecord(part: TopicPart, record: number): Repeat {
  const frame = frameOf(part, record)
  if (frame === undefined) return { messageId: undefined, change: undefined }
  const { bytes, start } = frame
  const begin = start + MESSAGE_BODY_OFFSET
  const [headers, body] = [begin + HEADERS_AT, begin + extensionBytesAt(bytes, begin)]
  const found = readChange(bytes, headers, body, start + frameBytesAt(bytes, start))
  const change = found?.change
  if (change !== undefined && 'messageId' in change) return { messageId: change.messageId, change }
  const sequence = found?.sequence ?? cancelledBy(bytes, headers, body)
  return { messageId: sequence > 0 ? messageIdOf(part, sequence) : undefined, change }
}
