// Positions in a topic's log at which a channel can start.

import {
  type ChannelName,
  decodeMessage,
  FRAME_HEADER_BYTES,
  frameBytesAt,
  isWatchingName,
  MESSAGE_ID_BYTES,
  parseChannelName,
  parseTime,
  readIdPrefix,
  readSequence,
} from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { findOne, LogReader } from '../log/reading/log-reader.ts'
import type { Steps } from '../base/steps.ts'
import type { PartSet, PartState } from '../part/part-state.ts'
import { countUnreadBelow, countUnreadMissingFrom } from './unread.ts'

const NS_PER_MS = 1_000_000n
const CHANNEL = 'channel:'

/** The syntax of `from=` and `to=`, for error messages. */
export const POSITION_SYNTAX =
  'beginning, end, a duration ago such as 2h, a time such as 2026-01-31T07:00Z, a message id, id:publish-id or channel:name'

export type Position =
  | { readonly kind: 'beginning' }
  | { readonly kind: 'end' }
  /** Unix ms. */
  | { readonly kind: 'time'; readonly ms: number }
  /** `publishedMs` is the position on a node that does not have the message. */
  | { readonly kind: 'message'; readonly id: string; readonly publishedMs?: number | undefined }
  | { readonly kind: 'channel'; readonly name: ChannelName }

/** A message by nsqd's id, or by its publisher's. */
export interface NamedMessage {
  readonly kind: 'message' | 'publish_id'
  readonly id: string
}

/** Returns undefined for an invalid position. Times without a zone are local. */
export function parsePosition(text: string, nowMs: number): Position | undefined {
  if (text === 'beginning' || text === 'end') return { kind: text }
  if (text.startsWith(CHANNEL)) {
    const name = parseChannelName(text.slice(CHANNEL.length))
    return name && { kind: 'channel', name }
  }
  if (/^[0-9a-f]{16}$/.test(text)) return { kind: 'message', id: text }
  const ms = parseTime(text, nowMs)
  return ms === undefined ? undefined : { kind: 'time', ms }
}

/** A position, resolved in each part of a topic. */
export class ResolvedPosition {
  /** The channel whose position is copied. */
  readonly sourceChannel: ChannelName | undefined
  /** The channel that keeps its unfinished messages from before this position. */
  readonly keepsUnreadOf: ChannelName | undefined
  /** For a position that was given as a message id: the part that has the message. */
  readonly namedIn: PartState | undefined
  readonly #sequences: ReadonlyMap<PartState, number>

  constructor(
    sequences: ReadonlyMap<PartState, number>,
    sourceChannel?: ChannelName,
    keepsUnreadOf?: ChannelName,
    namedIn?: PartState,
  ) {
    this.namedIn = namedIn
    this.#sequences = sequences
    this.sourceChannel = sourceChannel
    this.keepsUnreadOf = keepsUnreadOf
  }

