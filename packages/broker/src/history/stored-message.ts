// Reads one message by its sequence number.

import { MESSAGE_BODY_OFFSET, MESSAGE_ID_OFFSET } from '@tsq/protocol'

import type { FoundFrame } from '../log/reading/found-frame.ts'
import { findOne } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'

interface ReadPart {
  readonly log: TopicLog
  readonly idPrefixes: readonly number[]
  readonly intake: { idOf(sequence: number): string }
}

/** @throws if a read fails. */
export function messageIdOf(part: ReadPart, sequence: number): string {
  const frame = part.idPrefixes.length > 1 ? frameOf(part, sequence) : undefined
  if (frame === undefined) return part.intake.idOf(sequence)
  return frame.bytes.toString(
    'latin1',
    frame.start + MESSAGE_ID_OFFSET,
    frame.start + MESSAGE_BODY_OFFSET,
  )
}

/** Undefined if the message is no longer stored. @throws if a read fails. */
export function frameOf({ log }: ReadPart, sequence: number): FoundFrame | undefined {
  const found = findOne(log, sequence)
  if (found.kind === 'frame') return found
  if (found.error !== undefined) throw found.error
  return undefined
}
