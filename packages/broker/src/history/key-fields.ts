// Looks for the fields that `order_by` and `dedupe_by` name in a topic's waiting messages.

import {
  type ChannelName,
  extensionBytesAt,
  fieldsOf,
  frameBytesAt,
  MESSAGE_BODY_OFFSET,
} from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import { ValueFinder } from '../json/value-finder.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import type { PartSet, PartState } from '../part/part-state.ts'
import type { TopicSettings } from '../settings/topic-settings.ts'
import type { Clock } from '../time/clock.ts'
import { deadlineOn, existingIn, pendingIn, readEach, until } from './counting.ts'

/** So many of a log's newest messages are read first. Its producers may have begun to send a field only lately. */
const NEWEST = 1_000
/** These take precedence over the fields. */
const HEADERS = { order_by: '##key', dedupe_by: '##id' }

export interface KeyField {
  readonly setting: keyof typeof HEADERS
  /** Such as `json:/customer`. */
  readonly field: string
}

export interface FieldTrial extends KeyField {
  /** How many waiting messages were read. The search ends at the first match. */
  checked: number
  hasMatch: boolean
  /** A copy of the body of one message that lacks the field. */
  example?: Buffer
}

/** The fields that the topic or one of its channels names. */
export function keyFieldsOf(settings: TopicSettings): KeyField[] {
  const channels = [undefined, ...Object.keys(settings.view().channels)] as (
    | ChannelName
    | undefined
  )[]
  const orders = channels.flatMap((name) => fieldsOf(settings.forChannel(name).orderBy))
  return [
    ...Array.from(new Set(orders), (field) => ({ setting: 'order_by', field }) as const),
    ...fieldsOf(settings.forTopic().dedupeBy).map(
      (field) => ({ setting: 'dedupe_by', field }) as const,
    ),
  ]
}

/** Reads until each field has a match, or for as long as a count may take. */
export function* tryKeyFields(
  { parts }: PartSet,
  fields: readonly KeyField[],
  clock: Clock,
): Steps<FieldTrial[]> {
  const isLate = deadlineOn(clock)
  const trials = fields.map((one): FieldTrial => ({ ...one, checked: 0, hasMatch: false }))
  const finders = fields.map(({ setting, field }) => new ValueFinder(field, HEADERS[setting]))
  const isDone = (): boolean => trials.every(({ hasMatch }) => hasMatch)
  const visit = (frame: FoundFrame): void => {
    for (const [i, trial] of trials.entries()) {
      if (trial.hasMatch) continue
      const finder = finders[i]!
      trial.checked += 1
      // A fallback id would hide a mistyped field.
      trial.hasMatch =
        finder.findInFrame(frame.bytes, frame.start, frame.hasHeaders) && !finder.isFallback
      trial.example ??= bodyOf(frame)
    }
  }
  for (const part of parts) {
    const { log } = part
    const newest = log.countBack(log.committedSequence, NEWEST)
    const isWaiting = (at: number): boolean => waits(part, at)
    for (const range of [existingIn(log, newest, log.committedSequence), mayWait(part, newest)])
      yield* readEach(log, until(range, isDone), isWaiting, isLate, visit)
  }
  return trials
}

function waits({ channels, releasedSequence, removals }: PartState, sequence: number): boolean {
  if (removals.isOmitted(sequence)) return false
  if (sequence >= releasedSequence) return true
  return channels.values().some((one) => !one.isEphemeral && one.admin.isPending(sequence))
}

/** Messages below `end`, ascending: from the oldest that may be waiting on. */
function mayWait({ channels, log, releasedSequence }: PartState, end: number): Iterable<number> {
  let oldest = releasedSequence
  for (const channel of channels.values()) {
    const [first = Infinity] = channel.isEphemeral ? [] : pendingIn(channel, end)
    oldest = Math.min(oldest, first)
  }
  return existingIn(log, oldest, end)
}

function bodyOf({ bytes, start, hasHeaders }: FoundFrame): Buffer {
  const at = start + MESSAGE_BODY_OFFSET
  const body = hasHeaders ? at + extensionBytesAt(bytes, at) : at
  return Buffer.from(bytes.subarray(body, start + frameBytesAt(bytes, start)))
}