  /**
   * Returns this position for a replay that skips none of the channel's unread messages. Do not use
   * it for a copy of another channel.
   */
  keepingUnread(channel: ChannelName): ResolvedPosition {
    return new ResolvedPosition(this.#sequences, undefined, channel, this.namedIn)
  }

  /** The first message to deliver. Infinity for a part that has joined after the position was resolved. */
  sequenceIn(topic: PartState): number {
    return this.#sequences.get(topic) ?? Infinity
  }
}

/** Resolves a position. Undefined if there is no such message or channel. @throws if a message's time cannot be read. */
export function* resolvePosition(
  { own, parts }: PartSet,
  position: Position,
): Steps<ResolvedPosition | undefined> {
  if (position.kind === 'channel') {
    return own.channels.has(position.name)
      ? new ResolvedPosition(new Map(), position.name)
      : undefined
  }
  if (position.kind !== 'message') {
    const found = new Map<PartState, number>()
    for (const one of parts) found.set(one, yield* sequenceAt(one, position))
    return new ResolvedPosition(found)
  }
  const owner = parts.find((one) => mayHaveIssued(one, position.id))
  if (owner === undefined) {
    const ms = position.publishedMs
    return ms === undefined
      ? undefined
      : yield* resolvePosition({ own, parts }, { kind: 'time', ms })
  }
  const sequence = sequenceOf(owner, position.id)!
  const found = new Map([[owner, sequence]])
  const resolved = (): ResolvedPosition => new ResolvedPosition(found, undefined, undefined, owner)
  if (parts.length === 1) return resolved()
  // With the time of a later message, the other parts would skip theirs in between.
  const ms = firstFrom(owner, sequence)?.publishedMs ?? Infinity
  for (const one of parts) {
    if (one !== owner) found.set(one, yield* sequenceAt(one, { kind: 'time', ms }))
  }
  return resolved()
}

function* sequenceAt(
  topic: PartState,
  position: Exclude<Position, { kind: 'message' | 'channel' }>,
): Steps<number> {
  if (position.kind === 'beginning') return 0
  if (position.kind === 'end') return Infinity
  return yield* topic.log.findPublished(position.ms)
}

/** Undefined for the id of another topic, or one that has not been assigned yet. */
export function sequenceOf({ log, idPrefixes }: PartState, id: string): number | undefined {
  if (id.length !== MESSAGE_ID_BYTES) return undefined
  const end = log.committedSequence
  const sequence = readSequence(Buffer.from(id, 'latin1'), 0, idPrefixes, end)
  return sequence !== -1 && sequence < end ? sequence : undefined
}

/**
 * Like {@link sequenceOf}, but also undefined if another message has the id's sequence number. A restored log gives out the numbers
 * after its backup again, under a new prefix, while applications may still know the ids that had them before.
 *
 * @throws if the message with that number cannot be read.
 */
export function checkedSequenceOf(part: PartState, id: string): number | undefined {
  const sequence = sequenceOf(part, id)
  const { log, idPrefixes } = part
  if (sequence === undefined || idPrefixes.length === 1 || sequence < log.firstSequence)
    return sequence
  const found = findOne(log, sequence)
  if (found.kind === 'frame')
    return readIdPrefix(Buffer.from(id, 'latin1'), 0) === prefixOf(found) ? sequence : undefined
  if (found.error !== undefined) throw found.error
  return sequence
}

function prefixOf({ bytes, start }: FoundFrame): number {
  const frame = bytes.subarray(start + FRAME_HEADER_BYTES, start + frameBytesAt(bytes, start))
  return readIdPrefix(Buffer.from(decodeMessage(frame).id, 'latin1'), 0)
}

/** True after a read error, which the seek then reports as `unreadable`. */
function mayHaveIssued(part: PartState, id: string): boolean {
  try {
    return checkedSequenceOf(part, id) !== undefined
  } catch {
    return true
  }
}

/** Moves a channel to a position. The caller must save its checkpoint. */
export function moveTo(start: ResolvedPosition, topic: PartState, channel: ChannelLog): void {
  const { channels, log } = topic
  // A channel that only watches may be ahead of the topic.
  const { releasedSequence } = channel.view()
  const source = start.sourceChannel && channels.get(start.sourceChannel)
  if (source === channel) return
  topic.removals.omitStopped(channel)
  if (source === undefined) {
    log.addGapsToHoles()
    const from = Math.max(start.sequenceIn(topic), log.firstSequence)
    const sequence = Math.min(from, releasedSequence)
    if (start.keepsUnreadOf === channel.name) channel.admin.copy(channel, sequence)
    else channel.admin.seek(sequence)
  } else {
    channel.admin.copy(source)
  }
  topic.removals.omitFrom(channel)
}

/** The effect of a seek, as reported to users. */
export interface SeekPreview {
  /** The id of the first message; `null` if there is none yet, or with `unreadable`. */
  readonly from: string | null
  /** When that was published. */
  readonly time: string | null
  /** How many messages the channel gets from there on, up to now. */
  readonly messages: number
  /** How many unfinished messages it loses. */
  readonly skipped: number
  /** The read error that left the first message unknown. */
  readonly unreadable?: string
}

/** Describes a move without making it. @param name the channel to move, if it exists. */
export function previewSeek(
  { parts }: PartSet,
  start: ResolvedPosition,
  name = start.keepsUnreadOf,
): SeekPreview {
  let messages = 0
  let unread = 0
  let first: First | undefined
  let unreadable: string | undefined
  for (const one of parts) {
    const { log } = one
    log.addGapsToHoles()
    const source = start.sourceChannel && one.channels.get(start.sourceChannel)
    const from = Math.max(source?.usage.floor ?? start.sequenceIn(one), log.firstSequence)
    const channel = name && one.channels.get(name)
    if (source === undefined) {
      messages += countReplayed(one, from, one.reachableSequence)
      if (channel !== undefined && start.keepsUnreadOf !== undefined)
        messages -= one.removals.countPendingIn(channel, from)
    } else {
      const omitted = source === channel ? 0 : one.removals.countPendingIn(source)
      messages += source.pendingCount - omitted
    }
    if (channel === undefined && one.channels.keys().every(isWatchingName)) {
      // A topic without channels keeps its messages for the first one.
      unread += countReplayed(one, one.releasedSequence, Math.min(from, one.reachableSequence))
    } else if (channel !== undefined) {
      unread += source ? countUnreadMissingFrom(channel, source) : countUnreadBelow(channel, from)
    }
    try {
      // Callers move other logs to the time of a named message, even if that was cancelled.
      const found = firstFrom(one, one === start.namedIn ? from : firstReplayed(one, from))
      if (found !== undefined && found.publishedMs < (first?.publishedMs ?? Infinity)) first = found
    } catch (error) {
      unreadable = (error as Error).message
    }
  }
  // Callers move other partitions to this time, so a later message must not stand in for the first.
  if (unreadable !== undefined) first = undefined
  const time = first && new Date(first.publishedMs).toISOString()
  const kept = start.keepsUnreadOf === undefined ? 0 : unread
  return {
    from: first?.id ?? null,
    time: time ?? null,
    messages: messages + kept,
    skipped: unread - kept,
    ...(unreadable !== undefined && { unreadable }),
  }
}

function countReplayed({ log, removals }: PartState, from: number, to: number): number {
  return log.countBetween(from, to) - removals.countOmitted(from, to)
}

function firstReplayed({ log, removals }: PartState, from: number): number {
  let sequence = log.holes.skip(from)
  while (removals.isOmitted(sequence)) sequence = log.holes.skip(removals.omitted.skip(sequence))
  return sequence
}

interface First {
  readonly id: string
  readonly publishedMs: number
}

/** The first existing message at or after `from`. @throws if a read fails. */
export function firstFrom({ log }: PartState, from: number): First | undefined {
  const reader = new LogReader(log)
  let sequence = Math.max(from, log.firstSequence)
  while (sequence < log.committedSequence) {
    const found = reader.find(sequence)
    if (found.kind === 'frame') {
      const { bytes, start } = found
      const frame = bytes.subarray(start + FRAME_HEADER_BYTES, start + frameBytesAt(bytes, start))
      const { id, timestampNs } = decodeMessage(frame)
      return { id, publishedMs: Number(timestampNs / NS_PER_MS) }
    }
    if (found.error !== undefined) throw found.error
    sequence = found.next
  }
  return undefined
}
